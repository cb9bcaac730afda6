package web_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const (
	desktopWidth, desktopHeight = 1280, 860
	phoneWidth, phoneHeight     = 390, 844
)

func threeNodes(t *testing.T) []*liveNode {
	t.Helper()
	return cluster(t, params(), "lp2pnode/1.0 (one)", "lp2pnode/1.0 (two)", "lp2pnode/1.0 (three)")
}

// TestNewBlocksAppear mines blocks on another node, and logs how long the page takes to show
// them.
func TestNewBlocksAppear(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	nodes := threeNodes(t)
	b.open(nodes[0].url + "/")
	eval[bool](b, `(() => {
		window.shownAt = {};
		const e = document.querySelector("#height");
		new MutationObserver(() => { window.shownAt[e.textContent] ??= Date.now(); }).observe(e, { childList: true, characterData: true, subtree: true });
		return true;
	})()`)
	var worst time.Duration
	for i := range 5 {
		tip := nodes[1+i%2].mine(4, "", 1)
		follow(tip, nodes...)
		adopted := time.Now()
		b.await(fmt.Sprintf(`window.shownAt[%q]`, itoa(int(tip.Height))))
		shown := time.UnixMilli(eval[int64](b, fmt.Sprintf(`window.shownAt[%q]`, itoa(int(tip.Height)))))
		worst = max(worst, shown.Sub(adopted))
		b.awaitText(".blocks .tip", itoa(int(tip.Height)))
	}
	t.Logf("shown %s after adoption at worst", worst)
	// Who reads, selects or uses the keyboard is not disturbed by new blocks.
	for _, v := range []struct{ hash, link string }{{"#/network", ".blocks .tip a"}, {"#/chain", "tbody tr a"}, {"#/forks", ".tree-rows li a"}} {
		b.view(v.hash)
		b.await(fmt.Sprintf(`document.querySelector(%q)`, v.link))
		before := eval[string](b, fmt.Sprintf(`(() => { const e = document.querySelector(%q); e.focus(); getSelection().selectAllChildren(e); return e.getAttribute("href"); })()`, v.link))
		tip := nodes[2].mine(4, "a note in a block", 1)
		b.awaitText(v.link, itoa(int(tip.Height)))
		if now := eval[string](b, `document.activeElement.getAttribute("href") + (getSelection().toString() === "" ? " without selection" : "")`); now != before {
			t.Errorf("%s: a new block moved the focus from %s to %s", v.hash, before, now)
		}
	}
	b.view("#/chain")
	b.awaitText("tbody tr:first-child .note", "a note in a block")
	b.do(chromedp.EmulateViewport(phoneWidth, phoneHeight))
	_, miner := keyOf(4)
	b.awaitText("tbody tr:first-child", string(miner[len(miner)-8:]))
	b.awaitText("tbody tr:first-child", "a note in a block")
	b.checkPeerAddresses(nodes[0])
	// The boxes of facts fill their rows at every width.
	_, account := keyOf(1)
	for _, hash := range []string{"#/network", "#/account/" + string(account)} {
		b.view(hash)
		for _, width := range []int64{phoneWidth, 1024, 1366, 1536, 1920} {
			b.do(chromedp.EmulateViewport(width, desktopHeight))
			if gap := eval[float64](b, `document.querySelector(".facts").getBoundingClientRect().right - document.querySelector(".facts .fact:last-child").getBoundingClientRect().right`); gap > 2 {
				t.Errorf("%s, %d wide: %.0f pixels are empty", hash, width, gap)
			}
		}
	}
	b.checkPage(nodes[0].url)
}

