package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestPageNamesTheCheckThatAChangedBlockFails changes the node's answer on its way to the page.
func TestPageNamesTheCheckThatAChangedBlockFails(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0")
	n.mine(4, "", 1)
	for i := range 101 { // more than the page checks without a pause
		n.send(1, chain.Transaction{Data: fmt.Sprint("$& é😀 ", i)})
	}
	block := n.mine(4, `"transactions":[]`, 1)
	b.open(n.url + "/#/records")
	eval[bool](b, `(() => {
		const real = fetch;
		window.fetch = async (url, options) => {
			const response = await real(url, options);
			return String(url).includes("/v1/blocks/") ? new Response((await response.text()).replace(...change), response) : response;
		};
		return true;
	})()`)
	for _, row := range []struct{ old, new, fails string }{
		{"", "", ""},
		{`{"data"`, `{ "data"`, "✗ the bytes are canonical JSON"},
		{`"amount":0`, `"amount":1,"amount":0`, "✗ the bytes are canonical JSON"},
		{`"amount":0`, `"amount":0.5`, "✗ want an integer from 0 to 2^53 - 1, got 0.5"},
		{`"amount":0`, `"amount":` + strings.Repeat("[", 14) + "0" + strings.Repeat("]", 14), "✗ nested too deep"},
		{"😀 100", "😀 101", "✗ the transactions match tx_root"},
	} {
		eval[[]string](b, fmt.Sprintf("window.change = [%s, %s]", quote(row.old), quote(row.new)))
		b.view("#/block/" + block.Hash.String())
		b.await(`document.querySelector(".checks.valid, .checks.invalid") !== null`)
		got := eval[string](b, `[...document.querySelectorAll(".checks.invalid .invalid")].map((e) => e.textContent).join()`)
		if got != row.fails {
			t.Errorf("with %s for %s: got %q, want %q", row.new, row.old, got, row.fails)
		}
		b.view("#/pool")
	}
}
