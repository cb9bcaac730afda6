package web_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPageOfARecoveredNodeSaysSoOnEveryViewAndInItsVerdicts(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	receipt := n.receipt(n.send(clerk, chain.Transaction{Data: "agreed"}).ID())
	b.open(n.url + "/#/records")
	b.requireNoWords("a node without a recovery", "recovery")

	hash := strings.Repeat("1", 64)
	b.open(n.withFields("/v1/status", func(int) map[string]any { return map[string]any{"recoveries": []string{hash}} }))
	for _, view := range []string{"network", "chain", "records"} {
		b.view("#/" + view)
		b.await(`document.querySelector("#recoveries")?.innerText.includes("rests on a recovery")`)
	}
	b.await(`document.querySelector("#recoveries p").textContent.includes(` + quote(hash) + `)`)
	b.choose("#findfile", "receipt.json", receipt.Canonical())
	b.awaitText(rowOf("receipt.json"), "VALID")
	b.awaitText(rowOf("receipt.json"), "this rests on a recovery that you have not named")
}
