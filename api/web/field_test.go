package web_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const clerk = 20 // the seed of a writer of north

// newOffice starts the only validator of a chain with organisations, and admits the clerk.
func newOffice(t testing.TB, changes ...func(*chain.Params)) *liveNode {
	t.Helper()
	n := newConsortium(t, append(changes, func(p *chain.Params) {
		_, minor := keyOf(minorValidator)
		delete(p.Validators, minor)
		p.ChainID, p.BlockIntervalMS = "union", 100
	})...)
	n.receipt(n.order(northAdmin, chain.AddWriterOrder(n.Rules().SignWriterRequest("north", seedOf(clerk)))).ID())
	return n
}

// openAsClerk opens the page with the clerk's key.
func (b *tab) openAsClerk(url string) {
	b.t.Helper()
	b.beforeEachPage(fmt.Sprintf(`if (location.protocol === "http:") localStorage.setItem("lp2pnode.key", %q)`, exportedSeed(clerk)))
	b.open(url)
	b.await(`document.querySelector(".tray.writing")`)
}

func rowOf(name string) string { return `.item[aria-label="` + name + `"]` }

// awaitRow waits until the row of a file or folder has a state.
func (b *tab) awaitRow(name, state string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector(%s)?.dataset.state === %q`, quote(rowOf(name)), state))
}

// press presses a button of a row by keyboard, as soon as it is there.
func (b *tab) press(name, button string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((e) => (e?.focus(), e && document.activeElement === e))(document.querySelector(%s))`, quote(rowOf(name)+" "+button)))
	b.do(chromedp.KeyEvent(kb.Enter))
}

