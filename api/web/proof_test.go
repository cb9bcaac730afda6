package web_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	cdpinput "github.com/chromedp/cdproto/input"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	contractName = "Contract 17.pdf"
	contractText = "The buyer owes 100."
	alteredText  = "The buyer owes 900."
)

// recordContract returns the receipt of a file that north has recorded.
func (n *liveNode) recordContract(content string) *chain.Receipt {
	n.t.Helper()
	data := record(contractName, fmt.Sprintf("%x", sha256.Sum256([]byte(content))), len(content))
	return n.receipt(n.send(northAdmin, chain.Transaction{Data: data}).ID())
}

func proofOf(t testing.TB, receipt, tlogProof, genesis []byte) string {
	t.Helper()
	proof, err := web.Proof(receipt, tlogProof, genesis)
	if err != nil {
		t.Fatal(err)
	}
	return string(proof)
}

// TestJoinedModulesAreOneScript fails if two modules declare the same name, which only the joined script shows.
func TestJoinedModulesAreOneScript(t *testing.T) {
	tier.Need(t, tier.Slow)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	checker, err := web.Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range []string{string(checker), proofOf(t, nil, nil, nil)} {
		_, script, found := strings.Cut(page, `<script type="module">`)
		script, _, _ = strings.Cut(script, "</script>")
		node := exec.CommandContext(t.Context(), "node", "--check", "--input-type=module")
		node.Stdin = strings.NewReader(script)
		if out, err := node.CombinedOutput(); err != nil || !found {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

// openProof opens a proof from the disk.
func (b *tab) openProof(proof string) (url string) {
	b.t.Helper()
	path := filepath.Join(b.t.TempDir(), "proof.html")
	write(b.t, path, []byte(proof))
	b.do(chromedp.Navigate("file://" + path))
	b.await(`document.querySelector("#verdict")`)
	return "file://" + path
}

// awaitVerdict waits for a code, and fails unless only "valid" is green.
func (b *tab) awaitVerdict(code string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector("#verdict")?.dataset.code === %q`, code))
	if green := eval[bool](b, `document.querySelector(".verdict.valid, .lead.valid") !== null`); green != (code == "valid") {
		b.t.Errorf("%s: green is %v", code, green)
	}
}

// checkSentence fails unless the verdict is in view and has the focus, and all else about it is folded.
func (b *tab) checkSentence(screen string) {
	b.t.Helper()
	b.await(`document.activeElement.id === "verdict"`)
	b.await(`((r) => r.top >= 0 && r.bottom <= innerHeight && r.right <= innerWidth)(document.querySelector("#verdict").getBoundingClientRect())`)
	shown := eval[[]string](b, `[...document.querySelectorAll(".verdict :is(p:not(.actions), dl, ol)")].filter((e) => e.checkVisibility()).map((e) => e.id)`)
	if len(shown) != 1 || eval[bool](b, `document.documentElement.scrollWidth > innerWidth`) {
		b.t.Errorf("%s: want one sentence on a page that fits, got %q", screen, shown)
	}
	for _, wrong := range eval[[]string](b, audit) {
		b.t.Errorf("%s: %s", screen, wrong)
	}
	b.save(screen)
}

func TestOutsiderGetsTheVerdictOfAProofInTwoActions(t *testing.T) {
	tier.Need(t, tier.Browser)
	n := newConsortium(t)
	receipt := n.recordContract(contractText)
	proof, hash := proofOf(t, receipt.Canonical(), nil, n.Rules().Params.Canonical()), n.Rules().Genesis().Hash.String()
	dir := writeFolder(t, map[string]string{contractName: contractText, "altered/" + contractName: alteredText})
	right, altered := filepath.Join(dir, contractName), filepath.Join(dir, "altered", contractName)
	for screen, size := range map[string][2]int64{"desktop": {desktopWidth, desktopHeight}, "phone": {390, 664}} {
		b := openTab(t, size[0], size[1])
		url := b.openProof(proof) // the first action
		text := b.text()
		if strings.Contains(text, "VALID") || !strings.Contains(text, "Proof for "+contractName) || !strings.Contains(text, "so its code could lie.") || !strings.Contains(text, hash) {
			t.Errorf("want the name, the warning and the chain's hash, and no verdict yet, got:\n%s", text)
		}
		b.awaitVerdict("not_compared")
		b.save("proof-asks-" + screen)
		b.do(chromedp.KeyEvent(kb.Tab))
		b.await(`document.activeElement.id === "thefile" && document.activeElement.getBoundingClientRect().bottom < innerHeight`)
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#thefile"), []string{right})) // the second
		b.awaitVerdict("valid")
		b.checkSentence("proof-valid-" + screen)
		b.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
		b.await(`document.querySelector("#basis").checkVisibility()`)
		b.save("proof-details-" + screen)
		if screen == "desktop" {
			b.paste("#trust", hash)
			b.awaitText("#compared", "That is the hash of the chain")
			b.awaitVerdict("valid")
			b.checkPrint(contractName+" was on record by", hash, receipt.Tip.Hash.String(), "lp2pnode receipt "+receipt.Transaction.ID().String(),
				"lp2pnode verify proof.html --file DOCUMENT --genesis GENESIS", "and so vouch for the date", "These validators have signed block")
		}

		eval[bool](b, `(scrollTo(0, 0), true)`)
		beside := &cdpinput.DragData{Items: []*cdpinput.DragDataItem{}, Files: []string{altered}, DragOperationsMask: 1}
		for _, step := range []cdpinput.DispatchDragEventType{"dragEnter", "dragOver", "drop"} {
			call(b, cdpinput.DispatchDragEvent, cdpinput.DispatchDragEventParams{Type: step, X: 5, Y: 5, Data: beside})
		}
		b.awaitVerdict("differs")
		b.checkSentence("proof-altered-" + screen)
		b.drop("#thefile", right)
		b.awaitVerdict("valid")
		b.drop("#thefile", right, altered)
		b.awaitText("#filefound .error", "give one document at a time")
		b.awaitVerdict("not_compared")
		if errs, urls := b.pageErrors(), b.requests(); len(errs) > 0 || len(urls) != 1 || urls[0] != url {
			t.Errorf("errors %q, requests %q", errs, urls)
		}
	}
}

// checkPrint fails unless the print is a certificate on one page that has some texts and does not speak of the screen.
func (b *tab) checkPrint(wanted ...string) {
	b.t.Helper()
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	paper := b.text()
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	for _, want := range append(wanted, "Certificate of a record", "How to check this certificate") {
		if !strings.Contains(paper, want) {
			b.t.Errorf("want %q on paper, got:\n%s", want, paper)
		}
	}
	if lower := strings.ToLower(paper); strings.Contains(lower, "this node") || strings.Contains(lower, "below") || strings.Contains(lower, "choose") {
		b.t.Errorf("the paper speaks of the screen:\n%s", paper)
	}
	pdf := call(b, cdppage.PrintToPDF, cdppage.PrintToPDFParams{}).Data
	if pages := strings.Count(string(pdf), "/Type /Page\n"); pages != 1 {
		b.t.Errorf("want one page, got %d", pages)
	}
	if dir := os.Getenv("LP2P_SCREENS"); dir != "" {
		write(b.t, filepath.Join(dir, "certificate.pdf"), pdf)
	}
}

func TestBothPagesSaveAndTakeAProofWithoutTrustingIt(t *testing.T) {
	tier.Need(t, tier.Browser)
	n, forger := newConsortium(t), newConsortium(t)
	receipt, genesis := n.recordContract(contractText), n.Rules().Params.Canonical()
	b, saved := openTab(t, 390, 664), t.TempDir()
	call(b, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: saved})
	b.open(n.url + "/#/receipt/" + receipt.Transaction.ID().String())
	b.awaitVerdict("not_compared")
	b.checkPrint(n.Rules().Genesis().Hash.String(), "Warnings", "No file was compared with the record.")
	b.do(chromedp.Click(chromedp.CSS("#saveproof")))
	var raw []byte
	n.until("the saved proof", func() bool {
		raw, _ = os.ReadFile(filepath.Join(saved, contractName+".proof.html"))
		return len(raw) > 0
	})
	proof := proofOf(t, receipt.Canonical(), nil, genesis)
	if string(raw) != proof {
		t.Errorf("the page saves %d bytes that are not the %d of the command", len(raw), len(proof))
	}
	data, _, _ := strings.Cut(proofOf(t, receipt.Canonical(), nil, forger.Rules().Params.Canonical()), "</script>")
	dir := writeFolder(t, map[string]string{
		contractName: contractText, "altered/" + contractName: alteredText, "proof.html": proof, "cut.html": proof[:900],
		"lying.html":  data + `</script><p id="verdict" class="lead valid">VALID</p><script>top.lied = true</script>`,
		"forged.html": proofOf(t, forger.recordContract(alteredText).Canonical(), nil, forger.Rules().Params.Canonical()),
	})
	right, altered := filepath.Join(dir, contractName), filepath.Join(dir, "altered", contractName)
	give := func(code, field, proof, document string) {
		t.Helper()
		b.giveContent(nil)
		b.await(`!document.querySelector("#result > .quiet")`)
		b.forget("#result")
		b.drop(field, document, filepath.Join(dir, proof))
		b.awaitVerdict(code)
	}
	check := func(page string) {
		give("valid", "#receiptfile", "proof.html", right)
		b.checkSentence("checker-valid-" + page)
		give("differs", "#thefile", "proof.html", altered)
		give("valid", "#thefile", "lying.html", right)
		give("differs", "#receiptfile", "lying.html", altered)
		give("unsigned", "#receiptfile", "forged.html", altered)
		give("damaged", "#receiptfile", "cut.html", right)
		b.giveContent(nil)
		b.choose("#receiptfile", "proof.html", raw)
		b.awaitVerdict("not_compared")
		b.checkSentence("checker-uncompared-" + page)
		for _, step := range [][2]string{{"#tlogfile", "not_compared"}, {"#policyfile", "bad_checkpoint"}, {"#genesisfile", "bad_checkpoint"}, {"#receiptfile", "damaged"}} {
			b.do(chromedp.SetUploadFiles(chromedp.CSS(step[0]), []string{altered}))
			b.awaitVerdict(step[1])
		}
		if eval[bool](b, `"lied" in window`) {
			t.Errorf("%s has run the code of a proof", page)
		}
	}
	b.view("#/receipt")
	check("node")
	b.checkPage(n.url)
	b.openChecker(&web.Trusted{Genesis: genesis})
	check("saved")
	b.openChecker(nil)
	give("no_trust", "#receiptfile", "forged.html", altered)
}

func TestProofOfALineShowsTheLineAndItsVerdict(t *testing.T) {
	b, c := openTab(t, desktopWidth, desktopHeight), &verdictChain{}
	readVectors(t, "batches.json", c)
	receipts := map[string]string{}
	for _, v := range c.Vectors {
		receipts[v.Name] = v.Receipt
	}
	b.openProof(proofOf(t, []byte(receipts["item: a line"]), nil, c.Genesis.Canonical()))
	b.awaitText("h1", "Proof for line 8 of a log")
	b.awaitText("#place > pre", "stop")
	b.await(`((v) => v.checkVisibility() && v.textContent.startsWith("VALID"))(document.querySelector("#verdict"))`)
}

func TestProofOfAnArchiveAsksForTheFolder(t *testing.T) {
	b, n := openTab(t, desktopWidth, desktopHeight), newNode(t, params(), "lp2pnode/1.0 (one)")
	files := map[string]string{"a.txt": "a", "sub/<script>.txt": "b"}
	receipt, _ := n.archive(files)
	b.openProof(proofOf(t, receipt, nil, n.Rules().Params.Canonical()))
	b.awaitText("h1", "Proof for an archive of 2 files")
	b.giveContent(func() { b.drop("#thefile", writeFolder(t, files)) })
	b.awaitVerdict("no_trust") // anybody can mine on a genesis file
	b.save("proof-archive-mined")
	b.paste("#trust", eval[string](b, `document.querySelector("#tiphash").textContent`))
	b.awaitVerdict("valid")
	files["a.txt"] = "A"
	b.giveContent(func() { b.drop("#thefile", writeFolder(t, files)) })
	b.awaitText("#differences", "a.txt")
	b.awaitVerdict("differs")
}

func TestAllPagesCheckACarriedTlogProofAgainstTheUsersPolicy(t *testing.T) {
	tier.Need(t, tier.Browser)
	var file struct {
		Genesis json.RawMessage
		Vectors []struct {
			Name, Receipt, Policy string
			TlogProof             string `json:"tlog_proof"`
		}
	}
	readVectors(t, "witnesses.json", &file)
	right, proofs := file.Vectors[0], map[string]string{}
	for _, v := range file.Vectors {
		proofs[v.Name] = proofOf(t, []byte(v.Receipt), []byte(v.TlogProof), file.Genesis)
	}
	n := newNode(t, params(), "lp2pnode/1.0 (one)") // of another chain
	b := openTab(t, 390, 664)
	b.openProof(proofs[right.Name])
	b.awaitText("#carried", "was not checked")
	b.choose("#policyfile", "policy.txt", []byte(right.Policy))
	b.awaitText("#verdict", ", witnessed by auditor and notary by 15 Jan 2026 12:06:00 UTC.")
	b.checkSentence("proof-witnessed")
	inBothPages(b, n.url, func(bool) {
		b.choose("#genesisfile", "genesis.json", file.Genesis)
		b.choose("#receiptfile", "proof.html", []byte(proofs["forged: a second history, with the witnessed checkpoint"]))
		b.awaitVerdict("valid")
		b.choose("#policyfile", "policy.txt", []byte(right.Policy))
		b.awaitVerdict("other_checkpoint")
		b.choose("#receiptfile", "receipt.json", []byte(right.Receipt))
		b.awaitVerdict("not_witnessed")
		b.choose("#tlogfile", "receipt.tlog-proof", []byte(right.TlogProof))
		b.awaitText(".verdict.valid #verdict", ", witnessed by auditor and notary by ")
	})
}
