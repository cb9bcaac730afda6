package web_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// losePosts keeps every transaction of the page from the node, until the page is loaded again.
const losePosts = `((real) => (window.fetch = (url, o) => o?.method === "POST" ? Promise.reject(new TypeError("lost")) : real(url, o), true))(window.fetch)`

func (n *liveNode) checkRecordsOfClerk(want ...string) {
	n.t.Helper()
	if got := n.recordsOfClerk(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		n.t.Errorf("want once each of %q, got %q", want, got)
	}
}

func TestTwoTabsRecordEachFileOnce(t *testing.T) {
	tabs := []*tab{openTab(t, desktopWidth, desktopHeight), openTab(t, desktopWidth, desktopHeight)}
	n := newOffice(t)
	files := map[string]string{"a": "1", "b": "2", "c": "3", "d": "4", "e": "5"}
	dir := writeFolder(t, files)
	for i, names := range []string{"a b c d", "e d c b"} {
		var paths []string
		for name := range strings.FieldsSeq(names) {
			paths = append(paths, filepath.Join(dir, name))
		}
		tabs[i].openAsClerk(n.url + "/")
		tabs[i].do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), paths))
		tabs[i].awaitText("#recordall", "Record all 4")
	}
	late := tabs[1]
	late.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{filepath.Join(dir, "a")}))
	late.awaitRow("a", "new")
	eval[bool](late, `(window.channel = new BroadcastChannel("go"), channel.onmessage = () =>
		document.querySelectorAll('.item:not([aria-label="a"]) .record').forEach((e) => e.click()), true)`)
	eval[bool](tabs[0], `(new BroadcastChannel("go").postMessage(""), document.querySelector("#recordall").click(), true)`)
	for _, b := range tabs {
		b.await(`document.querySelectorAll('.item[data-state="recorded"]').length === 4`)
	}
	// Now only the chain knows that a is on record, as if the command had recorded it.
	eval[bool](late, `new Promise((done) => { indexedDB.open("lp2pnode").onsuccess = (e) => {
		e.target.result.transaction("entries", "readwrite").objectStore("entries").clear().onsuccess = () => done(true); }; })`)
	late.press("a", ".record")
	late.awaitRow("a", "recorded")
	var want []string
	for name, content := range files {
		want = append(want, recordOfFile(name, content))
	}
	n.checkRecordsOfClerk(want...)
}

func TestRecordSurvivesAReloadAndTheLossOfItsNonce(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.openAsClerk(n.url + "/")
	eval[bool](b, losePosts)
	for _, name := range []string{"a", "b"} {
		b.choose("#findfile", name, []byte(name))
		b.press(name, ".record")
		b.awaitText(rowOf(name), "the node does not answer")
	}
	n.receipt(n.send(clerk, chain.Transaction{Data: "of another program"}).ID())
	b.open(n.url + "/")
	b.awaitRow("a", "recorded")
	b.awaitRow("b", "recorded")
	n.checkRecordsOfClerk("of another program", recordOfFile("a", "a"), recordOfFile("b", "b"))
}

func TestRefusedRecordSaysWhyAndIsNotSentAgain(t *testing.T) {
	tier.Need(t, tier.Long)
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.openAsClerk(n.url + "/")
	eval[bool](b, losePosts)
	b.choose("#findfile", "a", []byte("a"))
	b.press("a", ".record")
	b.awaitText(".said", "the node does not answer")
	_, key := keyOf(clerk)
	n.receipt(n.order(northAdmin, chain.RevokeWriterOrder(key, 0)).ID())
	b.open(n.url + "/")
	b.awaitRow("a", "failed")
	b.awaitText("#admission", "it is a revoked key of north")
	b.checkWords("refused")
	if left := eval[int](b, `new Promise((done) => { indexedDB.open("lp2pnode").onsuccess = (e) => {
		e.target.result.transaction("entries").objectStore("entries").count().onsuccess = (e) => done(e.target.result); }; })`); left != 0 {
		t.Errorf("the outbox still has %d records", left)
	}
	n.checkRecordsOfClerk()
}

