package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/chain"
)

// requireOneSentence waits for a sentence above the view. It requires that only a closed Details follows, and that both
// leave most of a phone's screen to the view.
func (b *tab) requireOneSentence(sentence string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector("#health").innerText.replace(/\s+/g, " ").trim() === %s`, quote(sentence+" Details")))
	if height := eval[float64](b, `document.querySelector("#health").offsetHeight`); height > phoneHeight/6 {
		b.t.Errorf("%q takes %.0f of %d pixels", sentence, height, phoneHeight)
	}
}

// recordFile chooses a file in the view Records, and presses Record.
func (b *tab) recordFile(name string) {
	b.t.Helper()
	b.choose("#findfile", name, []byte("the content of "+name))
	b.awaitRow(name, "new")
	b.press(name, ".record")
}

// greenIndicator is true if the indicator in the header has the colour of a link.
const greenIndicator = `getComputedStyle(document.querySelector("#connection"), "::before").backgroundColor
	=== getComputedStyle(document.querySelector("footer a")).color`

func TestMarginIsSpentAsSoonAsAValidatorLeavesAnIdleLedger(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := startLedger(t)
	b.open(nodes[0].url + "/")
	b.awaitText("#margin", "1 of them may fail")
	nodes[3].stop()
	// This is the first screen on which west is not online.
	got := eval[[]string](b, `new Promise((done) => setInterval(() => {
		const texts = ["#members tbody tr:last-child .light", "#working", "#margin", "#health b"].map((s) => document.querySelector(s).innerText);
		if (texts[0] !== "online") done(texts);
	}, 10))`)
	if got[1] != "3 of 4" || !strings.Contains(got[2], "no more may fail") || strings.Contains(got[3], "Nothing is wrong") {
		t.Errorf("the page says %q", got)
	}
	b.awaitText("#health", "west is offline")
}

func TestClerkGetsOneSentenceWithOneAndWithTwoValidatorsOff(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	nodes := startLedger(t)
	north, south, west := nodes[0], nodes[2], nodes[3]
	north.receipt(north.order(northAdmin, chain.AddWriterOrder(north.Rules().SignWriterRequest("north", seedOf(clerk)))).ID())
	b.openAsClerk(north.url + "/#/records")
	b.await(greenIndicator)

	west.stop()
	b.requireOneSentence("Recording works, although west is offline.")
	b.recordFile("Contract 17.pdf")
	b.awaitRow("Contract 17.pdf", "recorded")
	b.awaitText(rowOf("Contract 17.pdf"), "On record in a block dated ") // Its proof has a later time.
	b.checkWords("one-off-records")
	b.view("#/network")
	b.awaitText("#margin", "They are a quorum")
	if text := b.text(); strings.Contains(text, "stop") || strings.Contains(text, "paused") {
		t.Errorf("recording works, but the page says:\n%s", text)
	}
	b.checkWords("one-off-ledger")

	south.stop()
	b.view("#/records")
	b.recordFile("Minutes.pdf")
	b.requireOneSentence("Recording is paused because south and west are offline, but new records are kept and will be completed.")
	b.await(fmt.Sprintf(`document.querySelector(%s).innerText.trim() === %s`, quote(rowOf("Minutes.pdf")+" .body"),
		quote("Waiting, because south and west are offline. It will be completed automatically, so you need not record it again.")))
	if word := eval[string](b, `document.querySelector("#connection").innerText`); word != "paused" || eval[bool](b, greenIndicator) {
		t.Errorf("beside the outage, the header says %q, or is green", word)
	}
	b.checkWords("two-off-records")
	b.view("#/network")
	b.awaitText("#working", "2 of 4")
	b.checkWords("two-off-ledger")
	b.openDetails()
	b.awaitText("#health .cutoff", "too few validators")
	b.checkWords("two-off-details")
	b.checkPage(north.url)

	north.down.Store(true)
	north.api.disconnect()
	b.awaitText("#health", "This node does not answer")
}

func TestViewsOfALedgerShowItsGenesisHashAndNoTabForForks(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	b.open(n.url + "/")
	for _, view := range []string{"network", "records", "organisations", "chain", "peers"} {
		b.view("#/" + view)
		b.await(fmt.Sprintf(`document.body.innerText.split(%q).length === 2`, n.Rules().Genesis().Hash))
	}
	if tabs := eval[string](b, `[...document.querySelectorAll("header nav a")].map((a) => a.innerText).join()`); tabs != "Ledger,Records,Organisations,Chain,Peers" {
		t.Errorf("the tabs are %s", tabs)
	}
	b.view("#/chain")
	b.changeView(func() { b.do(chromedp.Click(chromedp.CSS(`main a[href="#/forks"]`))) })
	b.awaitText(".branches", "is the best chain")
	if text := eval[string](b, `document.querySelector("main").innerText`); strings.Contains(text, "work") {
		t.Errorf("the forks of a ledger speak of work:\n%s", text)
	}
	b.checkPage(n.url)
}