// checkPeerAddresses gives the node an address in a LAN, after its loopback address.
func (b *tab) checkPeerAddresses(n *liveNode) {
	b.t.Helper()
	b.view("#/peers")
	b.awaitText(`[aria-label="Connected peers"] td[data-label="Address"]`, "/ip4/127.0.0.1/tcp/")
	b.awaitText(`[aria-label="Connected peers"] td[data-label="Found"]`, "it dialled first")
	eval[bool](b, `(() => {
		const real = window.fetch;
		window.fetch = async (url, o) => {
			if (url !== "./v1/status") return real(url, o);
			const status = await (await real(url, o)).json();
			return Response.json({ ...status, addresses: [...status.addresses, "/ip4/192.0.2.7/tcp/9470"] });
		};
		return document.dispatchEvent(new Event("visibilitychange")); // the page asks for the status at once
	})()`)
	b.awaitText("#addresses li:first-child", "192.0.2.7")
	b.awaitText("#addresses li:has(.tag)", n.Addrs()[0])
}

// TestForksShowAReorg lets a node that was offline return with a branch that has more work.
func TestForksShowAReorg(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	p := params()
	nodes := cluster(t, p, "lp2pnode/1.0 (one)", "lp2pnode/1.0 (two)")
	follow(nodes[0].mine(4, "", 3), nodes...)
	away := newNode(t, p, "lp2pnode/1.0 (away)", nodes[0])
	away.copyFrom(nodes[0])
	moves := nodes[0].send(1, chain.Transaction{Data: "reverted"})
	follow(nodes[0].mine(4, "", 2), nodes...)
	other := away.mine(5, "", 3)
	b.open(nodes[0].url + "/#/forks")
	b.awaitText(".tree-rows", "tip")
	b.awaitText(".reorgs", "None yet")
	away.run()
	follow(other, nodes...)
	b.await(`document.querySelectorAll(".tree-rows li.side").length === 2`)
	b.await(`document.querySelectorAll(".tree path.side").length === 2`)
	for _, words := range []string{
		"reverted blocks 4 to 5 (2 blocks) and added blocks 4 to 6 (3 blocks)", "Both branches start after block 3", "more work",
		"The deciding block was fetched from peer", "had 1 transaction: 1 waiting in the mempool", moves.ID().String()[:6],
	} {
		b.awaitText(".reorg", words)
	}
	b.awaitText("#notice", "2 blocks reverted, 3 added")
	b.awaitText(".branches li.best", "6")
	b.awaitText(".branches li.side", "behind")
	// The slider goes back in time by keyboard, to genesis.
	b.do(chromedp.Focus(chromedp.CSS("#when")), chromedp.KeyEvent(kb.Home))
	b.await(`document.querySelectorAll(".tree-rows li.side").length === 0 && document.querySelector("output").innerText !== "now"`)
	// Before the reorg, the present side branch was the best chain.
	b.do(chromedp.KeyEvent(kb.End))
	b.await(`document.querySelector("output").innerText === "now" && document.querySelectorAll(".tree-rows li.side").length === 2`)
	for range 3 {
		b.do(chromedp.KeyEvent(kb.ArrowLeft))
	}
	side := eval[string](b, `document.querySelector(".tree-rows li.best").dataset.hash`)
	if side == other.Hash.String() {
		t.Error("the slider went back, but the page shows the present chain")
	}
	b.view("#/tx/" + moves.ID().String())
	b.awaitText(".lead", "until this node switched to another branch on ")
	b.checkPage(nodes[0].url)
}

