package web_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPeersViewNamesTheInvalidBlockOfAPeerThatHasLeft(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := cluster(t, params(), "lp2pnode/1.0 honest", "lp2pnode/1.0 forger")
	honest := nodes[0]
	forger := nodes[1]
	tip := honest.mine(1, "", 1)
	follow(tip, nodes...)
	forger.until("the mesh", func() bool { return len(forger.Network().Mesh()) == 1 && len(honest.Network().Handshaked()) == 1 })
	header := tip.Header
	_, header.Miner = keyOf(2)
	if err := forger.Network().PublishBlock(t.Context(), chain.NewBlock(header, nil)); err != nil {
		t.Fatal(err)
	}
	b.open(honest.url + "/#/peers")
	b.awaitText(`[aria-label="Connected peers"]`, "penalized: bad block")
	b.save("peers-penalized")
	forger.stop()
	b.awaitText(`[aria-label="Disconnected and refused peers"]`, "rule hash")
	b.save("peers-forger")
}
