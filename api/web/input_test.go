package web_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/stricttext"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func toUTF16(order binary.AppendByteOrder, text string) (raw []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return raw
}

func crlf(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

// powerShell returns what > of Windows PowerShell makes of a text.
func powerShell(text string) []byte { return toUTF16(binary.LittleEndian, "\uFEFF"+crlf(text+"\n")) }

// fileForms are the forms in which people save a text.
var fileForms = map[string]func(string) []byte{
	"clean":       func(s string) []byte { return []byte(s) },
	"mark":        func(s string) []byte { return []byte("\uFEFF" + s) },
	"CRLF":        func(s string) []byte { return []byte(crlf(s + "\n")) },
	"blank lines": func(s string) []byte { return []byte("\n" + strings.ReplaceAll(s+"\n", "\n", "\n \n")) },
	"PowerShell":  powerShell,
	"UTF-16 BE":   func(s string) []byte { return toUTF16(binary.BigEndian, "\uFEFF"+s) },
}

// layouts returns a JSON object as it is, indented, and with its fields in another order and escaped.
func layouts(t *testing.T, raw []byte) map[string]string {
	t.Helper()
	var indented bytes.Buffer
	var fields map[string]json.RawMessage
	if err := errors.Join(json.Indent(&indented, raw, "", "\t"), json.Unmarshal(raw, &fields)); err != nil {
		t.Fatal(err)
	}
	var shuffled []string
	for name, value := range fields {
		shuffled = append(shuffled, fmt.Sprintf(`"\u%04x%s" : %s`, name[0], name[1:], value))
	}
	return map[string]string{"canonical": string(raw), "indented": indented.String(), "shuffled": "{ " + strings.Join(shuffled, " ,\n") + " }"}
}

// spellings returns a value as people paste it.
func spellings(value string) []string {
	return []string{value, " " + value + "\r\n", value[:20] + "\n  " + value[20:], "\uFEFF\u202A" + value + "\u202C\u00A0", value[:9] + "\u00AD\u200B" + value[9:]}
}

// readWithTheModule is a script that answers the cases on its standard input with page/input.js and page/stricttext.js.
const readWithTheModule = `
import { readFileSync } from "node:fs";
import { joinValue, readHash, readText, trimValue } from "./page/input.js";
import { strictTextParts } from "./page/stricttext.js";
const { Files, Values } = JSON.parse(readFileSync(0, "utf8"));
const readStrictly = async (file) => {
	const parts = [];
	for await (const part of strictTextParts(file)) parts.push(part);
	return Buffer.concat(parts);
};
const readAll = (read) => Promise.all(Files.map(({ Raw, Limit }) => read(new Blob([Buffer.from(Raw ?? "", "base64")]), Limit)
	.then((text) => ({ Text: Buffer.from(text).toString("base64") }), (error) => ({ Error: error.message }))));
console.log(JSON.stringify({
	Files: await readAll(readText), Strict: await readAll(readStrictly), Values: Values.map((v) => [trimValue(v), joinValue(v), readHash(v)]),
}));`

type fileCase struct {
	Raw   []byte
	Limit int64
}

// inputCases returns all forms at and above their limit, and seeded mixtures of what the readers look for.
func inputCases() (files []fileCase, values []string) {
	for _, form := range fileForms {
		for _, text := range []string{"", "a", "{\n\"größe\": \"\U0001F600\uFEFF\"\n}"} {
			clean := input.Text(form(text))
			files = append(files, fileCase{form(text), int64(len(clean))}, fileCase{form(text), int64(max(len(clean)-1, 0))})
		}
	}
	files = append(files, fileCase{powerShell(strings.Repeat("a", 1<<19-1) + "\U0001F600"), 1 << 20}) // a pair across two parts
	hash := strings.Repeat("0a1b", 16)
	for _, h := range []string{hash, strings.ToUpper(hash), "0x" + hash, "0X" + hash, "0x0x" + hash, hash[1:], hash + "0", "g" + hash[1:]} {
		values = append(values, spellings(h)...)
	}
	for c := range rune(0x3100) {
		values = append(values, string(c)+"a"+string(c)+"b"+string(c))
	}
	random := rand.New(rand.NewPCG(27, 1))
	pieces := []string{"\xff\xfe", "\xfe\xff", "\uFEFF", "\x00", "\x00\x00", "a\x00", "\x00a", "\x7f", "\x80", "\x3d\xd8", "\x00\xde", "\xd8\x3d", "\xde\x00", "\r\n"}
	for range 1000 {
		var raw []byte
		for range random.IntN(8) {
			raw = append(raw, strings.Repeat(pieces[random.IntN(len(pieces))], 1+random.IntN(8)/7*4)...)
		}
		files = append(files, fileCase{raw, 1000})
	}
	return files, values
}

// withSingleReplacements shortens each run of U+FFFD to one. Browsers and x/text agree on where UTF-16 is damaged, but
// not on how many characters are missing there.
func withSingleReplacements(text []byte) []byte {
	for bytes.Contains(text, []byte("\uFFFD\uFFFD")) {
		text = bytes.ReplaceAll(text, []byte("\uFFFD\uFFFD"), []byte("\uFFFD"))
	}
	return text
}

func TestPageReadsInputAsTheCommandDoes(t *testing.T) {
	tier.Need(t, tier.Slow)
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("NOT TESTED: the page's reader: no node in PATH; Debian has it as the package nodejs")
	}
	files, values := inputCases()
	cases, err := json.Marshal(map[string]any{"Files": files, "Values": values})
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", readWithTheModule)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(cases), t.Output()
	var got struct {
		Files, Strict []struct {
			Text  []byte
			Error string
		}
		Values [][3]string
	}
	out, err := cmd.Output()
	if err = errors.Join(err, json.Unmarshal(out, &got)); err != nil {
		t.Fatal(err)
	}
	for i, c := range files {
		want, err := input.ReadAll(bytes.NewReader(c.Raw), c.Limit)
		g := got.Files[i]
		isSameText := bytes.Equal(withSingleReplacements(g.Text), withSingleReplacements(want))
		if !isSameText || (err == nil) != (g.Error == "") || err != nil && g.Error != err.Error() {
			t.Errorf("%.40q, limit %d: want %.40q, %v; got %.40q, %s", c.Raw, c.Limit, want, err, g.Text, g.Error)
		}
		want, err = stricttext.Text(c.Raw)
		cause := ""
		if err != nil {
			want = nil
			cause, _, _ = strings.Cut(err.Error(), " near byte")
		}
		if g := got.Strict[i]; !bytes.Equal(g.Text, want) || (err == nil) != (g.Error == "") || !strings.HasPrefix(g.Error, cause) {
			t.Errorf("%.40q, strictly: want %.40q, %v; got %.40q, %s", c.Raw, want, err, g.Text, g.Error)
		}
	}
	for i, value := range values {
		want := [3]string{input.Trim(value), input.Token(value)}
		if hash, err := input.Hash(value); err == nil {
			want[2] = hash.String()
		}
		if got.Values[i] != want {
			t.Errorf("%q: want %q, got %q", value, want, got.Values[i])
		}
	}
}