// saveInto lets the browser save files. The result waits for one, and returns its path.
func (b *tab) saveInto() func(name string) string {
	b.t.Helper()
	dir := b.t.TempDir()
	call(b, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	return func(name string) string {
		b.t.Helper()
		path := filepath.Join(dir, name)
		nodetest.Await(b.t, "the browser saves "+name, func() bool { info, err := os.Stat(path); return err == nil && info.Size() > 0 })
		return path
	}
}

// checkAsCommand fails unless lp2pnode verify, with only the genesis file, calls a path VALID and from north.
func (n *liveNode) checkAsCommand(receipt, path string) {
	n.t.Helper()
	v, err := job.Verify(n.t.Context(), receipt, job.VerifyOptions{Path: path, Genesis: n.Rules(), Organisation: "north"})
	if err != nil || v.Result != verdict.Valid || v.Code != verdict.CodeValid {
		n.t.Errorf("%s: want VALID, got %+v, %v", path, v, err)
	}
}

// recordsOfClerk returns the data of the clerk's transactions in the chain. It fails if more wait.
func (n *liveNode) recordsOfClerk() (all []string) {
	n.t.Helper()
	if waiting := n.Ledger().Pool().Len(); waiting != 0 {
		n.t.Errorf("%d transactions wait", waiting)
	}
	hashes, err := n.Ledger().Store().Hashes(1, 100_000)
	if err != nil {
		n.t.Fatal(err)
	}
	_, from := keyOf(clerk)
	for _, hash := range hashes {
		block, err := n.Ledger().Store().Block(hash)
		if err != nil {
			n.t.Fatal(err)
		}
		for _, tx := range block.Transactions {
			if tx.From == from {
				all = append(all, tx.Data)
			}
		}
	}
	return all
}

func recordOfFile(name, content string) string {
	return record(name, fmt.Sprintf("%x", sha256.Sum256([]byte(content))), len(content))
}

// checkInView fails unless an element is on the screen, and no other one covers it.
func (b *tab) checkInView(selector string) {
	b.t.Helper()
	if !eval[bool](b, fmt.Sprintf(`((e) => { const r = e.getBoundingClientRect();
		return e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2)); })(document.querySelector(%s))`, quote(selector))) {
		b.t.Errorf("%s is not in view", selector)
	}
}

// sampleRecords gives the list of the newest records something to show.
func (n *liveNode) sampleRecords() {
	n.t.Helper()
	var last *chain.Transaction
	for i, name := range []string{"Delivery note 0412.pdf", "Minutes of the board, March.pdf", "Inspection report 7.pdf"} {
		r := verdict.Record{File: &verdict.File{Name: name, SHA256: sha256.Sum256([]byte(name)), Size: uint64(48_000 + 91_000*i)}}
		if i == 2 {
			r.Subject = "bridge-7"
		}
		last = n.sendRecord(byte(southAdmin-i%2), r)
	}
	n.receipt(last.ID())
}

// TestClerkRecordsInThreeActionsAndAFolderInFour takes each action as a line of its own. It does not scroll.
func TestClerkRecordsInThreeActionsAndAFolderInFour(t *testing.T) {
	for screen, size := range map[string][2]int64{"wide": {1280, 860}, "phone": {phoneWidth, phoneHeight}} {
		t.Run(screen, func(t *testing.T) {
			const pdf = "Contract 17.pdf"
			b := openTab(t, size[0], size[1])
			n := newOffice(t)
			n.sampleRecords()
			saved := b.saveInto()
			file := filepath.Join(writeFolder(t, map[string]string{pdf: strings.Repeat("%PDF pay 100\n", 7000)}), pdf)
			folder := writeFolder(t, map[string]string{"a.txt": "a", "minutes/Ma\u0308rz.txt": "b", "minutes.txt": "", "\uffee": "c", "😀": "d"})
			click := func(name, state, button string) {
				t.Helper()
				b.awaitRow(name, state)
				b.checkInView(rowOf(name) + " " + button)
				b.checkWords(screen + "-" + name + "-" + state)
				b.do(chromedp.Click(chromedp.CSS(rowOf(name) + " " + button)))
			}
			b.openAsClerk(n.url + "/")
			b.awaitText("main", "Inspection report 7.pdf")
			b.checkInView(".drop .title")
			b.checkWords(screen + "-first")

			b.drop("#findfile", file)
			click(pdf, "new", ".record")
			click(pdf, "recorded", ".proof")
			proof := saved(pdf + ".proof.html")
			n.checkAsCommand(proof, file)

			b.drop("#findfile", folder)
			click("papers", "new", ".record")
			saved("papers.unfinished.jsonl")
			if got := n.recordsOfClerk(); len(got) != 1 {
				t.Errorf("want no root before the user has the receipt file, got %q", got)
			}
			click("papers", "saving", ".confirm")
			click("papers", "recorded", ".save")
			n.checkAsCommand(saved("papers.receipt.jsonl"), folder)

			b.open(n.url + "/")
			b.drop("#findfile", proof, file) // one action of somebody who checks
			b.await(`document.querySelector("#verdict")`)
			b.checkVerdict("the proof", "VALID", "valid")
			b.await(`document.getAnimations().length === 0`)
			b.checkInView("#verdict")
			b.checkWords(screen + "-verdict")
			b.checkPage(n.url)
		})
	}
}

// greens returns the names of the rows that show a green verdict.
const greens = `[...document.querySelectorAll(".item")].filter((e) => e.querySelector(".lead.valid")).map((e) => e.ariaLabel)`

func TestAlteredDocumentIsNeverGreenInTheOneField(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	other := n.send(clerk, chain.Transaction{Data: recordOfFile("other.pdf", "other")})
	n.send(southAdmin, chain.Transaction{Data: recordOfFile("contract.pdf", "pay 900")}) // the forger's own record
	receipt := n.receipt(n.send(clerk, chain.Transaction{Data: recordOfFile("contract.pdf", "pay 100")}).ID())
	dir := writeFolder(t, map[string]string{
		"receipt.json": string(receipt.Canonical()), "other.json": string(n.receipt(other.ID()).Canonical()), "other.pdf": "other",
		"genesis.json": string(n.Rules().Params.Canonical()), "contract.pdf": "pay 100", "altered/contract.pdf": "pay 900", "renamed.pdf": "pay 901",
	})
	text := n.receipt(n.send(clerk, chain.Transaction{Data: "contract.pdf"}).ID())
	disguise := slices.Concat([]byte("<!--\n"), prooffile.Encode(prooffile.Parts{Receipt: text.Canonical()}, nil), []byte("-->\n%PDF pay 900"))
	write(t, filepath.Join(dir, "disguised.pdf"), disguise)
	write(t, filepath.Join(dir, "terms.html"), disguise)
	write(t, filepath.Join(dir, "terms.json"), n.receipt(n.send(clerk, chain.Transaction{Data: recordOfFile("terms.html", "pay 100")}).ID()).Canonical())
	b.open(n.url + "/#/records")
	const altered = "altered/contract.pdf"
	for _, c := range []struct {
		drops      string // a comma begins the next drop
		red, green string
	}{
		{"receipt.json " + altered, "contract.pdf", ""},
		{altered + " receipt.json", "contract.pdf", ""},
		{"receipt.json, " + altered, "contract.pdf", ""},
		{altered + ", receipt.json", "contract.pdf", ""},
		{"receipt.json, renamed.pdf", "renamed.pdf", ""},
		{"contract.pdf receipt.json, " + altered, "contract.pdf", ""},
		{"genesis.json " + altered + " receipt.json", "contract.pdf", ""},
		{"disguised.pdf receipt.json", "disguised.pdf", ""},
		{"terms.html, terms.json", "terms.html", ""},
		{"other.json " + altered + " other.pdf receipt.json", "contract.pdf", "other.pdf"},
		{"renamed.pdf other.pdf, receipt.json other.json", "renamed.pdf", "other.pdf"},
	} {
		var names []string
		for drop := range strings.SplitSeq(c.drops, ",") {
			var paths []string
			for name := range strings.FieldsSeq(drop) {
				paths, names = append(paths, filepath.Join(dir, name)), append(names, filepath.Base(name))
			}
			b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), paths))
			b.await(`document.querySelector(".item") && !document.querySelector('.item[data-state="working"]')`)
		}
		b.awaitText(rowOf(c.red)+" .lead.invalid", "NOT VALID")
		b.await(`!document.querySelector('.item[data-state="working"]')`)
		if got := eval[[]string](b, greens); !slices.Equal(got, strings.Fields(c.green)) {
			t.Errorf("%s: want green only for %q, got %q", c.drops, c.green, got)
		}
		if shown := eval[string](b, fmt.Sprintf(`document.querySelector(%s).innerText`, quote(rowOf(c.red)))); strings.Contains(shown, "On record in a block") {
			t.Errorf("%s: the altered file is called recorded: %s", c.drops, shown)
		}
		for _, name := range names { // nothing is ignored
			b.await(fmt.Sprintf(`document.querySelector(%s)`, quote(rowOf(name))))
		}
		if c.green != "" {
			b.checkWords("altered")
		}
		b.do(chromedp.Click(chromedp.CSS(".tray > .pager button:last-child")))
		b.await(`!document.querySelector(".item")`)
	}
	b.drop("#findfile", filepath.Join(dir, "receipt.json"), filepath.Join(dir, "altered"))
	b.awaitText(rowOf("altered"), "If it is a folder, drop it on its own.")
	b.await(`document.querySelector("#verdict")`)
	b.checkVerdict("a receipt alone", "VALID", "not_compared")
	b.checkPage(n.url)
}