// TestLongSideBranchKeepsTheViewsSmall has a slow branch of 400 blocks, which loses against a few faster ones.
func TestLongSideBranchKeepsTheViewsSmall(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	p := params()
	p.InitialDifficulty = 1
	n := cluster(t, p, "lp2pnode/1.0 (one)")[0]
	branch := func(at chain.State, count int, gap uint64) chain.State {
		for range count {
			block := n.seal(at.NextHeader(n.minerAddress(3), "", at.Tip.Timestamp+gap), nil)
			if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, block); err != nil {
				t.Fatal(err)
			}
			at = at.Extend(&block.Header)
		}
		return at
	}
	genesis := n.Ledger().Tip()
	branch(genesis, 400, p.BlockIntervalMS)
	fork := branch(genesis, 8, 1)
	branch(fork, 2, 1)
	ordinary := branch(fork, 1, 2)
	if tip := n.Ledger().Tip().Tip; tip.Height != 10 {
		t.Fatalf("the tip has the height %d", tip.Height)
	}

	b.open(n.url + "/#/forks")
	b.awaitText(".branches li.best", "the most: this is the best chain")
	b.awaitText(".reorg", "The last 200 reverted blocks had no transactions. The transactions of 200 earlier blocks are not counted here.")
	sides := eval[[]string](b, `[...document.querySelectorAll(".branches li.side")].map((e) => e.textContent).sort()`)
	isCut := len(sides) == 2 && strings.HasSuffix(sides[0], "on a side branch that may go on above this height")
	if !isCut || !strings.HasPrefix(sides[1], itoa(int(ordinary.Tip.Height))) || !strings.HasSuffix(sides[1], "hashes behind") {
		t.Errorf("want a cut branch and an ordinary one, got %q", sides)
	}
	if rows := eval[int](b, `document.querySelectorAll(".tree-rows li").length`); rows > 100 {
		t.Errorf("the tree has %d rows", rows)
	}
	b.view("#/network")
	b.awaitText(".blocks .tip", "10")
	for _, url := range b.requests() {
		if strings.Contains(url, "/v1/forks") && !strings.Contains(url, "&to=") {
			t.Errorf("the page has asked for %s", url)
		}
	}
}

// slash presses / to go to the search field. DevTools would type the letter although the page handles
// the key, so the test sends the event itself.
func (b *tab) slash() {
	b.t.Helper()
	if taken := eval[bool](b, `!document.dispatchEvent(new KeyboardEvent("keydown", { key: "/", cancelable: true, bubbles: true }))`); !taken {
		b.t.Error("the page does not handle the key /")
	}
	b.await(`document.activeElement.id === "search"`)
}

func TestSearchAndPaging(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	n.fill(120, func(int) uint64 { return 10_000 })
	tx := n.send(1, chain.Transaction{Data: "to be found " + strings.Repeat("ab", 32)})
	for range 59 {
		n.send(1, chain.Transaction{Data: "one of many"})
	}
	n.mine(4, "", 1)
	hash, err := n.Ledger().Store().HashAt(99)
	if err != nil {
		t.Fatal(err)
	}
	ambiguous := "0x" + hash.String()[:10]
	for _, name := range []string{"report.pdf", "20261231 budget", "57 varieties", ambiguous} {
		n.send(1, chain.Transaction{Data: record(name, strings.Repeat("cd", 32), 1)})
	}
	n.mine(4, "", 1)
	b.open(n.url + "/#/network")
	b.awaitText("#recent tbody tr:first-child", ambiguous)
	b.awaitText("#recent tbody tr:last-child:nth-child(5)", "one of many")
	b.awaitText(".scale", "10 s")
	search := func(text, title, words string) {
		t.Helper()
		b.slash()
		b.paste("#search", text)
		b.changeView(func() { b.do(chromedp.KeyEvent(kb.Enter)) })
		b.awaitText("h1", title)
		b.awaitText("main", words)
	}
	search("57", "Block 57", "✓ Checked by this page")
	b.await(`document.activeElement.tagName === "H1"`) // screen readers start there
	search(hash.String(), "Block 99", hash.String())
	search(tx.ID().String(), "Transaction", "✓ Checked by this page")
	b.awaitText(".lead", " UTC")
	b.awaitText(".state", "included")
	search(string(tx.From), "Account", "sent")
	search(strings.Repeat("ab", 32), "Records", "mentions the hash: to be found")
	search(abbrev.Shorten(hash.String()), "Block 99", hash.String())
	search(abbrev.Shorten(string(tx.From)), "Account", string(tx.From))
	search("0x"+tx.ID().Short(), "Transaction", tx.ID().String())
	search("abab...abab", "Records", "mentions the hash: to be found")
	search("Report", "Records", "report.pdf")
	search("20261231", "Records", "20261231 budget") // no block has that height
	search(ambiguous, "Search", hash.String())
	b.awaitText("main", "Records whose name begins with this text")
	// A search that stops at its bound proves no match to be the only one.
	eval[bool](b, `(() => {
		const real = window.fetch;
		window.fetch = async (url, o) => {
			const response = await real(url, o);
			return url.startsWith("./v1/lookup") ? Response.json({ ...await response.json(), complete: false }) : response;
		};
		return true;
	})()`)
	search(abbrev.Shorten(tx.ID().String()), "Search", "The search has reached its bound")
	b.awaitText("tbody", tx.ID().String())
	b.slash()
	b.do(chromedp.KeyEvent("nonsense" + kb.Enter))
	b.awaitText("#searched", "is not a height, a hash")
	if got := eval[int](b, `document.querySelectorAll(".findings .invalid").length`); got != 0 {
		t.Errorf("%d findings fail", got)
	}

	b.view("#/tx/abc")
	b.awaitText(".error", "“abc” is not the id of a transaction, which has 64 hex digits.")

	b.view("#/block/121")
	b.awaitText("main", "Show more (50 of 60)")
	b.do(chromedp.Focus(chromedp.CSS("section div > button")), chromedp.KeyEvent(kb.Enter))
	b.await(`document.querySelectorAll("tbody tr").length === 60`)
	b.view("#/chain")
	b.awaitText("tbody tr:first-child", "122")
	older := func() { b.do(chromedp.Click(chromedp.CSS(`.pager a[href^="#/chain/"]`), chromedp.NodeVisible)) }
	older()
	b.awaitText("tbody tr:first-child", "97")
	b.do(chromedp.Focus(chromedp.CSS(`tbody tr:first-child a`)), chromedp.KeyEvent(kb.Enter))
	b.awaitText("h1", "Block 97")
	b.checkPage(n.url)
}

