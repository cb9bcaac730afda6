package node_test

import (
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func TestPeerWithoutOurProtocolsCostsAnIdleNodeLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
		lan := simnet.NewNetwork(simnet.OneLAN(), 1)
		machine := addMachine(t, lan)
		cfg := nodetest.Config()
		cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/1", machine.Addr())}
		cfg.Libp2p = machine.HostOptions()
		opened := nodetest.Open(t, cfg)
		synctest.Wait() // libp2p subscribes to events in goroutines
		n := nodetest.Run(t, opened)

		key, _, _ := crypto.GenerateEd25519Key(rand.Reader) // never fails
		plain, err := p2p.NewHost(p2p.HostConfig{Key: key, Options: addMachine(t, lan).HostOptions()})
		if err != nil {
			t.Fatal(err)
		}
		defer plain.Close()
		p2p.AnswerStatus(plain, n.Rules().Genesis().Hash, "plain")
		info, err := peer.AddrInfoFromString(n.Addrs()[0])
		if err == nil {
			err = plain.Connect(t.Context(), *info)
		}
		if err != nil {
			t.Fatal(err)
		}

		const minutes, limit = 10, 6000
		time.Sleep(time.Minute)
		before := machine.Sent()
		time.Sleep(minutes * time.Minute)
		sent := (machine.Sent() - before) / minutes
		t.Logf("the node sends %d bytes a minute", sent)
		if peers := len(n.Network().NodesAndReaders()); sent > limit || peers != 1 {
			t.Errorf("want one peer and at most %d bytes a minute, got %d and %d", limit, peers, sent)
		}

		opens := make(chan struct{}, 1)
		plain.SetStreamHandler("/lp2p/transactions/1", func(st network.Stream) {
			_ = st.Reset()
			select {
			case opens <- struct{}{}:
			default:
			}
		})
		select {
		case <-opens:
		case <-time.After(15 * time.Second):
			t.Error("the node does not use a protocol that the peer has added")
		}
	})
}