func TestCheckerIsASCII(t *testing.T) {
	page, err := web.Checker(&web.Trusted{Genesis: []byte(`{"chain_id":"größe 😀"}`), At: "März"})
	if err != nil {
		t.Fatal(err)
	}
	if at := bytes.IndexFunc(page, func(c rune) bool { return c > '~' || c < ' ' && c != '\n' }); at >= 0 {
		t.Errorf("the file has %.40q", page[at:])
	}
	if want := `"gr\u00f6\u00dfe \ud83d\ude00"`; !bytes.Contains(page, []byte(want)) {
		t.Errorf("the file lacks %s", want)
	}
}

// choose gives a file to a field, under a name of its own.
func (b *tab) choose(field, name string, content []byte) {
	b.t.Helper()
	path := filepath.Join(b.t.TempDir(), name)
	write(b.t, path, content)
	b.do(chromedp.SetUploadFiles(chromedp.CSS(field), []string{path}))
}

// paste enters a text as the clipboard does, which respects the limits of a field.
func (b *tab) paste(field, text string) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`((e) => { e.closest("details")?.setAttribute("open", ""); e.focus(); e.select();
		return document.execCommand("insertText", false, %s); })(document.querySelector(%s))`, quote(text), quote(field)))
}

// forget removes what a page has shown, so that a test can wait for the next result.
func (b *tab) forget(selector string) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`(document.querySelector(%s).replaceChildren(), true)`, quote(selector)))
}