// TestRecordAndVerifyAFile uses a key of the browser. It also checks that a changed receipt is
// invalid.
func TestRecordAndVerifyAFile(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	nodes := threeNodes(t)
	follow(nodes[0].mine(4, "", 2), nodes...)
	dir := t.TempDir()
	report := []byte("what was agreed\n")
	file := filepath.Join(dir, "minutes.txt")
	write(t, file, report)
	b.open(nodes[0].url + "/#/records")
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{file}))
	b.awaitText("#found", "Not on record")

	b.do(chromedp.Focus(chromedp.CSS("#makekey")), chromedp.KeyEvent(kb.Enter))
	sum := sha256.Sum256(report)
	want := record("minutes.txt", hex.EncodeToString(sum[:]), len(report))
	// Phones load the page by plain http, where browsers offer no signatures.
	eval[bool](b, `(Object.defineProperty(crypto, "subtle", { value: undefined }), ((e) => { e.click(); e.click(); })(document.querySelector(".record")), true)`)
	nodes[2].until("receive the record", func() bool { return nodes[2].Ledger().Pool().Len() == 1 })
	tip := nodes[2].mine(5, "", 1)
	follow(tip, nodes...)
	b.awaitText(".said", "block 3")
	follow(nodes[1].mine(5, "", 5), nodes...)
	b.press("minutes.txt", ".actions a")
	b.awaitText("#basis", "is in this node’s best chain")
	b.await(`document.querySelector(".verdict.reserved #verdict").getBoundingClientRect().bottom < innerHeight`)
	b.awaitText(".claimed", "minutes.txt")
	if n := eval[int](b, `document.querySelectorAll(".steps li.valid").length`); n != 10 {
		t.Errorf("got %d valid steps, want 10", n)
	}
	b.do(chromedp.Click(chromedp.CSS("#comparing summary")), chromedp.Focus(chromedp.CSS("#trust")), chromedp.KeyEvent(strings.Repeat("0", 64)))
	b.awaitText("#compared", "The hashes differ")
	b.awaitText("#verdict", "NOT PROVED YET: the receipt does not lead to the block that you trust")
	b.await(`document.querySelector("#print").closest("[hidden]")`)

	txs := tip.Transactions
	if len(txs) != 1 || txs[0].Data != want {
		t.Fatalf("got a block with %+v", txs)
	}
	receipt, err := nodes[0].Ledger().Receipt(txs[0].ID())
	if err != nil {
		t.Fatal(err)
	}
	for step, change := range map[string][2]string{
		"transaction path": {"minutes.txt", "minutez.txt"},
		"header hash":      {`"header":{"data":""`, `"header":{"data":"x"`},
		"history path":     {`"history_proof":["` + receipt.HistoryProof[0].String()[:4], `"history_proof":["` + flip(receipt.HistoryProof[0].String()[:4])},
		"form":             {`{"header"`, `{"tx_index":0,"header"`},
	} {
		bad := bytes.Replace(receipt.Canonical(), []byte(change[0]), []byte(change[1]), 1)
		if bytes.Equal(bad, receipt.Canonical()) {
			t.Fatalf("%s: nothing was changed", step)
		}
		path := filepath.Join(dir, "bad.json")
		write(t, path, bad)
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{path}))
		b.await(fmt.Sprintf(`document.querySelector(".steps li.invalid")?.dataset.step === %q`, step))
		b.awaitText("#verdict", "NOT VALID")
	}
	forged := filepath.Join(dir, "forged.json")
	write(t, forged, forgeReceipt(t, txs[0].From))
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{forged}))
	b.awaitText("#verdict", "NOT VALID: the sender has not signed")
	b.await(`!document.querySelector(".verdict.valid")`)
	b.view("#/records")
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{file}))
	b.press("minutes.txt", "summary")
	b.awaitText("#found", "Recorded once. The first time was in block 3")
	b.checkPage(nodes[0].url)
}

