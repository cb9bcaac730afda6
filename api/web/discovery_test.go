package web_test

import (
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPageNamesDroppedGossipAndUnusedInterfaces(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 one")
	_, stranger := keyOf(100)
	n.peers.Store(&[]client.Peer{{ID: string(stranger), State: client.PeerConnected, Since: time.Now(), Events: []client.PeerEvent{
		{Event: "dropped", Reason: "signed message", Detail: "use StrictNoSign", At: time.Now(), Times: 3},
	}}})
	b.beforeEachPage(`((real) => window.fetch = async (url, o) => url !== "./v1/discovery" ? real(url, o)
		: Response.json({ missing: [], interfaces: [{ name: "eth0" }, { name: "wlan0", problem: "no carrier" }] }))(window.fetch)`)
	b.open(n.url + "/#/peers")
	b.awaitText("main", "gossip dropped: signed message")
	b.do(chromedp.Click(chromedp.CSS("main td summary")))
	b.awaitText("main", "use StrictNoSign")
	b.awaitText("main", "The node uses mDNS on eth0.")
	b.awaitText("main", "mDNS does not work on wlan0: no carrier.")
	b.checkPage(n.url)
}

func TestPageRefusesAPaymentThatReleasesAStrandedOne(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 one")
	_, bob := keyOf(2)
	key, me := keyOf(5)
	n.send(1, chain.Transaction{To: me, Amount: 1000})
	n.mine(4, "", 1)
	if err := n.SubmitTransaction(t.Context(), n.Rules().Sign(chain.Transaction{To: bob, Amount: 7, Nonce: 1}, key.Seed())); err != nil {
		t.Fatal(err)
	}
	exported := base64.StdEncoding.EncodeToString(append([]byte{8, 1, 0x12, 0x40}, key...))
	b.beforeEachPage(fmt.Sprintf(`if (location.protocol === "http:") localStorage.setItem("lp2pnode.key", %q)`, exported))
	b.open(n.url + "/#/pool")
	b.awaitText("main", "lp2pnode record --text nonce-0 --key "+string(me))

	b.view("#/pay/" + string(bob))
	b.do(chromedp.Focus(chromedp.CSS("#amount")), chromedp.KeyEvent("7"+kb.Enter), chromedp.Click(chromedp.CSS("#pay")))
	b.awaitText("#confirm", "your earlier payment of 7 coins to this receiver")

	b.view("#/pay/" + n.ID())
	b.awaitText("main", "New payment")
	b.do(chromedp.Focus(chromedp.CSS("#amount")), chromedp.KeyEvent("250"+kb.Enter), chromedp.Click(chromedp.CSS("#pay")))
	b.awaitText("#confirm", "Nothing was sent, because earlier payments of yours, 7 coins in all")
	if pending := n.Ledger().Pool().Len(); pending != 1 {
		t.Fatalf("want only the stranded payment, got %d transactions", pending)
	}
}

func TestPageSaysHowToRenewTheReceiptOfAMovedRecord(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	p := params()
	p.RetargetWindow = 0 // so that the longer branch wins
	n := cluster(t, p, "lp2pnode/1.0 one", "lp2pnode/1.0 two")[0]
	start := n.Ledger().Tip()
	tx := n.send(1, chain.Transaction{Data: "a text"})
	n.mine(4, "", 6)
	receipt, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	n.branch(start, 8)
	n.until("the record in the pool again", func() bool { return n.Ledger().Pool().Len() == 1 })
	b.open(n.url + "/#/receipt")
	b.await(`document.querySelector("#receiptfile")`)
	b.choose("#receiptfile", "waiting.json", receipt.Canonical())
	b.awaitText("#verdict", "but the record is waiting for a block there, so the receipt needs to be renewed")
	n.mine(4, "", 6)
	b.choose("#receiptfile", "receipt.json", receipt.Canonical())
	b.awaitText("#verdict", "but the record is in its block 9, so the receipt needs to be renewed")
	b.awaitText("#basis", "unless it is made with --at 10")
	b.awaitText("#basis", "lp2pnode receipt "+tx.ID().String())
}
