package nodekey

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// askingAgent shows a dialogue for each signature, and answers nothing else meanwhile, like OpenSSH's agent.
type askingAgent struct {
	ed25519.PrivateKey
	reaction  time.Duration // of the person
	busy      chan struct{}
	cancels   atomic.Bool
	lacksKey  atomic.Bool
	dialogues atomic.Int32
}

func (a *askingAgent) CheckListed(ctx context.Context) error {
	if err := take(ctx, a.busy); err != nil {
		return err
	}
	<-a.busy
	if a.lacksKey.Load() {
		return errors.New("the agent lacks the key")
	}
	return nil
}

func (a *askingAgent) Sign(random io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	a.busy <- struct{}{}
	defer func() { <-a.busy }()
	switch {
	case a.lacksKey.Load():
		return nil, errors.New("failure")
	case a.cancels.Load():
		a.dialogues.Add(1)
		time.Sleep(a.reaction)
		return nil, errors.New("cancelled\nby the user")
	}
	return a.PrivateKey.Sign(random, message, opts)
}

func withCancellingPerson(t *testing.T, reaction time.Duration, test func(*testing.T, *Key, *askingAgent)) {
	synctest.Test(t, func(t *testing.T) {
		a := &askingAgent{PrivateKey: private(1), reaction: reaction, busy: make(chan struct{}, 1)}
		a.cancels.Store(true)
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until all dialogues are closed
		test(t, must(New(a)), a)
	})
}

func TestPersonWhoCancelsIsAskedAgainAfterAGrowingPause(t *testing.T) {
	for _, reaction := range []time.Duration{0, time.Second, 5 * time.Second} {
		withCancellingPerson(t, reaction, func(t *testing.T, k *Key, a *askingAgent) {
			go k.Watch(t.Context(), func(error) {})
			time.Sleep(20 * time.Second)
			if got := a.dialogues.Load(); got < 2 || got > 5 {
				t.Errorf("reaction %v: want 2 to 5 dialogues in 20 s, got %d", reaction, got)
			}
			time.Sleep(time.Hour)
			if got := a.dialogues.Load(); got < 50 || got > 66 {
				t.Errorf("reaction %v: want about one dialogue a minute, got %d in an hour", reaction, got)
			}
			if err := k.Err(); err == nil || strings.Contains(err.Error(), "\n") {
				t.Errorf("want an error of one line, got %q", err)
			}
			a.cancels.Store(false)
			time.Sleep(maxRefusalPause + reaction + time.Second)
			if err := k.Err(); err != nil {
				t.Errorf("reaction %v: want the signer to work again, got %v", reaction, err)
			}
		})
	}
}

func TestAgentThatGetsItsKeyBackEndsThePause(t *testing.T) {
	withCancellingPerson(t, 0, func(t *testing.T, k *Key, a *askingAgent) {
		go k.Watch(t.Context(), func(error) {})
		time.Sleep(10 * time.Minute)
		a.lacksKey.Store(true)
		a.cancels.Store(false)
		time.Sleep(time.Second)
		if err := k.Err(); err == nil || !strings.Contains(err.Error(), "lacks the key") {
			t.Errorf("want the present cause, got %v", err)
		}
		time.Sleep(10 * time.Minute)
		a.lacksKey.Store(false)
		time.Sleep(2 * probeFailing)
		if err := k.Err(); err != nil {
			t.Errorf("want the signer to work at once, got %v", err)
		}
	})
}

func TestPeersCannotRepeatADialogueWithoutWatch(t *testing.T) {
	withCancellingPerson(t, 0, func(t *testing.T, k *Key, a *askingAgent) {
		for range 200 {
			if _, err := k.Libp2p().Sign([]byte("handshake")); !errors.As(err, new(*signer.HandshakeError)) {
				t.Fatalf("want a HandshakeError, got %v", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if got := a.dialogues.Load(); got > 5 {
			t.Errorf("want at most 5 dialogues in 20 s, got %d", got)
		}
	})
}

func TestAnswersUseAnIdleSignerAndHoldUpNothingElse(t *testing.T) {
	withDevice(t, func(t *testing.T, k *Key, _ *device) {
		const lasts = time.Minute
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		var answers atomic.Int64
		var peers sync.WaitGroup
		for range 30 {
			peers.Go(func() {
				for ctx.Err() == nil {
					if _, err := k.SignForPeer(ctx, []byte("roll call")); err == nil {
						answers.Add(1)
					}
				}
			})
		}
		for waits.Sleep(ctx, 5*time.Second) {
			began := time.Now()
			must(k.Sign(t.Context(), []byte("vote")))
			must(k.Libp2p().Sign([]byte("handshake")))
			if took := time.Since(began); took > 4*signTime {
				t.Errorf("want a vote and a handshake to wait for one answer each, but they took %v", took)
			}
		}
		peers.Wait()
		if used := time.Duration(answers.Load()) * signTime; used < lasts*9/10 {
			t.Errorf("want answers to get nearly all of %v, got %v", lasts, used)
		}
	})
}
