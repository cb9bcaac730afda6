package bootstrap

import (
	"bytes"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/p2p/security/noise"

	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// agentKey is a host's key whose agent can be stopped.
type agentKey struct {
	crypto.PrivKey
	stopped atomic.Bool
}

func (k *agentKey) Sign(message []byte) ([]byte, error) {
	if k.stopped.Load() && bytes.HasPrefix(message, []byte("noise-libp2p")) {
		return nil, &signer.HandshakeError{Cause: syscall.ECONNREFUSED}
	}
	return k.PrivKey.Sign(message)
}

func TestHandshakeThatTheSignerFailsIsNotBlamedOnTheNetwork(t *testing.T) {
	key := &agentKey{PrivKey: newKey(t)}
	key.stopped.Store(true)
	h, err := libp2p.New(libp2p.Identity(key), libp2p.DisableMetrics(), libp2p.NoListenAddrs, libp2p.Security(noise.ID, noise.New))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	other := newHost(t, newKey(t), "0")
	c := start(t, h, Config{Entries: entries(t, entryWithID(t, other))})
	testenv.Await(t, "a missing peer", func() bool { return len(c.Missing()) > 0 })
	m := c.Missing()[0]
	if !strings.Contains(m.Error, "signer") || !strings.Contains(m.Fix, "signer") || strings.Contains(m.Fix+c.log.String(), "firewall") {
		t.Errorf("want the signer's error and advice, got %+v", m)
	}
	key.stopped.Store(false)
	testenv.Await(t, "a connection", connected(h, other))
}
