package node_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// connectReader connects a program that listens, answers the status, and has no chain.
func connectReader(t *testing.T, n simulated) host.Host {
	t.Helper()
	machine := addMachine(t, n.lan)
	key, _, _ := crypto.GenerateEd25519Key(rand.Reader) // never fails
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, Options: machine.HostOptions()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	p2p.AnswerStatus(h, n.Rules().Genesis().Hash, "reader")
	if err := h.Network().Listen(multiaddr.StringCast(fmt.Sprintf("/ip4/%s/tcp/1", machine.Addr()))); err != nil {
		t.Fatal(err)
	}
	info, err := peer.AddrInfoFromString(n.Addrs()[0])
	if err == nil {
		err = h.Connect(t.Context(), *info)
	}
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(15 * time.Second)
	if n.State().Peers != 1 {
		t.Fatalf("want the reader to count as a peer, got %d peers", n.State().Peers)
	}
	return h
}

func TestReaderDoesNotHideThatTheNetworkIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
		cfg := minerConfig()
		cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
		n := simulate(t, cfg)
		connectReader(t, n)

		if code, why := n.CutOff(); code != "no_peers" || why != "it has no peers with a chain" {
			t.Errorf("want a node that is cut off, got %q: %s", code, why)
		}
		if checks := n.Checks(); node.Healthy(checks) {
			t.Errorf("want a node that is not ready, got %+v", checks)
		}
		if state := n.Miner().State(); !strings.Contains(state.Reason, "waiting for a known peer") {
			t.Errorf("want a miner that waits, got %+v", state)
		}
	})
}

func TestReaderThatHasLeftDoesNotCutALoneMinerOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) })
		n := simulate(t, minerConfig())
		_ = connectReader(t, n).Close()
		time.Sleep(15 * time.Second)

		if code, why := n.CutOff(); code != "" || len(n.MissingPeers()) > 0 {
			t.Errorf("want a node that misses nobody, got %q (%s) and %v", code, why, n.MissingPeers())
		}
	})
}
