package web_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPageTakesNoAnswerOfAProxyForThatOfTheNode(t *testing.T) {
	n, receipt := recordedText(t)
	node := api.New(n.Node, api.Config{})
	var status atomic.Int32
	var path atomic.Value
	refuse := func(s int32, p string) { path.Store(p); status.Store(s) }
	refuse(http.StatusForbidden, "/v1/genesis")
	proxy := newServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Load() != r.URL.Path {
			node.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(int(status.Load()))
		_, _ = w.Write([]byte(`{"message":"no"}`))
	}))
	b := openTab(t, desktopWidth, desktopHeight)
	b.do(chromedp.Navigate(proxy.URL + "/#/receipt"))
	b.awaitText("main .error", "its proxy answers 403 Forbidden")

	refuse(http.StatusServiceUnavailable, "/v1/headers")
	b.await(`document.querySelector("#receiptfile")`)
	b.choose("#receiptfile", "receipt.json", receipt.Canonical())
	b.awaitText("#verdict", "NOT PROVED YET: the node does not answer: its proxy answers with status 503.")

	refuse(http.StatusBadGateway, "/v1/blocks/"+receipt.Tip.Hash.String())
	b.paste("#search", receipt.Tip.Hash.String())
	eval[bool](b, `(document.querySelector("#searchform").requestSubmit(), true)`)
	b.awaitText("#searched", "its proxy answers with status 502")
}

func TestPageOffersAReceiptOnlyWithItsCertificate(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newValidator(t)
	tx := n.send(1, chain.Transaction{Data: "a text"})
	n.mine(4, "", 1)
	b.open(n.url + "/#/receipt/" + tx.ID().String())
	b.awaitText("main .caution", "The receipt is not ready")
	if eval[bool](b, `document.querySelector("#savereceipt") !== null`) {
		t.Error("the page offers a receipt before the next block is final")
	}
	n.mine(4, "", 1)
	b.await(`document.querySelector("#savereceipt")`)
	b.awaitText("#basis", "The validators of the chain made block 2 final, and so vouch for the date.")
}