// forgeReceipt returns a consistent receipt of a transaction that victim never signed. Its two
// blocks are on no chain.
func forgeReceipt(t *testing.T, victim chain.Address) []byte {
	t.Helper()
	tx := chain.NewTransaction(chain.Transaction{From: victim, Data: "I owe you 1000"})
	genesis := chain.Hash{1}
	header := chain.Header{
		Version: 1, Height: 1, Difficulty: 1, Miner: victim, PrevHash: genesis, Timestamp: 1_700_000_000_000,
		TxCount: 1, TxRoot: merkle.Root([][]byte{tx.Raw()}), HistoryRoot: merkle.Root([][]byte{genesis[:]}),
	}
	header.Hash = header.ComputeHash()
	history := [][]byte{genesis[:], header.Hash[:]}
	tip := chain.Header{
		Version: 1, Height: 2, Difficulty: 1, Miner: victim, PrevHash: header.Hash, Timestamp: 1_700_000_001_000,
		TxRoot: merkle.Root(nil), HistoryRoot: merkle.Root(history),
	}
	tip.Hash = tip.ComputeHash()
	proof, err := merkle.EntryProof(history, 1)
	if err != nil {
		t.Fatal(err)
	}
	receipt, err := chain.NewReceipt(chain.NewBlock(header, []*chain.Transaction{tx}), 0, tip, proof)
	if err != nil {
		t.Fatal(err)
	}
	return receipt.Canonical()
}

// flip returns other hex digits.
func flip(digits string) string {
	if digits[0] == 'a' {
		return "b" + digits[1:]
	}
	return "a" + digits[1:]
}