func TestSubjectGetsAnEarlierVersionAgainButNoRepetition(t *testing.T) {
	tier.Need(t, tier.Long)
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.openAsClerk(n.url + "/")
	for _, content := range []string{"draft", "draft", "final", "draft"} {
		name := content + ".txt"
		b.forget(".items")
		b.choose("#findfile", name, []byte(content))
		b.await(`document.querySelector(".offer")`)
		b.paste(".offer input", " "+testSubject)
		b.press(name, ".record")
		b.await(`document.querySelector('[data-state="recorded"]') && !document.querySelector(".offer")`)
	}
	draft, _ := version("draft").Encode()
	final, _ := version("final").Encode()
	n.checkRecordsOfClerk(draft, final, draft)
}

func TestPageAsksBeforeAnEmptyFileSupersedesADocument(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.openAsClerk(n.url + "/")
	eval[bool](b, `(window.confirm = () => false, true)`)
	offer := func(name, content string) {
		b.forget(".items")
		b.choose("#findfile", name, []byte(content))
		b.await(`document.querySelector(".offer")`)
		b.paste(".offer input", testSubject)
		b.press(name, ".record")
	}
	offer("draft.txt", "draft")
	b.await(`document.querySelector('[data-state="recorded"]') && !document.querySelector(".offer")`)
	offer("empty.txt", "")
	b.awaitText("main", "Nothing was sent, because the file is empty.")
	draft, _ := version("draft").Encode()
	n.checkRecordsOfClerk(draft)
}

func TestFolderKeepsItsRootAcrossReloads(t *testing.T) {
	tier.Need(t, tier.Long)
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	saved := b.saveInto()
	folder := writeFolder(t, map[string]string{"a.txt": "a", "scans/b.png": "b"})
	give := func() { b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfiles"), []string{folder})) }
	b.openAsClerk(n.url + "/")
	give()
	b.press("papers", ".record")
	unfinished := saved("papers.unfinished.jsonl")
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{unfinished}))
	b.awaitText(".said", "the node has no record of its root")

	b.open(n.url + "/") // before the root is sent
	eval[bool](b, losePosts)
	give()
	b.press("papers", ".record")
	b.press("papers", ".confirm")
	b.awaitText(".said", "the node does not answer")
	b.open(n.url + "/") // while it is on its way
	b.press("papers", ".save")
	whole := saved("papers.receipt.jsonl")
	n.checkAsCommand(whole, folder)
	give()
	b.await(`document.querySelector('[data-state="recorded"] .offer')`)
	first, err := os.ReadFile(unfinished)
	if err != nil {
		t.Fatal(err)
	}
	n.checkRecordsOfClerk(strings.Fields(string(first))[3]) // the line after the two files

	// The first download is enough to check the folder.
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{unfinished}))
	b.awaitText(rowOf("papers")+" .lead.valid", "VALID: papers with 2 files")
	write(t, filepath.Join(folder, "a.txt"), []byte("A"))
	give()
	b.awaitText(rowOf("papers")+" .lead.invalid", "1 changed")
	if got := eval[[]string](b, greens); len(got) != 0 {
		t.Errorf("an altered folder leaves %s green", fmt.Sprint(got))
	}
}

func TestRecordThatARecoveryGaveUpIsRecordedAgain(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.openAsClerk(n.url + "/")
	b.choose("#findfile", "a", []byte("a"))
	b.press("a", ".record")
	b.awaitRow("a", "recorded")
	// The outbox gets a settled record of b whose nonce the chain no longer has, like the nonces before it.
	eval[bool](b, fmt.Sprintf(`new Promise((done) => { indexedDB.open("lp2pnode").onsuccess = (e) => {
		const entries = e.target.result.transaction("entries", "readwrite").objectStore("entries");
		entries.getAll().onsuccess = (e) => { entries.put({ ...e.target.result[0], ticket: "lost", nonce: 5, data: %s, ended: Date.now() - 1000 })
			.onsuccess = () => done(true); }; }; })`, quote(recordOfFile("b", "b"))))
	b.choose("#findfile", "b", []byte("b"))
	b.press("b", ".record")
	b.awaitRow("b", "recorded")
	n.checkRecordsOfClerk(recordOfFile("a", "a"), recordOfFile("b", "b"))
}