func TestLargeFileShowsProgressAndCanBeCancelled(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	dir := writeFolder(t, map[string]string{"film.mov": ""})
	if err := os.Truncate(filepath.Join(dir, "film.mov"), 1<<35); err != nil { // reading it would take minutes
		t.Skip("NOT TESTED: this file system has no sparse files:", err)
	}
	b.openAsClerk(n.url + "/")
	for name, path := range map[string]string{"film.mov": filepath.Join(dir, "film.mov"), "papers": dir} {
		b.drop("#findfile", path)
		b.await(`document.querySelector(".item progress")?.value > 0`)
		b.awaitText(".meter", " of 34.4\u202fGB")
		b.press(name, ".close")
		b.await(`!document.querySelector(".item") && document.activeElement.id === "findfile"`)
	}
	b.choose("#findfile", "next.txt", []byte("it need not wait"))
	b.awaitRow("next.txt", "new")
	b.checkPage(n.url)
}

func TestFolderIsRecordedWithoutWhatItsPatternsLeaveOut(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	saved := b.saveInto()
	folder := writeFolder(t, map[string]string{".lp2pignore": "!a.txt\n", "a.txt": "a", "sub/.DS_Store": "x", "drafts/b.txt": "b", "gone.txt": "c"})
	give := func() { b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfiles"), []string{folder})) }
	b.openAsClerk(n.url + "/")
	give()
	b.awaitText(".said", "Cannot read papers/.lp2pignore: ")

	write(t, filepath.Join(folder, ".lp2pignore"), []byte("# litter\r\n.DS_Store\r\n/drafts/\r\n.lp2p*\r\n"))
	eval[bool](b, `((real) => (File.prototype.arrayBuffer = function () {
		return this.name === "gone.txt" ? Promise.reject(new DOMException("", "NotReadableError")) : real.call(this); }, true))(Blob.prototype.arrayBuffer)`)
	give()
	b.awaitText(".leftout", "2 files are left out by .lp2pignore")
	b.awaitText(".leftout", "1 file is left out as unreadable")
	b.await(`!!document.querySelector(".offer input")`)
	b.paste(".offer input", "nightly")
	for _, button := range []string{".record", ".confirm", ".save"} {
		b.press("papers", button)
	}
	write(t, filepath.Join(folder, "drafts", "b.txt"), []byte("changed"))
	if err := os.Remove(filepath.Join(folder, "gone.txt")); err != nil {
		t.Fatal(err)
	}
	v, err := job.Verify(t.Context(), saved("papers.receipt.jsonl"), job.VerifyOptions{
		Path: folder, Client: client.New(n.url), Subject: "nightly",
	})
	if err != nil || v.Result != verdict.Valid || v.Items != 2 {
		t.Errorf("want a.txt and .lp2pignore VALID under their subject, got %+v, %v", v, err)
	}
}
