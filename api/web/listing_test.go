package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/chain"
)

// awaitList waits until the list has so many rows, and its first and last one begin with these names.
func (b *tab) awaitList(rows int, first, last string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((all) => all.length === %d && all[0].textContent.startsWith(%s) && all.at(-1).textContent.startsWith(%s))
		([...document.querySelectorAll("#list tbody tr")])`, rows, quote(first), quote(last)))
}

func TestListIsFilteredPagedAndExported(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	file := func(seed byte, name string) *chain.Transaction {
		return n.send(seed, chain.Transaction{Data: record(name, strings.Repeat("ab", 32), 5)})
	}
	var last *chain.Transaction
	for i := range 45 {
		last = file(northAdmin, fmt.Sprintf("Invoice %02d.pdf", i))
	}
	n.receipt(last.ID())
	b.open(n.url + "/#/records")
	press := func(selector string) { b.do(chromedp.Focus(chromedp.CSS(selector)), chromedp.KeyEvent(kb.Enter)) }
	b.awaitList(20, "Invoice 44", "Invoice 25")
	b.awaitText("#list", "this node’s word")
	press("#list-older")
	b.awaitList(20, "Invoice 24", "Invoice 05")
	press("#list-older")
	b.awaitList(5, "Invoice 04", "Invoice 00")
	b.await(`document.activeElement.id === "list-older" && document.activeElement.ariaDisabled === "true"`)
	press("#list-newer")
	b.awaitList(20, "Invoice 24", "Invoice 05")
	press("#list tbody a")
	b.awaitText("h1", "Transaction")
	eval[bool](b, `history.back() ?? true`)
	b.awaitList(20, "Invoice 24", "Invoice 05")
	press("#list-newer")
	b.awaitList(20, "Invoice 44", "Invoice 25")
	b.await(`document.querySelector("#list-newer").ariaDisabled === "true"`)

	file(southAdmin, "=<b>1</b>")
	b.awaitList(20, "=<b>1</b>", "Invoice 26")
	b.await(`!document.querySelector("#list").textContent.includes("not final") && !!document.querySelector('#list tbody tr:first-child a[href^="#/receipt/"]')`)
	filter := func(prefix, from, until string) {
		eval[bool](b, fmt.Sprintf(`Object.entries({prefix: %s, from: %s, until: %s}).forEach(([k, v]) => document.getElementById("list-" + k).value = v) ?? true`, quote(prefix), quote(from), quote(until)))
		press("#list-prefix")
	}
	press("#list summary")
	filter("", "nrth", "")
	b.awaitText("#list .error", "there is no organisation nrth")
	filter("", "", "2001-01-01")
	b.awaitText("#list", "No record matches")
	filter("invoice 1", "North", "2999-01-01")
	b.awaitList(10, "Invoice 19", "Invoice 10")
	b.checkWords("list")
	b.do(chromedp.EmulateViewport(phoneWidth, phoneHeight))
	b.checkWords("list-phone")

	press(`#list button[type="reset"]`)
	b.awaitList(20, "=<b>1</b>", "Invoice 26")
	eval[bool](b, `!!(URL.createObjectURL = (blob) => { blob.text().then((text) => window.exported = text); return "#"; }, HTMLAnchorElement.prototype.click = () => {})`)
	press("#list-export")
	b.awaitText("#list", "Exported 46 records")
	b.await(`!!window.exported`)
	if lines := strings.Split(eval[string](b, `window.exported`), "\r\n"); len(lines) != 48 || !strings.Contains(lines[1], `,file,"'=<b>1</b>",`) {
		t.Errorf("got %d lines, beginning with %q", len(lines), lines[:2])
	}
}

func TestListLeavesOutTheBatchesOfLogs(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	var last *chain.Transaction
	for i := range 25 {
		n.send(northAdmin, chain.Transaction{Data: fmt.Sprintf("Note %02d", i)})
		last = n.send(northAdmin, chain.Transaction{Data: fmt.Sprintf(`{"lines":%d,"root":"%s"}`, i+1, strings.Repeat("ab", 32))})
	}
	n.receipt(last.ID())
	b.open(n.url + "/#/records")
	press := func(selector, key string) { b.do(chromedp.Focus(chromedp.CSS(selector)), chromedp.KeyEvent(key)) }
	b.awaitText("#list tbody", "a batch of 25 lines")
	press("#list summary", kb.Enter)
	press("#list-no-log-batches", " ")
	press("#list-prefix", kb.Enter)
	b.awaitText("#list tbody", "Note 05")
	press("#list-older", kb.Enter)
	b.awaitText("#list tbody", "Note 00")
	b.await(`document.querySelectorAll("#list tbody tr").length === 5`)
	press(`#list button[type="reset"]`, kb.Enter)
	b.awaitText("#list tbody", "a batch of 25 lines")
}