func write(t testing.TB, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestOfflineVerifierWorksWithoutNetwork(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	dir := t.TempDir()
	report := []byte("a file\n")
	sum := sha256.Sum256(report)
	other := []byte("a fake\n") // its SHA-256 is in the record too, but only in the name
	tx := n.send(1, chain.Transaction{Data: record(fmt.Sprintf("%x-a.txt", sha256.Sum256(other)), hex.EncodeToString(sum[:]), len(report))})
	n.mine(4, "", 4)
	receipt, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	page, err := web.Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	html, good, bad, file := filepath.Join(dir, "verify.html"), filepath.Join(dir, "good.json"), filepath.Join(dir, "bad.json"), filepath.Join(dir, "a.txt")
	write(t, html, page)
	var indented bytes.Buffer
	if err := json.Indent(&indented, receipt.Canonical(), "", "  "); err != nil {
		t.Fatal(err)
	}
	write(t, good, indented.Bytes())
	write(t, bad, bytes.Replace(receipt.Canonical(), []byte("a.txt"), []byte("b.txt"), 1))
	write(t, file, report)

	call(b, network.OverrideNetworkState, network.OverrideNetworkStateParams{Offline: true})
	b.do(chromedp.Navigate("file://" + html))
	forged := filepath.Join(dir, "forged.json")
	write(t, forged, forgeReceipt(t, tx.From))
	for _, path := range []string{forged, good} {
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{path}))
		b.awaitText("#verdict", "NOT PROVED YET")
		b.await(`document.querySelectorAll(".steps li.valid").length === 8 && !document.querySelector(".verdict.valid")`)
	}
	b.do(chromedp.Focus(chromedp.CSS("#trust")), chromedp.KeyEvent(receipt.Tip.Hash.String()))
	b.awaitText("#compared", "The hashes are the same")
	b.awaitText("#verdict", "; no file was compared.")
	b.await(`document.querySelector(".verdict.reserved")`)
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#thefile"), []string{file}))
	b.awaitText(".verdict.reserved #verdict", `-a.txt", was on record by `)
	write(t, file, other)
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#thefile"), []string{file}))
	b.awaitText(".verdict.invalid #verdict", "NOT VALID: a.txt is not the file on record")
	b.await(`document.querySelector("#print").hidden`)
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{bad}))
	b.await(`document.querySelector(".steps li.invalid")?.dataset.step === "transaction path"`)
	for _, url := range b.requests() {
		if url != "file://"+html {
			t.Errorf("the file requests %s", url)
		}
	}
	if c := b.pageErrors(); len(c) > 0 {
		t.Errorf("errors of the file: %q", c)
	}
}

// TestOfflineVerifierProvesFinality uses a receipt of the protocol's vectors, and the genesis files
// of its chain and of another one.
func TestOfflineVerifierProvesFinality(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	raw, err := os.ReadFile("../../chain/testdata/finality.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors struct {
		Chains []struct {
			Name    string
			Genesis json.RawMessage
		}
		Receipts []struct {
			Chain   string
			Receipt json.RawMessage
			Trusted []string
		}
	}
	if err := json.Unmarshal(raw, &vectors); err != nil {
		t.Fatal(err)
	}
	page, err := web.Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "verify.html"), page)
	for _, c := range vectors.Chains {
		write(t, filepath.Join(dir, c.Name), c.Genesis)
	}
	choose := func(field, name string) {
		b.do(chromedp.SetUploadFiles(chromedp.CSS(field), []string{filepath.Join(dir, name)}))
	}
	b.do(chromedp.Navigate("file://"+filepath.Join(dir, "verify.html")), chromedp.Click(chromedp.CSS("#genesisform summary")))
	for _, r := range vectors.Receipts[:3] {
		write(t, filepath.Join(dir, "receipt.json"), r.Receipt)
		choose("#genesisfile", "pow-votes")
		b.awaitText("#genesis", "Chain pow-votes")
		choose("#receiptfile", "receipt.json")
		b.awaitText("#verdict", "NOT VALID: the sender has not signed")
		choose("#genesisfile", r.Chain)
		if r.Trusted != nil {
			b.awaitText(".steps li.invalid", "a recovery that you have not accepted, with SHA-256 "+r.Trusted[0])
			b.awaitText("#verdict", "NOT PROVED YET: the validators of this chain were replaced")
			b.do(chromedp.Focus(chromedp.CSS("#recovery")), chromedp.KeyEvent(r.Trusted[0]))
		}
		b.awaitText("#basis", "The validators of the chain made block")
		b.await(`document.querySelector("#verdict").dataset.result === "VALID"`)
	}
	choose("#genesisfile", "pow-plain")
	b.awaitText("#genesis", "Chain pow-plain")
	b.awaitText("#verdict", "NOT VALID: the sender has not signed")
	if c := b.pageErrors(); len(c) > 0 {
		t.Errorf("errors of the file: %q", c)
	}
}

