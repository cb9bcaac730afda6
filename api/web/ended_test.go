package web_test

import (
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
)

// requireNoWords fails if the page shows a line that matches a pattern.
func (b *tab) requireNoWords(screen, pattern string) {
	b.t.Helper()
	if found := regexp.MustCompile(`(?i).*(` + pattern + `).*`).FindString(b.text()); found != "" {
		b.t.Errorf("%s says %q", screen, found)
	}
}

func TestEndedLedgerHasOneCalmLineAndOffersNoRecording(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := startLedger(t)
	n := nodes[0]
	vote := func(founder byte) {
		key, _ := keyOf(firstNodeKey + founder)
		endingtest.Vote(t, n.Node, key)
	}
	n.receipt(n.order(northAdmin, chain.AddWriterOrder(n.Rules().SignWriterRequest("north", seedOf(clerk)))).ID())
	n.receipt(n.send(clerk, chain.Transaction{Data: recordOfFile("minutes.txt", "agreed")}).ID())
	b.openAsClerk(n.url + "/#/records")

	vote(1)
	vote(2)
	b.view("#/network")
	b.await(`document.querySelector("#health .vote")?.textContent.includes("end the ledger")`)
	b.openDetails()
	b.awaitText("#working", "4 of 4")
	b.requireNoWords("an open vote", "is missing|offline|paused")
	b.checkWords("vote-to-end")

	vote(3)
	n.until("the end", func() bool { return ending.Holds(n.Ledger()) })
	for _, other := range nodes[1:] {
		other.stop()
	}
	n.until("no peers", func() bool { return len(n.Network().NodesAndReaders()) == 0 })
	b.awaitText(".hero", "Last block") // without a reload by the user
	b.await(`document.body?.dataset.ready === "true"`)
	day := eval[string](b, `new Date(`+itoa(int(ending.LastBlock(n.Ledger()).Timestamp))+`).toLocaleDateString("sv")`)
	keyless := string(ending.Address[len(ending.Address)-8:])
	for _, view := range []string{"records", "peers", "chain", "organisations", "network"} {
		b.view("#/" + view)
		b.await(`document.querySelector("#health.calm")?.innerText === ` + quote("This ledger ended on "+day+", and its records can still be checked."))
		b.requireNoWords(view, `missing|offline|cut off|not reached|may record|record a |may lack|out of date|`+keyless)
		b.checkWords("ended-" + view)
	}

	b.view("#/records")
	b.choose("#findfile", "minutes.txt", []byte("agreed"))
	b.awaitRow("minutes.txt", "recorded")
	b.choose("#findfile", "late.txt", []byte("too late"))
	b.awaitText(rowOf("late.txt"), "Not on record.")
	if eval[bool](b, `[...document.querySelectorAll(".record, #record, #makekey, #admission")].some((e) => e.checkVisibility())`) {
		t.Errorf("the page offers to record:\n%s", b.text())
	}
	b.awaitText("#keyinfo", "Your key")
	b.checkWords("ended-checking")
}
