package web_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

func TestPageShowsAVoteThatWaitsForTheOperator(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	n.receipt(n.order(minorValidator, chain.AdministratorOrder(n.Rules().SignWriterRequest("east", seedOf(eastAdmin)))).ID())
	b.open(n.url)
	b.openDetails()
	b.awaitText("#health", "A vote waits for this node's operator, to admit east")
	b.awaitText("#health .fix", "lp2pnode approve LINE")
	if !eval[bool](b, `document.querySelector("#health .vote").checkVisibility()`) {
		t.Error("the vote is hidden")
	}
}

func TestPageShowsEveryVoteUntilItsBlockIsFinal(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := startLedger(t)
	north := nodes[0]
	b.open(north.url + "/#/organisations/east")
	b.awaitText(".organisations", "None.")

	end, err := ending.Ballot(north.Ledger().Final().Validators)
	if err != nil {
		t.Fatal(err)
	}
	north.receipt(north.order(firstNodeKey, chain.ProposeOrder(end.Validator, end.Power)).ID()) // so it does not wait for north
	removal := chain.RemoveOrganisationOrder("west")
	north.receipt(north.order(firstNodeKey, removal).ID())
	north.receipt(north.order(firstNodeKey+1, removal).ID())
	b.awaitText("#othervotes", "end the ledger")
	b.awaitText("#othervotes", "west")
	b.requireNoWords("the view of another organisation", `None\.`)
	b.view("#/network")
	b.awaitText("#health.busy", "Recording works, but a vote to end this ledger is open. 2 votes of the validators are open.")
	b.checkWords("open-votes")

	nodes[2].stop()
	nodes[3].stop()
	north.order(firstNodeKey+2, removal)
	b.awaitText("#members tbody tr:last-child", "not final yet")
	b.awaitText("#health > p", "The validators have decided to remove west, but that is not final yet.")
	b.view("#/organisations")
	b.awaitText(`[data-key="west"] h2`, "not final yet")
	b.awaitText("#othervotes .unsettled", "not final yet")
	b.checkWords("deciding-vote")

	nodes[2].restarted()
	b.await(`!document.querySelector(".unsettled")`)
	b.awaitText(`[data-key="west"] h2`, "removed")
}
