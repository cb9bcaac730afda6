package sync

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// runOnBothLinks runs a test on a free link, and on one that is the limit for the downloads from two peers.
func runOnBothLinks(t *testing.T, test func(n *testNode, rules *chain.Rules, isBusy bool)) {
	for _, isBusy := range []bool{false, true} {
		t.Run(fmt.Sprint("busy=", isBusy), func(t *testing.T) {
			run(t, 0, func(n *testNode, rules *chain.Rules) {
				n.net.isSlow.Store(true)
				if isBusy {
					n.net.busy.Store(&downloads.BusyLink{BytesPerSecond: 4000, Senders: []peer.ID{"a", "b"}})
				}
				test(n, rules, isBusy)
			})
		})
	}
}

func (n *testNode) addOwn(blocks []*chain.Block) {
	if _, err := n.ledger.AddBlocks(chain.Source{}, blocks...); err != nil {
		n.t.Fatal(err)
	}
}

// endlessBlocks is a delay function for a peer whose blocks never finish arriving.
func endlessBlocks(ctx context.Context, request string) {
	if request == "blocks" {
		<-ctx.Done()
	}
}

func TestOnlyABusyLinkExcusesLateHeaders(t *testing.T) {
	runOnBothLinks(t, func(n *testNode, rules *chain.Rules, isBusy bool) {
		n.addOwn(extend(rules, nil, 100, "ours"))
		p := &testPeer{blocks: extend(rules, nil, 101, "theirs"), latency: 7 * time.Second}
		p.headers = func(h [][]byte) [][]byte { return h[:min(len(h), 1)] }
		n.connect(0, p)
		time.Sleep(2 * headersTimeout)
		if wasPaused := n.wasPaused(p, reputation.ReasonStalled); wasPaused == isBusy {
			n.t.Errorf("the peer was paused: %t", wasPaused)
		}
	})
}

func TestOnlyABusyLinkExcusesAPeerWhoseChainIsOvertaken(t *testing.T) {
	runOnBothLinks(t, func(n *testNode, rules *chain.Rules, isBusy bool) {
		p := &testPeer{blocks: extend(rules, nil, 1, "theirs"), delay: endlessBlocks}
		n.connect(0, p)
		time.Sleep(time.Second)
		n.addOwn(extend(rules, nil, 2, "ours"))
		time.Sleep(2 * stallTime)
		if wasPaused := n.wasPaused(p, reputation.ReasonStalled); wasPaused == isBusy {
			n.t.Errorf("the peer was paused: %t", wasPaused)
		}
	})
}

func TestOnlyABusyLinkKeepsANodeCatchingUpWithALateBlock(t *testing.T) {
	runOnBothLinks(t, func(n *testNode, rules *chain.Rules, isBusy bool) {
		n.connect(0, &testPeer{blocks: extend(rules, nil, 1, "large"), delay: endlessBlocks})
		time.Sleep(3 * maxWait)
		if state := n.State(); state.Proven != isBusy {
			n.t.Errorf("got %+v", state)
		}
	})
}
