package web_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	cdpinput "github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// batchVector has the further fields of a vector in batches.json, which protocol §13 describes.
type batchVector struct {
	Directory map[string]string
	Content   *struct {
		Path   string
		Base64 []byte
	}
	Differences []verdict.Difference
	Erased      int
	DamagedLine int `json:"damaged_line"`
}

// writeFolder returns a new folder with files.
func writeFolder(t testing.TB, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "papers")
	for name, content := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, name), []byte(content))
	}
	return dir
}

// drop drags files or a folder from the disk onto the zone of a field.
func (b *tab) drop(field string, paths ...string) {
	b.t.Helper()
	at := eval[[2]float64](b, fmt.Sprintf(`((zone) => { zone.scrollIntoView({ block: "center" }); const r = zone.getBoundingClientRect();
		return [r.x + 10, r.y + 10]; })(document.querySelector(%s).closest(".drop"))`, quote(field)))
	data := &cdpinput.DragData{Items: []*cdpinput.DragDataItem{}, Files: paths, DragOperationsMask: 1}
	for _, step := range []cdpinput.DispatchDragEventType{"dragEnter", "dragOver", "dragOver", "drop"} {
		call(b, cdpinput.DispatchDragEvent, cdpinput.DispatchDragEventParams{Type: step, X: at[0], Y: at[1], Data: data})
	}
}

// giveContent replaces the file or folder that the page compares, and waits until the page has read it.
func (b *tab) giveContent(give func()) {
	b.t.Helper()
	eval[bool](b, `(document.querySelector("#filefound button")?.click(), document.querySelector("#filefound .error")?.remove(), true)`)
	if give != nil {
		b.await(`!document.querySelector("#result > .quiet")`) // the next verdict may move the page under a drag
		give()
		b.await(`document.querySelector("#filefound :is(button, .error)")`)
	}
}

func (b *tab) differences() []string {
	b.t.Helper()
	return eval[[]string](b, `[...document.querySelectorAll("#differences:not([hidden]) li")].map((e) => e.textContent)`)
}

// cutLogs are the vectors whose node has a later batch. Their codes are for a node that is not asked about it.
var cutLogs = []string{
	"log: both files end after a batch", "log: in UTF-16, with an erased first line", "log: with four marks of UTF-16", "gzip: a log in UTF-16",
}

// forkedLogs matches the vectors whose chain has several batches after line 5, which a real node reports.
var forkedLogs = regexp.MustCompile(`^(torn|again): `)

// checkBatchVectors enters every third vector, and each one in the tier long. TestJavaScriptUnits has them
// all. A browser does not show the path of a single file, so the test types it.
func (b *tab) checkBatchVectors(c *verdictChain, with string, giveFolder func(dir string)) {
	for i, v := range c.Vectors {
		if v.Directory != nil && len(v.Directory) == 0 { // a browser does not list an empty folder
			continue
		}
		ways := slices.DeleteFunc([]string{"node", "genesis", "alone"}, func(way string) bool {
			return v.Want[way] == "" || way == "node" && forkedLogs.MatchString(v.Name)
		})
		if !slices.Contains(ways, with) || !isTurnOf(with, ways, i/3) || i%3 != 0 && !tier.Asked(tier.Long) {
			continue
		}
		var give func()
		var where string
		if v.Directory != nil {
			give = func() { giveFolder(writeFolder(b.t, v.Directory)) }
		} else if v.Content != nil {
			give, where = func() { b.choose("#thefile", path.Base(v.Content.Path), v.Content.Base64) }, v.Content.Path
		}
		b.giveContent(give)
		args, err := json.Marshal([]any{v.Receipt, v.Options, where})
		if err != nil {
			b.t.Fatal(err)
		}
		line := eval[string](b, fmt.Sprintf("(%s)(...%s)", enterReceipt, args))
		code := v.Codes[with]
		if with == "node" && slices.Contains(cutLogs, v.Name) {
			code = string(verdict.CodeLogGoesOn)
		} else if with == "node" && strings.HasPrefix(v.Want[with], "VALID") && strings.Contains(v.Receipt, string(verdict.Log)) {
			code = string(verdict.CodeStatusUnknown) // the node has no peers, so it may lack a later batch
		}
		b.checkVerdict(v.Name+", "+with, v.Want[with], code)
		if v.DamagedLine > 0 && code == string(verdict.CodeDamaged) && !strings.Contains(line, fmt.Sprintf(" line %d: ", v.DamagedLine)) {
			b.t.Errorf("%s, %s: want the damaged line %d, got %s", v.Name, with, v.DamagedLine, line)
		}
		if strings.HasPrefix(line, "VALID") && strings.Contains(line, "erased") != (v.Erased > 0) {
			b.t.Errorf("%s, %s: the first line must say whether items are erased: %s", v.Name, with, line)
		}
		var want []string
		for _, d := range v.Differences {
			if d.Line > 0 {
				d.Path = fmt.Sprint("line ", d.Line)
			}
			want = append(want, fmt.Sprint(d.Change, " ", d.Path))
		}
		basis := eval[string](b, `document.querySelector("#basis")?.textContent ?? ""`)
		if got := b.differences(); !slices.Equal(got, want) || strings.Contains(basis, fmt.Sprint(v.Erased, " erased item")) != (v.Erased > 0) {
			b.t.Errorf("%s, %s: want %q and %d erased, got %q and %s", v.Name, with, want, v.Erased, got, basis)
		}
	}
}

