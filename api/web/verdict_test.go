package web_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// verdictChain is a chain of the verdict vectors, which chain/record/testdata/README.md describes.
type verdictChain struct {
	Genesis chain.Params
	Blocks  []string
	Final   []chain.Handover
	Vectors []struct {
		Name, Receipt        string
		Options, Want, Codes map[string]string
		batchVector
	}
	url string // of a node with this chain
}

func serveVerdictChains(t *testing.T) (chains []*verdictChain) {
	t.Helper()
	var named []*verdictChain
	readVectors(t, "verdicts.json", &chains)
	readVectors(t, "names.json", &named)
	chains = append(chains, named...)
	serveChains(t, chains...)
	return chains
}

// readVectors reads a file of the vectors of package record.
func readVectors(t *testing.T, name string, to any) {
	t.Helper()
	raw, err := os.ReadFile("../../chain/record/testdata/" + name)
	if err = errors.Join(err, json.Unmarshal(raw, to)); err != nil {
		t.Fatalf("no vectors: %v", err)
	}
}

// serveChains starts a node for each chain.
func serveChains(t *testing.T, chains ...*verdictChain) {
	t.Helper()
	if len(chains) == 0 || len(chains[0].Vectors) == 0 {
		t.Fatal("no vectors")
	}
	for _, c := range chains {
		cfg := nodetest.Config()
		cfg.Params, cfg.FS = c.Genesis, vfs.NewMem()
		n := nodetest.Open(t, cfg)
		_, err := n.Ledger().Import(t.Context(), strings.NewReader(strings.Join(c.Blocks, "\n")+"\n"), ledger.ImportOptions{})
		if err == nil && c.Final != nil {
			err = n.Ledger().Finality().Finalize(c.Final...)
		}
		if err := errors.Join(err, n.Close()); err != nil { // a node reads its final block when it opens
			t.Fatal(err)
		}
		c.url = newServer(t, api.New(nodetest.Open(t, cfg), api.Config{})).URL
	}
}

// enterReceipt is a function that enters a receipt, the options of a vector and the path of the compared file. It
// returns the first line of the verdict.
const enterReceipt = `async (receipt, options, path) => {
	const $ = (selector) => document.querySelector(selector);
	const until = async (selector) => { while (!$(selector)) await new Promise((next) => setTimeout(next)); };
	const type = (field, text = "", event = "input") => { field.value = text; field.dispatchEvent(new Event(event)); };
	const choose = (field, content, name) => {
		const list = new DataTransfer();
		list.items.add(new File([content], name));
		field.files = list.files;
		field.dispatchEvent(new Event("change"));
	};
	if (path === undefined) $("#filefound button")?.click();
	else type($("#filepath"), path, "change");
	if (options?.file) {
		choose($("#thefile"), options.file, "report.txt");
		await until("#filefound button");
	}
	for (const name of ["from", "recovery"]) type($("#" + name), options?.[name]);
	choose($("#receiptfile"), receipt, "chosen");
	for (const name of ["exclude", "text", "name", "subject"]) {
		await until("#verdict, #result .error");
		if ($("#demand" + name).value !== (options?.[name] ?? "")) type($("#demand" + name), options?.[name]);
	}
	if ($("#demandcomplete").checked !== Boolean(options?.complete)) $("#demandcomplete").click();
	for (const code of ["stolen", "erased", "log_restarted", "log_forked"]) {
		if ($("#accept" + code).checked !== (options?.accept ?? "").includes(code)) $("#accept" + code).click();
	}
	if (options?.trust && $("#trust")) type($("#trust"), options.trust);
	return $("#verdict, #result .error").textContent;
}`

// checkVerdict compares the shown verdict with that of a vector. Only a plain VALID has the colour of success.
func (b *tab) checkVerdict(name, want, code string) {
	b.t.Helper()
	got := eval[struct {
		Line, Code string
		Green      bool
	}](b, `((e) => ({ Line: e.textContent, Code: e.dataset.code, Green: e.matches(".valid, .valid *") }))(document.querySelector("#verdict"))`)
	result, by, _ := strings.Cut(want, " by ")
	if !strings.HasPrefix(got.Line, result+": ") || !strings.Contains(got.Line, by) || got.Code != code || got.Green != (code == "valid") {
		b.t.Errorf("%s: want %s (%s), got %+v", name, want, code, got)
	}
}

// openChecker opens a saved checker.
func (b *tab) openChecker(known *web.Trusted) {
	b.t.Helper()
	page, err := web.Checker(known)
	if err != nil {
		b.t.Fatal(err)
	}
	html := filepath.Join(b.t.TempDir(), "verify.html")
	write(b.t, html, page)
	b.do(chromedp.Navigate("file://" + html))
	b.await(`document.querySelector("#thefile")`)
}

// finalBlocks returns what a checker knows that the chain's node has saved.
func (c *verdictChain) finalBlocks(t *testing.T) *web.Trusted {
	t.Helper()
	last := max(0, len(c.Blocks)-client.SettledConfirmations+1)
	if c.Final != nil {
		last = int(c.Final[0].Block().Height)
	}
	known := &web.Trusted{Genesis: c.Genesis.Canonical(), From: 1, At: "16 January 2026"}
	for _, raw := range c.Blocks[:last] {
		var block struct{ Hash chain.Hash }
		if err := json.Unmarshal([]byte(raw), &block); err != nil {
			t.Fatal(err)
		}
		known.Hashes = append(known.Hashes, block.Hash[:]...)
	}
	return known
}

// isTurnOf reports whether case number i is checked in this way. The cases take the ways in turn, and
// the tier long checks each case in every way.
func isTurnOf(way string, ways []string, i int) bool {
	return tier.Asked(tier.Long) || ways[i%len(ways)] == way
}

// TestVerdictVectorsInBothPages enters each vector into a page. TestJavaScriptUnits has each of them
// in every way, without a browser.
func TestVerdictVectorsInBothPages(t *testing.T) {
	chains := serveVerdictChains(t) // first, so that the tab closes before the servers
	b := openTab(t, desktopWidth, desktopHeight)
	for i, c := range chains {
		ways := []string{"node", "genesis", "alone"}
		if i < 2 { // those of verdicts.json, which have the forged branches
			ways = append(ways, "saved")
		}
		check := func(way string) {
			for j, v := range c.Vectors {
				if !isTurnOf(way, ways, j) {
					continue
				}
				if v.Options["current"] != "" {
					continue // the pages always give the status, and have no such demand
				}
				with := way
				if way == "saved" { // it accepts later certified receipts
					with = map[bool]string{true: "node", false: "genesis"}[v.Codes["node"] != "node_lacks_block"]
				}
				args, err := json.Marshal([]any{v.Receipt, v.Options})
				if err != nil {
					t.Fatal(err)
				}
				eval[string](b, fmt.Sprintf("(%s)(...%s)", enterReceipt, args))
				b.checkVerdict(v.Name+", "+way, v.Want[with], v.Codes[with])
			}
		}
		b.openChecker(nil)
		check("alone")
		b.do(chromedp.Click(chromedp.CSS("#genesisform summary")))
		b.choose("#genesisfile", "genesis.json", c.Genesis.Canonical())
		b.awaitText("#genesis", "Chain "+c.Genesis.ChainID)
		check("genesis")
		if slices.Contains(ways, "saved") {
			b.openChecker(c.finalBlocks(t))
			check("saved")
		}
		b.open(c.url + "/#/receipt")
		check("node")
	}
	if errs := b.pageErrors(); len(errs) > 0 {
		t.Errorf("errors of the pages: %q", errs)
	}
}
