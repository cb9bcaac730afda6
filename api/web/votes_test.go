package web_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPageShowsAVoteThatWaitsForTheOperator(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	n.receipt(n.order(minorValidator, chain.AdministratorOrder(n.Rules().SignWriterRequest("east", seedOf(eastAdmin)))).ID())
	b.open(n.url)
	b.openDetails()
	b.awaitText("#health", "A vote waits for you, to admit east")
	b.awaitText("#health .fix", "lp2pnode approve LINE")
	if !eval[bool](b, `document.querySelector("#health .vote").checkVisibility()`) {
		t.Error("the vote is hidden")
	}
}
