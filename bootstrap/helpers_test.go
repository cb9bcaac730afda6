package bootstrap

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func newKey(t *testing.T) crypto.PrivKey {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// newHost returns a host that listens on this port of loopback, or on a free one if port is
// "0".
func newHost(t *testing.T, key crypto.PrivKey, port string) host.Host {
	t.Helper()
	var h host.Host
	var err error
	testenv.Await(t, "a host on port "+port, func() bool {
		h, err = libp2p.New(libp2p.Identity(key), libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/"+port))
		return err == nil
	})
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func portOf(t *testing.T, h host.Host) string {
	t.Helper()
	return h.Network().ListenAddresses()[0][1].Value()
}

func entries(t *testing.T, texts ...string) []Entry {
	t.Helper()
	e, err := ParseEntries(texts)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func entryWithoutID(t *testing.T, h host.Host) string {
	t.Helper()
	return "/ip4/127.0.0.1/tcp/" + portOf(t, h)
}

func entryWithID(t *testing.T, h host.Host) string {
	t.Helper()
	return entryWithoutID(t, h) + "/p2p/" + h.ID().String()
}

// testNetwork is a Network on which every connected peer has completed the handshake.
type testNetwork struct {
	host      host.Host
	banned    peer.ID
	ephemeral peer.ID
	refreshes *atomic.Int32 // calls of RefreshStatuses

	onlyNode  peer.ID // if set, all other peers are readers
	handshake error   // the result of each handshake
}

func (n testNetwork) NodesAndReaders() []peer.ID { return n.host.Network().Peers() }
func (n testNetwork) Ephemeral(id peer.ID) bool  { return id == n.ephemeral }
func (n testNetwork) Banned(id peer.ID) bool     { return id == n.banned }
func (n testNetwork) ResumeDialing(peer.ID)      {}
func (n testNetwork) RefreshStatuses()           { n.refreshes.Add(1) }
func (n testNetwork) Changed() <-chan struct{}   { return nil }

// logBuffer collects log lines.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) has(parts ...string) bool {
	for line := range strings.Lines(l.String()) {
		all := true
		for _, part := range parts {
			all = all && strings.Contains(line, part)
		}
		if all {
			return true
		}
	}
	return false
}

func (l *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// running is a Connector in operation.
type running struct {
	*Connector
	log  *logBuffer
	stop func() // ends Run and waits for it
}

func start(t *testing.T, h host.Host, cfg Config) *running {
	t.Helper()
	r := &running{log: &logBuffer{}}
	cfg.Logger = r.log.logger()
	if cfg.Network == nil {
		cfg.Network = testNetwork{host: h}
	}
	f, err := New(h, cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.Connector = f
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- f.Run(ctx) }()
	r.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	t.Cleanup(func() {
		r.stop()
		if t.Failed() {
			fmt.Fprintf(t.Output(), "log of %s:\n%s", h.ID(), r.log)
		}
	})
	return r
}

func connected(a, b host.Host) func() bool {
	return func() bool { return len(a.Network().ConnsToPeer(b.ID())) > 0 }
}

func (n testNetwork) Nodes() []peer.ID { return slices.DeleteFunc(n.NodesAndReaders(), n.LacksChain) }

func (n testNetwork) LacksChain(id peer.ID) bool { return n.onlyNode != "" && id != n.onlyNode }

func (n testNetwork) AwaitHandshake(context.Context, peer.ID) error { return n.handshake }
