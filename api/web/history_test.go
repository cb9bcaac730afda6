package web_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
)

const testSubject = "minutes/2026 <b>März</b> 100%"

// sendRecord submits a record with one of the keys.
func (n *liveNode) sendRecord(seed byte, r verdict.Record) *chain.Transaction {
	n.t.Helper()
	data, err := r.Encode()
	if err != nil {
		n.t.Fatal(err)
	}
	return n.send(seed, chain.Transaction{Data: data})
}

func version(content string) verdict.Record {
	return verdict.Record{Subject: testSubject, File: &verdict.File{Name: content + ".txt", SHA256: sha256.Sum256([]byte(content)), Size: uint64(len(content))}}
}

func (b *tab) statuses(list string) []string {
	b.t.Helper()
	return eval[[]string](b, fmt.Sprintf(`[...document.querySelectorAll(%s)].map((e) => e.dataset.status)`, quote(list+" li")))
}

func TestDroppedFileShowsItsRecordsAndHistory(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	withdrawal := verdict.Record{Subject: testSubject, Withdrawn: true, Text: "wrong figures"}
	for _, r := range []verdict.Record{version("draft"), version("final"), withdrawal} {
		n.sendRecord(1, r)
		n.mine(4, "", 1)
	}
	n.sendRecord(2, version("foreign"))
	for range 45 {
		n.sendRecord(2, verdict.Record{File: version("popular").File})
	}
	n.mine(4, "", 2)
	b.open(n.url + "/#/records")
	b.choose("#findfile", "copy.txt", []byte("popular"))
	b.press("copy.txt", "summary")
	b.awaitText("#found", "Recorded at least 20 times")
	for _, shown := range []int{40, 45} {
		b.do(chromedp.Focus(chromedp.CSS("#found .more")), chromedp.KeyEvent(kb.Enter))
		b.await(fmt.Sprintf(`new Set([...document.querySelectorAll('#found a[href^="#/tx/"]')].map((a) => a.href)).size === %d`, shown))
	}
	b.await(`document.querySelector("#found .more").hidden`)

	b.drop("#findfile", writeFolder(t, map[string]string{"copy.txt": "draft"})+"/copy.txt")
	b.awaitText(".said", "That record was replaced.")
	b.press("copy.txt", "summary")
	b.awaitText(".versions h3", "History of "+testSubject)
	if got := b.statuses(".versions"); !slices.Equal(got, []string{"unknown", "withdrawn", "replaced"}) { // the node is behind
		t.Errorf("want the signer's withdrawal and two versions, got %q", got)
	}
	b.awaitText("#found .caution", "This node may lack the latest records: it has no peers.")
	b.awaitText(".versions li", "Withdrawal: wrong figures")
	for _, wrong := range eval[[]string](b, audit) {
		t.Error(wrong)
	}
	b.save("records")

	b.paste("#subject", " "+strings.Replace(testSubject, "ä", "a\u0308", 1))
	b.do(chromedp.KeyEvent(kb.Enter), chromedp.EmulateViewport(phoneWidth, phoneHeight))
	b.awaitText("h1", "History of minutes/2026 <b>")
	if got := b.statuses("#history"); !slices.Equal(got, []string{"unknown", "unknown", "withdrawn", "replaced"}) {
		t.Errorf("want the records of both signers, got %q", got)
	}
	for _, wrong := range eval[[]string](b, audit) {
		t.Error(wrong)
	}
	b.save("history")
	b.view("#/history/nothing")
	b.awaitText("#history .lead.unproved", "no record about this subject, but this node may be out of date.")
	b.view("#/records/find/" + strings.Repeat("ab", 32))
	b.awaitText("#found .lead.unproved", "records this hash, but this node may be out of date.")
	b.checkPage(n.url)
}

// TestVerdictSaysWhatBecameOfARecord also covers an archive, which its transaction's id withdraws.
func TestVerdictSaysWhatBecameOfARecord(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := cluster(t, params(), "lp2pnode/1.0 (one)", "lp2pnode/1.0 (two)")[0] // a node without peers cannot know
	draft, final := n.sendRecord(1, version("draft")), n.sendRecord(1, version("final"))
	archive, batch := n.archive(map[string]string{"a.txt": "archived"})
	n.sendRecord(1, verdict.Record{Subject: batch.ID().String(), Withdrawn: true})
	n.sendRecord(2, verdict.Record{Subject: testSubject, Withdrawn: true}) // another signer withdraws nothing
	n.mine(4, "", 1)
	receiptOf := func(tx *chain.Transaction) []byte {
		receipt, err := n.Ledger().Receipt(tx.ID())
		if err != nil {
			t.Fatal(err)
		}
		return receipt.Canonical()
	}
	inBothPages(b, n.url, func(offline bool) {
		for _, c := range []struct {
			receipt                     []byte
			content, label, end, notice string
		}{
			{receiptOf(final), "final", "", " UTC.", "The node has no later record"},
			{archive, "archived", "withdrawn: ", ", but its issuer has withdrawn it.", "in block 4, which is not final yet."},
			{receiptOf(draft), "draft", "replaced: ", ", but its issuer has replaced it.", "with transaction " + final.ID().String()},
		} {
			if offline {
				c.label, c.end, c.notice = "", " UTC.", "This page cannot know whether the issuer replaced or withdrew the record"
			}
			b.giveContent(func() { b.choose("#thefile", "copy.txt", []byte(c.content)) })
			eval[string](b, fmt.Sprintf("(%s)(%s, null, 'copy.txt')", enterReceipt, quote(string(c.receipt))))
			b.paste("#trust", eval[string](b, `document.querySelector("#tiphash").textContent`))
			got := eval[[2]string](b, `["#verdict", "#standing"].map((e) => document.querySelector(e).textContent)`)
			if !strings.HasPrefix(got[0], "VALID: "+c.label+"copy.txt") || !strings.HasSuffix(got[0], c.end) || !strings.Contains(got[1], c.notice) {
				t.Errorf("%s, offline %t: want %q and %q, got %q", c.content, offline, c.end, c.notice, got)
			}
		}
	})
	b.save("replaced")
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	if paper := b.text(); !strings.Contains(paper, "It was replaced on ") || !strings.Contains(paper, testSubject) {
		t.Errorf("want the subject and the replacement on paper, got:\n%s", paper)
	}
}

// TestReceiptViewRecoversIfTheCheckerDoesNotArrive covers the modules that the page loads later.
func TestReceiptViewRecoversIfTheCheckerDoesNotArrive(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	b.open(n.url + "/#/records")
	n.down.Store(true)
	b.view("#/receipt")
	b.awaitText("main", "the node does not answer")
	n.down.Store(false)
	b.awaitText("main", "Choose a receipt or a proof")
}