func TestBatchVectorsInBothPages(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	c := &verdictChain{}
	readVectors(t, "batches.json", c)
	serveChains(t, c)
	choose := func(dir string) { b.do(chromedp.SetUploadFiles(chromedp.CSS("#thefiles"), []string{dir})) }
	drop := func(dir string) { b.drop("#thefile", dir) }
	inBothPages(b, c.url, func(offline bool) {
		if !offline {
			b.checkBatchVectors(c, "node", drop)
			return
		}
		b.checkBatchVectors(c, "alone", choose)
		b.do(chromedp.Click(chromedp.CSS("#genesisform summary")))
		b.choose("#genesisfile", "genesis.json", c.Genesis.Canonical())
		b.awaitText("#genesis", "Chain "+c.Genesis.ChainID)
		b.checkBatchVectors(c, "genesis", drop)
	})
}

// archive records files, and returns their receipt file and its transaction.
func (n *liveNode) archive(files map[string]string) ([]byte, *chain.Transaction) {
	n.t.Helper()
	var file bytes.Buffer
	_, from := keyOf(1)
	w := verdict.NewBatchWriter(&file, verdict.Archive, from)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.Add(&verdict.Leaf{Path: name, SHA256: sha256.Sum256([]byte(files[name])), Size: uint64(len(files[name]))}); err != nil {
			n.t.Fatal(err)
		}
	}
	batch, err := w.Seal()
	if err = errors.Join(err, w.Flush()); err != nil {
		n.t.Fatal(err)
	}
	tx := n.send(1, chain.Transaction{Data: batch.String()})
	n.mine(4, "", 3)
	receipt, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		n.t.Fatal(err)
	}
	return append(file.Bytes(), receipt.Canonical()...), tx
}

// TestPagesNameWhatDiffersInAFolder has more files than a browser lists at a time, and more differences than the
// page shows at first. PowerShell has saved the receipt file.
func TestPagesNameWhatDiffersInAFolder(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	files := map[string]string{".hidden": "h", "minutes/<img src=x>.txt": "a", "minutes/März.txt": "b", "report.pdf": "c", "setup.lnk": "d"}
	for i := range 250 {
		files[fmt.Sprintf("scans/%03d.png", i)] = fmt.Sprint(i)
	}
	file, _ := n.archive(files)
	whole, other := writeFolder(t, files), writeFolder(t, map[string]string{"notes.txt": ""})
	write(t, filepath.Join(whole, "minutes", "papers.jsonl"), powerShell(string(file)))
	delete(files, "minutes/<img src=x>.txt")
	files["minutes/März.txt"], files["scans/new.png"] = "B", ""
	changed := writeFolder(t, files)
	inBothPages(b, n.url, func(offline bool) {
		page := map[bool]string{true: "offline", false: "node"}[offline]
		b.choose("#receiptfile", "papers.jsonl", powerShell(string(file)))
		b.awaitText(".claimed", "an archive of 255 files")
		b.giveContent(func() { b.drop("#thefile", changed) })
		b.awaitText("#verdict", "NOT VALID: papers differs from the archive on record: 1 changed, 1 missing, 1 new.")
		if got, want := b.differences(), []string{"missing minutes/<img src=x>.txt", "changed minutes/März.txt", "new scans/new.png"}; !slices.Equal(got, want) {
			t.Errorf("want %q, got %q", want, got)
		}
		for _, wrong := range eval[[]string](b, audit) {
			t.Error(wrong)
		}
		b.save("folder-" + page)
		b.giveContent(func() { b.drop("#thefile", t.TempDir()) })
		b.awaitText("#filefound", "it has no files")
		b.giveContent(func() { b.drop("#thefile", other) })
		b.awaitText("#differences button", "Show more (200 of 256)")
		b.do(chromedp.Click(chromedp.CSS("#differences button")))
		b.awaitText("#differences li:last-child", "setup.lnk")
		b.giveContent(func() { b.do(chromedp.SetUploadFiles(chromedp.CSS("#thefiles"), []string{whole})) })
		b.await(`document.querySelector("#tiphash")`)
		b.paste("#trust", eval[string](b, `document.querySelector("#tiphash").textContent`))
		b.awaitText("#verdict", "VALID: papers with 255 files was on record by ")
		call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
		b.save("folder-certificate-" + page)
		call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	})
}
