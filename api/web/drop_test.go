package web_test

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestFilesThatAreDroppedTogetherAreAllUsedOrRefused(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	const contract = "pay 100"
	tx := n.send(northAdmin, chain.Transaction{Data: record("contract.pdf", fmt.Sprintf("%x", sha256.Sum256([]byte(contract))), len(contract))})
	genesis, receipt := n.Rules().Params.Canonical(), string(n.receipt(tx.ID()).Canonical())
	dir := writeFolder(t, map[string]string{
		"receipt.json": receipt, "copy.json": receipt, "genesis.json": string(genesis), "contract.pdf": contract, "altered/contract.pdf": "pay 900",
	})
	drop := func(field string, names ...string) {
		var paths []string
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
		b.giveContent(nil)
		b.await(`!document.querySelector("#result > .quiet")`)
		b.forget("#result")
		b.drop(field, paths...)
	}
	check := func(page string) {
		for _, c := range []struct {
			field      string
			names      []string
			want, code string
		}{
			{"#receiptfile", []string{"receipt.json", "altered/contract.pdf"}, "NOT VALID", "differs"},
			{"#receiptfile", []string{"altered/contract.pdf", "receipt.json"}, "NOT VALID", "differs"},
			{"#thefile", []string{"contract.pdf", "receipt.json"}, "VALID", "valid"},
			{"#receiptfile", []string{"receipt.json"}, "VALID", "not_compared"},
		} {
			drop(c.field, c.names...)
			b.await(`document.querySelector("#verdict")`)
			b.checkVerdict(fmt.Sprint(page, c.names), c.want, c.code)
			b.save(page + "-" + c.code)
		}
		for want, names := range map[string][]string{
			"you gave 3 files": {"receipt.json", "contract.pdf", "genesis.json"}, "genesis.json is a genesis file": {"genesis.json", "receipt.json"},
			"both files are receipts": {"receipt.json", "copy.json"}, "neither file is": {"contract.pdf", "genesis.json"}, "altered is a folder": {"receipt.json", "altered"},
		} {
			drop("#receiptfile", names...)
			b.awaitText("#result > .error", "Nothing was checked, because "+want)
		}
	}
	b.openChecker(&web.Trusted{Genesis: genesis})
	check("checker")
	b.open(n.url + "/#/receipt")
	check("node")
}

// changingFile gives the field for a record a file whose content is another at each reading. Chromium would notice
// that of a file on the disk, but not every browser does.
const changingFile = `((field) => {
	let readings = 0;
	const list = new DataTransfer();
	list.items.add(new File(["0"], "growing.log"));
	File.prototype.arrayBuffer = async () => Uint8Array.of(readings++).buffer;
	field.files = list.files;
	return field.dispatchEvent(new Event("change"));
})(document.querySelector("#findfile"))`

func TestPageRecordsANameInNFCAndNoFileThatChanges(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	b.open(n.url + "/#/records")
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.choose("#findfile", "Ma\u0308rz.txt", []byte("a"))
	b.press("Ma\u0308rz.txt", ".record")
	b.awaitText(".said", "waiting for a block")
	eval[bool](b, changingFile)
	b.press("growing.log", ".record")
	b.awaitText(".said", "Cannot read growing.log: it changed while the page read it.")
	want := record("M\u00e4rz.txt", fmt.Sprintf("%x", sha256.Sum256([]byte("a"))), 1)
	if txs := n.mine(4, "", 1).Transactions; len(txs) != 1 || txs[0].Data != want {
		t.Errorf("want only %+q, got %v", want, txs)
	}
}
