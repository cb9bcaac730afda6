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
	b.awaitText("#votes", "end the ledger")
	b.awaitText("#votes", "west")
	b.requireNoWords("the view of another organisation", `None\.`)
	b.view("#/network")
	b.awaitText("#health.busy", "Recording works, but a governance vote to end this ledger is open. 2 governance votes are open.")
	b.checkWords("open-votes")

	nodes[2].stop()
	nodes[3].stop()
	north.order(firstNodeKey+2, removal)
	b.awaitText("#members tbody tr:last-child", "not final yet")
	b.awaitText("#health > p", "The validators have decided to remove west, but that is not final yet.")
	b.view("#/organisations")
	b.awaitText(`[data-key="west"] h2`, "not final yet")
	b.awaitText("#votes .unsettled", "not final yet")
	b.checkWords("deciding-vote")

	nodes[2].restarted()
	b.await(`!document.querySelector(".unsettled")`)
	b.awaitText(`[data-key="west"] h2`, "removed")
}

func TestApplicationWithAValidatorIsOneVote(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newConsortium(t)
	_, eastsNode := keyOf(secondWriter)
	n.order(minorValidator, chain.AdministratorOrder(n.Rules().SignWriterRequest("east", seedOf(eastAdmin))))
	n.receipt(n.order(minorValidator, chain.ProposeOrder(eastsNode, 1)).ID())
	b.open(n.url + "/#/organisations")
	b.openDetails()
	for _, item := range []string{"#votes li:only-child", "#health .vote"} {
		b.awaitText(item, "admit east")
		b.awaitText(item, string(eastsNode)+" as a validator")
	}
	b.awaitText("#health .vote .fix", "approve LINE --validator")
	b.requireNoWords("the view of a reader", `waits for you`)
	b.checkWords("application")
}

func TestWaitingVoteIsTheHeadlineOfAHealthyNode(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	north := startLedger(t)[0]
	north.receipt(north.order(firstNodeKey+1, chain.RemoveOrganisationOrder("west")).ID())
	b.open(north.url + "/#/network")
	b.awaitText("#health.busy b", "vote waits for this node’s operator.")
	b.requireNoWords("the amber summary", `Nothing is wrong`)
	b.checkWords("waiting-vote")
}

func TestGovernanceTransactionsDoNotCountAsRecords(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	n.receipt(n.order(northAdmin, chain.AddWriterOrder(n.Rules().SignWriterRequest("north", seedOf(secondWriter)))).ID())
	b.open(n.url + "/#/network")
	b.await(`document.querySelector("#rate")?.innerText`)
	if got := eval[string](b, `document.querySelector("#rate").innerText`); got != "0" {
		t.Errorf("a ledger without records has %s a minute", got)
	}
}
