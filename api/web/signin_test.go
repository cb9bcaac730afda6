package web_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// privateNode returns a node that demands a token, and a function that makes one.
func privateNode(t *testing.T) (*liveNode, func(name string, once bool) string) {
	cfg := nodetest.Config()
	cfg.Params, cfg.MembersOnly = params(), true
	cfg.Params.Allocations[defaults.ClosedMark] = 0
	n := openNode(t, cfg)
	n.run()
	return n, func(name string, once bool) string {
		secret, _, err := token.SetOf(n).Add(name, once)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
}

func TestLinkSignsAClerkInUntilTheTokenIsRevoked(t *testing.T) {
	for name, script := range map[string]string{"WebSocket": `delete window.TextDecoderStream`, "server-sent events": `delete window.WebSocket`} {
		t.Run(name, func(t *testing.T) {
			b := openTab(t, desktopWidth, desktopHeight)
			n, addToken := privateNode(t)
			base, secret := startNginx(t, n.url)+"/ledger/", addToken("anna", false)
			b.beforeEachPage(script)
			b.do(chromedp.Navigate(base))
			b.awaitText("#signin", "only to readers with a token")
			eval[string](b, `location.hash = `+quote("#token="+secret)) // as if the link is pasted into this tab
			b.awaitText("#connection", "live")
			b.view("#/records")
			b.do(chromedp.Click(chromedp.CSS("#makekey")))
			b.paste("#data", "of a clerk")
			b.do(chromedp.Click(chromedp.CSS("#record")))
			b.awaitText(".said", "waiting for a block")
			n.mine(4, "", 1)
			b.awaitText(".said", "block 1")
			b.do(chromedp.Navigate(base + "docs"))
			b.awaitText("#routes", "/v1/status")
			b.awaitText("#first", `curl -H "Authorization: Bearer $LP2P_TOKEN" '`+base+`v1/status'`)
			b.awaitText("#first pre", `"chain_id": "class-of-26"`)
			b.open(base)
			b.awaitText("#chain", "class-of-26")
			if _, err := token.SetOf(n).Revoke("anna"); err != nil {
				t.Fatal(err)
			}
			b.awaitText("#signin", "no longer valid")
			if text := b.text(); strings.Contains(text, "class-of-26") {
				t.Errorf("the page still shows %s", text)
			}
			for _, url := range b.requests() {
				if strings.Contains(url, secret) {
					t.Errorf("the token is in the URL %s", url)
				}
			}
		})
	}
}

func TestLinkOfOpenWorksOnceAndABadLinkSignsNobodyOut(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, addToken := privateNode(t)
	link := n.url + "/#once=" + addToken("browser", true)
	for _, url := range []string{link, n.url + "/?again#token=lp2pr_WRONG"} {
		b.open(url)
		if hash := eval[string](b, `location.hash`); strings.Contains(hash, "lp2pr_") {
			t.Errorf("the address keeps %s", hash)
		}
	}
	eval[bool](b, `(localStorage.clear(), true)`)
	b.do(chromedp.Navigate(link))
	b.awaitText("#signin", "works only once")
	if eval[bool](b, `document.querySelector("#signin").textContent.includes("signing key")`) {
		t.Error("the form speaks of a key that this browser does not have")
	}
	for _, row := range [][2]string{{n.APIToken(), "not a reading token"}, {"lp2pr_WRONG", "wrong or revoked"}, {n.url + "/#token=" + addToken("anna", false), ""}} {
		eval[bool](b, `(document.querySelector("#token").value = `+quote(row[0])+`, document.querySelector("#signin button").click(), true)`)
		if row[1] != "" {
			b.awaitText("#signin .error", row[1])
		}
	}
	b.awaitText("#connection", "live")
}

func TestLinkOfAReaderOpensTheRecordsAndThatOfTheOperatorTheLedger(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t, func(p *chain.Params) { p.Allocations[defaults.ClosedMark] = 0 })
	const records = "Check or record a document"
	for i, visit := range []struct{ link, heading string }{{"token", records}, {"", records}, {"once", "Ledger"}, {"", "Ledger"}} {
		url := n.url + "/?visit=" + itoa(i)
		if visit.link != "" {
			secret, _, err := token.SetOf(n).Add(visit.link, visit.link == "once")
			if err != nil {
				t.Fatal(err)
			}
			url += "#" + visit.link + "=" + secret
		}
		b.open(url)
		if got := eval[string](b, `document.querySelector("h1").textContent`); got != visit.heading {
			t.Errorf("%s opens %q, want %q", url, got, visit.heading)
		}
	}
}