// TestOfflineVerifierKnowsItsChain uses a file with the chain's latest blocks: its users need to
// compare nothing.
func TestOfflineVerifierKnowsItsChain(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	p := params()
	p.RetargetWindow = 0 // otherwise each quick block makes the next one harder
	n := newNode(t, p, "lp2pnode/1.0 (one)")
	tx := n.send(1, chain.Transaction{Data: "a text"})
	n.mine(4, "", 8)
	hashes, err := n.Ledger().Store().Hashes(2, 4)
	if err != nil {
		t.Fatal(err)
	}
	known := &web.Trusted{Genesis: n.Rules().Params.Canonical(), From: 2, At: "23 December 2026"}
	for _, h := range hashes {
		known.Hashes = append(known.Hashes, h[:]...)
	}
	page, err := web.Checker(known)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	html, file := filepath.Join(dir, "verify.html"), filepath.Join(dir, "receipt.json")
	write(t, html, page)
	choose := func(receipt []byte) {
		write(t, file, receipt)
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{file}))
	}
	b.do(chromedp.Navigate("file://" + html))
	b.awaitText("#about", "This page knows the chain class-of-26, with its blocks 2 to 5 of 23 December 2026")

	receipt, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	choose(receipt.Canonical())
	b.awaitText("#verdict", `VALID: the text "a text" was on record by `)
	b.awaitText("#basis", "in the chain class-of-26, as the maker of this page knew it")
	b.awaitText(".claimed", "Signed by")
	if held := eval[bool](b, `document.querySelector(".verdict.valid") !== null && !document.querySelector("#print").closest("[hidden]")`); !held {
		t.Error("the valid receipt is not shown as valid, or cannot be printed")
	}
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	paper := eval[string](b, `document.body.innerText.trim()`)
	if !strings.HasPrefix(paper, "Certificate of a record") || !strings.HasSuffix(paper, "A member of the chain can look that up.") {
		t.Errorf("want only the certificate on paper, got:\n%s", paper)
	}
	dated := time.UnixMilli(int64(receipt.Header.Timestamp)).UTC().Format("02 Jan 2006 15:04:05 UTC")
	for _, want := range []string{"VALID: the text ", "a text", string(tx.From), dated + ", as stated by the producer of block 1", receipt.Tip.Hash.String(), "--trust HASH"} {
		if !strings.Contains(paper, want) {
			t.Errorf("want %q on paper, got:\n%s", want, paper)
		}
	}
	b.save("certificate")
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	choose(forgeReceipt(t, tx.From))
	b.awaitText("#verdict", "NOT VALID")

	// The file does not know blocks that came later.
	n.mine(4, "", 3)
	if receipt, err = n.Ledger().Receipt(tx.ID()); err != nil {
		t.Fatal(err)
	}
	choose(receipt.Canonical())
	b.awaitText("#verdict", "NOT PROVED YET")
	b.await(`!document.querySelector(".verdict.valid")`)
	if c := b.pageErrors(); len(c) > 0 {
		t.Errorf("errors of the file: %q", c)
	}
}

// newValidator starts the only validator of a mined chain.
func newValidator(t *testing.T) *liveNode {
	t.Helper()
	cfg := nodetest.Config()
	cfg.Params, cfg.Agent, cfg.FS = params(), "lp2pnode/1.0 one", vfs.NewMem()
	if err := cfg.FS.MkdirAll("/lp2pnode", 0o700); err != nil {
		t.Fatal(err)
	}
	me, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{me: 1}
	n := openNode(t, cfg)
	n.run()
	return n
}