// inBothPages runs a test in the view Receipt of a node, and in a checker that PowerShell has saved.
func inBothPages(b *tab, nodeURL string, test func(offline bool)) {
	b.t.Helper()
	page, err := web.Checker(nil)
	if err != nil {
		b.t.Fatal(err)
	}
	html := filepath.Join(b.t.TempDir(), "verify.html")
	write(b.t, html, powerShell(string(page)))
	b.do(chromedp.Navigate("file://" + html))
	b.awaitText("#place", "Choose a receipt")
	if title := eval[string](b, `document.title + getComputedStyle(document.querySelector(".printed, .hidden")).position`); title != "Verify a receipt – lp2pnodeabsolute" {
		b.t.Errorf("the title or the style is damaged: %q", title)
	}
	test(true)
	b.open(nodeURL + "/#/receipt")
	test(false)
	if errs := b.pageErrors(); len(errs) > 0 {
		b.t.Errorf("errors of the pages: %q", errs)
	}
}

// recordedText returns a node, and the receipt of a text on its chain.
func recordedText(t *testing.T) (*liveNode, *chain.Receipt) {
	t.Helper()
	p := params()
	p.RetargetWindow = 0 // otherwise each quick block makes the next one harder
	n := newNode(t, p, "lp2pnode/1.0 (one)")
	tx := n.send(1, chain.Transaction{Data: "größe \U0001F600"})
	n.mine(4, "", 3)
	receipt, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	n.mine(4, "", 5) // a node without peers vouches only for blocks with 6 confirmations
	return n, receipt
}

func TestBothPagesReadEveryFileInEveryForm(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, receipt := recordedText(t)
	receipts, geneses := layouts(t, receipt.Canonical()), layouts(t, n.Rules().Params.Canonical())
	inBothPages(b, n.url, func(offline bool) {
		want := map[bool]string{true: "NOT PROVED YET: anybody", false: "VALID: the text"}[offline]
		ways := slices.Sorted(maps.Keys(receipts))
		for i, name := range slices.Sorted(maps.Keys(fileForms)) {
			form := fileForms[name]
			for _, layout := range ways {
				if !isTurnOf(layout, ways, i) {
					continue
				}
				b.forget("#genesis")
				b.choose("#genesisfile", "genesis.json", form(geneses[layout]))
				b.await(`document.querySelector("#genesis").textContent`)
				check := func(text string) string {
					return eval[string](b, fmt.Sprintf("(%s)(new Uint8Array(%s))", enterReceipt, strings.Join(strings.Fields(fmt.Sprint(form(text))), ",")))
				}
				genesis := eval[string](b, `document.querySelector("#genesis").textContent`)
				good, changed := check(receipts[layout]), check(strings.Replace(receipts[layout], "größe", "grüße", 1))
				if !strings.HasSuffix(genesis, n.Rules().Genesis().Hash.String()) || !strings.HasPrefix(good, want) || !strings.HasPrefix(changed, "NOT VALID") {
					t.Errorf("%s, %s, offline %t: got %q, %q, and after a change %q", name, layout, offline, genesis, good, changed)
				}
			}
		}
	})
}