// TestClerkOfAFoundedLedgerRecordsBehindAToken also revokes the token while a record is on its way.
func TestClerkOfAFoundedLedgerRecordsBehindAToken(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t, func(p *chain.Params) { p.Allocations[defaults.ClosedMark] = 0 })
	newToken := func(name string) string {
		secret, _, err := token.SetOf(n).Add(name, false)
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	saved, folder := b.saveInto(), writeFolder(t, map[string]string{"a.pdf": "a"})
	file := filepath.Join(folder, "a.pdf")
	b.openAsClerk(n.url + "/#token=" + newToken("anna"))
	b.drop("#findfile", file)
	b.press("a.pdf", ".record")
	b.press("a.pdf", ".proof")
	proof := saved("a.pdf.proof.html")
	n.checkAsCommand(proof, file)
	b.drop("#findfile", folder)
	for _, button := range []string{".record", ".confirm", ".save"} {
		b.press("papers", button)
	}
	n.checkAsCommand(saved("papers.receipt.jsonl"), folder)
	b.drop("#findfile", proof)
	b.awaitText(rowOf("a.pdf")+" .lead.valid", "from north")
	b.awaitText("#list", "a.pdf")
	b.checkPage(n.url)

	eval[bool](b, losePosts)
	b.choose("#findfile", "late", []byte("late"))
	b.press("late", ".record")
	b.awaitText(rowOf("late"), "the node does not answer")
	if _, err := token.SetOf(n).Revoke("anna"); err != nil {
		t.Fatal(err)
	}
	b.awaitText("#signin", "no longer valid")
	b.paste("#token", newToken("anna-2"))
	b.do(chromedp.Click(chromedp.CSS("#signin button")))
	b.awaitRow("late", "recorded")
	if got := n.recordsOfClerk(); len(got) != 3 {
		t.Errorf("want the file, the folder and the late file once each, got %q", got)
	}
}

func TestKeyAndUnsentRecordSurviveSigningOut(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t, func(p *chain.Params) { p.Allocations[defaults.ClosedMark] = 0 })
	secret, _, err := token.SetOf(n).Add("anna", false)
	if err != nil {
		t.Fatal(err)
	}
	b.openAsClerk(n.url + "/#token=" + secret)
	eval[bool](b, losePosts)
	b.choose("#findfile", "unsent", []byte("unsent"))
	b.press("unsent", ".record")
	b.awaitText(rowOf("unsent"), "the node does not answer")

	b.do(chromedp.Click(chromedp.CSS("#signout button")))
	b.awaitText("#signin", "still holds a signing key")
	if stored := eval[string](b, `JSON.stringify([localStorage, sessionStorage])`); strings.Contains(stored, secret) {
		t.Errorf("the browser still has the token: %s", stored)
	}
	if got := n.recordsOfClerk(); len(got) != 0 {
		t.Fatalf("the record was sent too early: %q", got)
	}

	b.paste("#token", secret)
	b.do(chromedp.Click(chromedp.CSS("#signin button")))
	b.awaitRow("unsent", "recorded")
	b.choose("#findfile", "next", []byte("next"))
	b.press("next", ".record")
	b.awaitRow("next", "recorded")
	if got := n.recordsOfClerk(); len(got) != 2 {
		t.Errorf("want both files once from the clerk's key, got %q", got)
	}
}