func TestViewsShowFinality(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newValidator(t)
	tx := n.send(1, chain.Transaction{Data: "a text"})
	n.mine(4, "", 2)
	n.until("two final blocks", func() bool { return n.Ledger().Final().Height == 2 })
	b.open(n.url + "/#/tx/" + tx.ID().String())
	b.awaitText(".lead", "is final. No node reverts it.")
	b.view("#/receipt/" + tx.ID().String())
	b.awaitText("#verdict", `VALID: the text "a text" was on record by `)
	b.awaitText("#basis", "The validators of the chain made block 2 final, and so vouch for the date.")
	b.view("#/block/1")
	b.awaitText(".lead", "It is final: no node reverts it.")
	b.view("#/peers")
	b.awaitText("main", "100 %")
	b.awaitText("main", "voted ")
	b.awaitText(`td[data-label="Validator"] b`, "one")
	b.awaitText(`td[data-label="Connected"]`, "yes")
	b.view("#/chain")
	b.await(`document.querySelectorAll("tbody .tag:not(.side)").length === 3`)
	b.view("#/network")
	b.awaitText(".facts", "Block 2")
	_, bob := keyOf(2)
	paid := n.send(1, chain.Transaction{To: bob, Amount: 7})
	b.view("#/tx/" + paid.ID().String())
	b.do(chromedp.Click(chromedp.CSS("#follow")))
	b.view("#/network")
	n.mine(4, "", 1)
	b.awaitText(".facts", "Block 3")
	b.awaitText("#followed", "The payment of 7 coins is final.")
	b.checkPage(n.url)
}

// TestHostileStringsStayText covers block notes, transaction data and agent names.
func TestHostileStringsStayText(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	const evil = `<img src=x onerror="window.pwned=1"><script>window.pwned=1</script>`
	nodes := cluster(t, params(), "lp2pnode/1.0", `lp2pnode/1.0 <img src=x onerror=pwned=1>`)
	tx := nodes[0].send(1, chain.Transaction{Data: evil + "\u202e\u0000</pre>"})
	tip := nodes[0].mine(4, evil, 1)
	nodes[0].send(1, chain.Transaction{Data: evil, Nonce: 1})
	follow(tip, nodes...)
	b.open(nodes[0].url + "/")
	for _, hash := range []string{"#/network", "#/chain", "#/block/1", "#/tx/" + tx.ID().String(), "#/account/" + string(tx.From), "#/pool", "#/peers", "#/forks", "#/" + evil} {
		b.view(hash)
		if got := eval[int](b, `document.querySelectorAll("main img, main script, main iframe").length + (window.pwned ? 100 : 0)`); got != 0 {
			t.Errorf("%s: a string became markup: %d", hash, got)
		}
	}
	b.view("#/block/1")
	b.awaitText(".fields", evil)
	b.view("#/peers")
	b.awaitText("main", `<img src=x onerror=pwned=1>`)
	b.checkPage(nodes[0].url)
}

// TestPageLoadsAgainIfAFileIsMissing matters when a laptop changes networks while it loads the page.
func TestPageLoadsAgainIfAFileIsMissing(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	for _, file := range []string{"/web/merkle.js", "/web/style.css"} {
		n.missing.Store(&file)
		b.open(n.url + "/")
		if n.missing.Load() != nil {
			t.Errorf("the page did not ask for %s", file)
		}
		b.await(`[...document.querySelectorAll("body > header")].some((e) => getComputedStyle(e).display === "grid")`)
	}
}

// TestPageResumesAfterALostConnection also opens a view while the node is down.
func TestPageResumesAfterALostConnection(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	n.mine(4, "", 2)
	b.open(n.url + "/")
	b.awaitText("#connection", "live")
	n.down.Store(true)
	n.api.disconnect()
	b.awaitText("#connection", "connection lost")
	b.await(`document.querySelector("main.old")`)
	b.view("#/peers")
	b.awaitText("main", "the node does not answer")
	n.mine(4, "", 6)
	n.down.Store(false)
	b.awaitText("#connection", "live")
	b.awaitText("main", "No peer is connected")
	b.view("#/network")
	b.awaitText("#height", "8")
	b.awaitText(".blocks .tip", "8")
}
