package web_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// verdictChain is a chain of the verdict vectors, which docs/records.md describes.
type verdictChain struct {
	Genesis chain.Params
	Blocks  []string
	Final   []chain.Handover
	Vectors []struct {
		Name, Receipt string
		Options, Want map[string]string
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
		_, err := n.Ledger().Import(t.Context(), strings.NewReader(strings.Join(c.Blocks, "\n")+"\n"), func(ledger.Imported) {})
		if err == nil && c.Final != nil {
			err = n.Ledger().Finality().Finalize(c.Final...)
		}
		if err := errors.Join(err, n.Close()); err != nil { // a node reads its final block when it opens
			t.Fatal(err)
		}
		c.url = newServer(t, api.New(nodetest.Open(t, cfg), api.Config{})).URL
	}
}

// fillReceiptForm is a function that enters a receipt and the options of a vector, and returns
// the first line of the verdict.
const fillReceiptForm = `async (receipt, options) => {
	const $ = (selector) => document.querySelector(selector);
	const until = async (selector) => { while (!$(selector)) await new Promise((next) => setTimeout(next)); };
	const type = (field, text = "") => { field.value = text; field.dispatchEvent(new Event("input")); };
	const choose = (field, content) => {
		const list = new DataTransfer();
		list.items.add(new File([content], "chosen"));
		field.files = list.files;
		field.dispatchEvent(new Event("change"));
	};
	$("#filefound button")?.click();
	if (options?.file) {
		choose($("#thefile"), options.file);
		await until("#filefound button");
	}
	type($("#from"), options?.from);
	type($("#recovery"), options?.recovery);
	choose($("#receiptfile"), receipt);
	await until("#verdict");
	if (options?.trust && $("#trust")) type($("#trust"), options.trust);
	return $("#verdict").textContent;
}`

func TestVerdictVectorsInBothPages(t *testing.T) {
	chains := serveVerdictChains(t) // first, so that the tab closes before the servers
	b := openTab(t, desktopWidth, desktopHeight)
	page, err := web.Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	html, genesis := filepath.Join(t.TempDir(), "verify.html"), filepath.Join(t.TempDir(), "genesis.json")
	write(t, html, page)
	for _, c := range chains {
		check := func(with string) {
			b.await(`document.querySelector("#thefile")`)
			for _, v := range c.Vectors {
				if v.Options["current"] != "" {
					continue // the pages always give the status, and have no such demand
				}
				args, err := json.Marshal([]any{v.Receipt, v.Options})
				if err != nil {
					t.Fatal(err)
				}
				line := eval[string](b, fmt.Sprintf("(%s)(...%s)", fillReceiptForm, args))
				if result, by, _ := strings.Cut(v.Want[with], " by "); !strings.HasPrefix(line, result+": ") || !strings.HasSuffix(line, by+".") {
					t.Errorf("%s, %s: want %s, got %s", v.Name, with, v.Want[with], line)
				}
			}
		}
		b.do(chromedp.Navigate("file://" + html))
		check("alone")
		write(t, genesis, c.Genesis.Canonical())
		b.do(chromedp.Click(chromedp.CSS("#genesisform summary")), chromedp.SetUploadFiles(chromedp.CSS("#genesisfile"), []string{genesis}))
		b.awaitText("#genesis", "Chain "+c.Genesis.ChainID)
		check("genesis")
		b.open(c.url + "/#/receipt")
		check("node")
	}
	if errs := b.pageErrors(); len(errs) > 0 {
		t.Errorf("errors of the pages: %q", errs)
	}
}
