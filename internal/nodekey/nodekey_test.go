package nodekey

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/record"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const signTime = 130 * time.Millisecond

func private(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// device takes signTime for a signature, and notes the messages.
type device struct {
	ed25519.PrivateKey
	hangs atomic.Bool
	ended chan struct{}

	mu     sync.Mutex
	signed []string
}

func (d *device) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	d.mu.Lock()
	d.signed = append(d.signed, string(message))
	d.mu.Unlock()
	done := time.After(signTime)
	if d.hangs.Load() {
		done = nil
	}
	select {
	case <-done:
	case <-d.ended:
	}
	return d.PrivateKey.Sign(random, message, opts)
}

func (d *device) messages() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.signed)
}

func withDevice(t *testing.T, test func(*testing.T, *Key, *device)) {
	synctest.Test(t, func(t *testing.T) {
		d := &device{PrivateKey: private(1), ended: make(chan struct{})}
		defer close(d.ended)
		t.Cleanup(func() { time.Sleep(timeout) }) // A call that has just begun outlasts its caller.
		test(t, must(New(d)), d)
	})
}

func TestVotesPassHandshakesThatWait(t *testing.T) {
	withDevice(t, func(t *testing.T, k *Key, d *device) {
		var calls sync.WaitGroup
		for _, message := range []string{"vote", "handshake", "handshake", "block", "vote"} {
			sign := k.Sign
			if message == "handshake" {
				sign = k.SignForPeer
			}
			calls.Go(func() { must(sign(t.Context(), []byte(message))) })
			synctest.Wait()
		}
		calls.Wait()
		if got, want := d.messages(), []string{"vote", "block", "vote", "handshake", "handshake"}; !slices.Equal(got, want) {
			t.Errorf("want %v, got %v", want, got)
		}
	})
}

func TestHandshakesGetOnlyTheirShareOfTheSigner(t *testing.T) {
	withDevice(t, func(t *testing.T, k *Key, _ *device) {
		const lasts = 2 * time.Minute
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		var handshakes atomic.Int64
		var strangers sync.WaitGroup
		for range 30 {
			strangers.Go(func() {
				for ctx.Err() == nil {
					if _, err := k.Libp2p().Sign([]byte("handshake")); err == nil && ctx.Err() == nil {
						handshakes.Add(1)
					}
				}
			})
		}
		for waits.Sleep(ctx, 370*time.Millisecond) {
			began := time.Now()
			must(k.Sign(t.Context(), []byte("vote")))
			if took := time.Since(began); took > 2*signTime {
				t.Errorf("want a vote to wait for at most one handshake, but it took %v", took)
			}
		}
		strangers.Wait()
		used, share := time.Duration(handshakes.Load())*signTime, (lasts+peerBurst)/peerShare
		if used > share+signTime || used < share/2 || k.Err() != nil {
			t.Errorf("want up to %v for handshakes and a signer that works, got %v and %v", share, used, k.Err())
		}
	})
}

func TestWatchedSignerFailsAtOnceUntilItReturns(t *testing.T) {
	withDevice(t, func(t *testing.T, k *Key, d *device) {
		changes := make(chan error, 1)
		go k.Watch(t.Context(), func(err error) { changes <- err })
		time.Sleep(time.Second)
		d.hangs.Store(true)
		if err := <-changes; err == nil || !strings.Contains(err.Error(), "has not answered within 2s") {
			t.Fatalf("want the probe of an idle signer to fail, got %v", err)
		}
		began := time.Now()
		if _, err := k.Sign(t.Context(), []byte("vote")); err == nil || time.Since(began) > 0 {
			t.Errorf("want an error at once, got %v after %v", err, time.Since(began))
		}
		addresses := make(chan error)
		go func() {
			_, err := record.Seal(&peer.PeerRecord{PeerID: must(peer.IDFromPrivateKey(k.Libp2p()))}, k.Libp2p())
			addresses <- err
		}()
		time.Sleep(20 * time.Second)
		d.hangs.Store(false)
		if err := errors.Join(<-changes, <-addresses, k.Check(t.Context())); err != nil {
			t.Errorf("want the signer to work again, and to sign the host's addresses, got %v", err)
		}
	})
}

func TestCallsThatHangDoNotPileUp(t *testing.T) {
	withDevice(t, func(t *testing.T, k *Key, d *device) {
		d.hangs.Store(true)
		go k.Watch(t.Context(), func(error) {})
		time.Sleep(time.Hour)
		if calls := len(d.messages()); calls != maxCalls || k.Err() == nil {
			t.Errorf("want %d calls and an error, got %d and %v", maxCalls, calls, k.Err())
		}
	})
}

// impostor claims a key that it does not have.
type impostor struct{ ed25519.PrivateKey }

func (impostor) Public() crypto.PublicKey { return private(2).Public() }

func TestWrongSignatureIsAnError(t *testing.T) {
	if err := must(New(impostor{private(1)})).Check(t.Context()); err == nil || !strings.Contains(err.Error(), "wrong signature") {
		t.Errorf("got %v", err)
	}
}

func TestFileOfAnExternalKeyKeepsItsSecretAndNoticesEachChange(t *testing.T) {
	key := must(New(private(1)))
	text := key.Encode()
	if again := must(Decode(text, private(1))); again.Address() != key.Address() || !bytes.Equal(again.Secret(), key.Secret()) {
		t.Errorf("got another key, %s", again.Address())
	}
	for i := range len(text) - 1 {
		changed := bytes.Clone(text)
		changed[i] ^= 1
		for _, wrong := range [][]byte{changed, text[:i]} {
			if _, err := Decode(wrong, nil); !errors.As(err, new(*DamagedError)) {
				t.Errorf("%s: want damage, got %v", wrong, err)
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(InMemory(private(1)).Encode())
	f.Add(must(New(private(1))).Encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		key, err := Decode(text, nil)
		if err != nil {
			return
		}
		if again := must(Decode(key.Encode(), nil)); again.Address() != key.Address() || !bytes.Equal(again.Secret(), key.Secret()) {
			t.Errorf("%q changes when it is written", text)
		}
	})
}

func TestDamageOfAKeyFileIsNamedInPlainWords(t *testing.T) {
	whole := string(InMemory(private(1)).Encode())
	for text, want := range map[string]string{
		"":                         "is empty",
		"\uFEFF\r\n":               "is empty",
		strings.Repeat("\x00", 93): "zero bytes",
		whole[:40]:                 "cut off",
		whole[:41]:                 "cut off",
		"ssh-ed25519 AAAA north":   "OpenSSH",
		"-----BEGIN OPENSSH PRIVATE KEY-----\nAAAA\n": "OpenSSH",
	} {
		if _, err := Decode([]byte(text), nil); !errors.As(err, new(*DamagedError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.50q: want damage with %q, got %v", text, want, err)
		}
	}
}