func TestBothPagesSayWhyTheyCannotReadAFile(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, receipt := recordedText(t)
	huge := filepath.Join(t.TempDir(), "huge.json")
	write(t, huge, nil)
	if err := os.Truncate(huge, 2<<30); err != nil {
		t.Fatal(err)
	}
	inBothPages(b, n.url, func(bool) {
		eval[bool](b, `((read) => { window.bytesRead = 0; document.querySelector("#genesisform").open = true;
			Blob.prototype.arrayBuffer = function () { window.bytesRead += this.size; return read.call(this); }; return true; })(Blob.prototype.arrayBuffer)`)
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#genesisfile"), []string{huge}))
		b.awaitText("#genesis", fmt.Sprintf("Cannot read huge.json: too large: want at most %d bytes", chain.MaxParamsBytes))
		b.do(chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{huge})) // a later genesis would have it read again
		b.awaitText("#result", fmt.Sprintf("Cannot read huge.json: too large: want at most %d bytes", verdict.MaxInputBytes))
		if read := eval[int](b, `window.bytesRead`); read == 0 || read > 10_000 {
			t.Errorf("want only the start of the files read, got %d bytes", read)
		}
		b.choose("#receiptfile", "cut.json", powerShell(string(receipt.Canonical()))[:101])
		b.awaitText("#result", "NOT VALID")
	})
}

func TestFieldsTakeEverySpelling(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, receipt := recordedText(t)
	from, id := string(receipt.Transaction.From), receipt.Transaction.ID().String()
	inBothPages(b, n.url, func(bool) {
		b.paste("#receipt", "\uFEFF\u00A0"+crlf(layouts(t, receipt.Canonical())["indented"])+"\u200B")
		eval[bool](b, `(document.querySelector("#receipt").form.requestSubmit(), true)`)
		b.await(`document.querySelector("#trust")`)
		for i, hash := range spellings("0x" + strings.ToUpper(receipt.Tip.Hash.String())) {
			b.paste("#from", spellings(from)[i])
			b.paste("#trust", hash)
			if got := eval[string](b, `document.querySelector("#basis").textContent`); !strings.Contains(got, "has the hash that you entered") {
				t.Errorf("%q: got %s", hash, b.text())
			}
		}
	})
	search := func(text, want string) {
		b.paste("#search", text)
		b.changeView(func() { b.do(chromedp.KeyEvent(kb.Enter)) })
		if got := eval[string](b, `location.hash`); got != want {
			t.Errorf("%q: want %s, got %s", text, want, got)
		}
	}
	for i, text := range spellings("0x" + strings.ToUpper(id)) {
		search(text, "#/tx/"+id)
		search(spellings(from)[i], "#/account/"+from)
	}
	b.paste("#search", "1.5")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitText("#searched", "“1.5” is not a height")
	for _, view := range []string{"#/tx/0x" + strings.ToUpper(id), "#/receipt/0x" + strings.ToUpper(id), "#/block/" + strings.ToUpper(receipt.Header.Hash.String())} {
		b.view(view)
		b.awaitText("main", "größe")
	}
	key, _ := keyOf(1)
	b.view("#/pay")
	b.paste("#importkey", spellings(exportedKey(key))[4])
	eval[bool](b, `(document.querySelector("#importkey").form.requestSubmit(), true)`)
	b.await(`document.querySelector("#to")`)
	_, bob := keyOf(2)
	b.paste("#to", spellings(string(bob))[2])
	b.paste("#amount", "010")
	b.do(chromedp.Click(chromedp.CSS("#continue")))
	b.awaitText("main", "10 coins")
	b.awaitText("main", string(bob))
}

// exportedKey returns what `lp2pnode key export --no-passphrase` prints.
func exportedKey(key []byte) string {
	return base64.StdEncoding.EncodeToString(append([]byte{0x08, 0x01, 0x12, 0x40}, key...))
}
