package web_test

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPeersViewNamesTheInvalidBlockOfAPeerThatHasLeft(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := cluster(t, params(), "lp2pnode/1.0 honest", "lp2pnode/1.0 forger")
	honest := nodes[0]
	forger := nodes[1]
	tip := b.checkMinerNames(honest, forger)
	forger.until("the mesh", func() bool { return len(forger.Network().Mesh()) == 1 && len(honest.Network().NodesAndReaders()) == 1 })
	header := tip.Header
	_, header.Miner = keyOf(2)
	if err := forger.Network().PublishBlock(t.Context(), chain.NewBlock(header, nil)); err != nil {
		t.Fatal(err)
	}
	b.view("#/peers")
	b.awaitText(`[aria-label="Connected peers"]`, "penalized: bad block")
	b.save("peers-penalized")
	forger.stop()
	b.awaitText(`[aria-label="Absent peers"]`, "rule hash")
	b.save("peers-forger")
	b.view("#/network")
	b.awaitText("#topic", "broke the rule “hash”, and came from forger")
}

func TestPeersViewListsAGuestApartFromThePeers(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := cluster(t, params(), "lp2pnode/1.0 host")[0]
	const agent = "<b>class</b>/1.0"
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.UserAgent(agent))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if _, err := pubsub.NewGossipSub(t.Context(), h); err != nil {
		t.Fatal(err)
	}
	info, err := peer.AddrInfoFromString(n.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Connect(t.Context(), *info); err != nil {
		t.Fatal(err)
	}
	b.open(n.url + "/#/peers")
	b.awaitText(`[aria-label="Guests"]`, agent)
	b.awaitText("main", "0 peers connected")
	b.save("peers-guest")
}

// checkMinerNames lets the peer "forger" mine a block whose text is the name of the page's node, and a stranger one whose
// text is the name of that peer. It returns the tip.
func (b *tab) checkMinerNames(n, peer *liveNode) *chain.Block {
	b.t.Helper()
	template, _, err := peer.Ledger().Template(chain.Address(peer.ID()), "honest")
	if err != nil {
		b.t.Fatal(err)
	}
	known := peer.seal(template.Header, nil)
	if err := peer.SubmitBlock(b.t.Context(), known); err != nil {
		b.t.Fatal(err)
	}
	foreign := peer.mine(4, "forger", 1)
	follow(foreign, n)
	stranger := "…" + string(foreign.Miner[len(foreign.Miner)-8:])

	b.open(n.url + "/")
	b.awaitText(fmt.Sprintf(`.blocks a[href$="%s"]`, known.Hash), "1\nforger\nempty")
	b.awaitText(fmt.Sprintf(`.blocks a[href$="%s"]`, foreign.Hash), "2\n"+stranger+"\n“forger”\nempty")
	b.view("#/forks")
	b.awaitText(fmt.Sprintf(`[data-hash="%s"]`, known.Hash), "by forger,")
	b.awaitText(fmt.Sprintf(`[data-hash="%s"]`, foreign.Hash), "by "+stranger+" “forger”,")
	b.view("#/chain")
	b.awaitText(fmt.Sprintf(`[data-key="%s"] [data-label="Miner"]`, known.Hash), "forger")
	b.awaitText(fmt.Sprintf(`[data-key="%s"] [data-label="Miner"]`, foreign.Hash), stranger)
	b.view("#/block/1")
	b.awaitText(`.fields a[href^="#/account/"]`, "forger")
	return foreign
}
