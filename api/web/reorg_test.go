package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// payer is the seed of a key that has only the coins that it mines.
const payer = 6

// forkScene is a node, and a rival that never connects to it.
type forkScene struct {
	*liveNode
	rival *liveNode
}

func newForkScene(t *testing.T) forkScene {
	p := params()
	p.InitialDifficulty = 1
	p.RetargetWindow = 0
	return forkScene{newNode(t, p, "lp2pnode/1.0 (one)"), newNode(t, p, "lp2pnode/1.0 (rival)")}
}

// reorg gives the node the rival's branch, after making that the longer one.
func (s forkScene) reorg() {
	s.t.Helper()
	lead := s.Ledger().Tip().Tip.Height - s.rival.Ledger().Tip().Tip.Height
	s.rival.mine(5, "", int(lead)+1)
	s.copyFrom(s.rival)
}

// earnAndPay mines coins for the payer, and submits a payment of 20 of them.
func (s forkScene) earnAndPay() *chain.Transaction {
	s.t.Helper()
	_, shop := keyOf(2)
	s.mine(payer, "", 1)
	return s.send(payer, chain.Transaction{To: shop, Amount: 20})
}

// keepKey gives the browser the key of a seed.
func (b *tab) keepKey(seed byte) {
	b.beforeEachPage(fmt.Sprintf(`if (location.protocol === "http:") localStorage.setItem("lp2pnode.key", %q)`, exportedSeed(seed)))
}

// recordText records a text in the view Records.
func (b *tab) recordText(text string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((field) => field && (field.value = %q, document.querySelector("#record").click(), true))(document.querySelector("#data"))`, text))
}

// awaitHistoryLink waits until an element says that a payment is not paid, and links to the history of an account.
func (b *tab) awaitHistoryLink(selector string, account chain.Address) {
	b.t.Helper()
	b.awaitText(selector, "not paid now")
	b.awaitText(fmt.Sprintf(`%s a[href="#/account/%s"]`, selector, account), "history")
}

func TestDroppedPaymentIsNotPaidUntilItReturns(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	tx := s.earnAndPay()
	view := "#/tx/" + tx.ID().String()
	b.open(s.url + "/" + view)
	b.do(chromedp.Click(chromedp.CSS("#follow")))
	s.mine(4, "", 6)
	b.awaitText("#followed", "has 6 confirmations")
	s.reorg()
	b.awaitHistoryLink("#followed", tx.From)
	b.awaitText("#followed", "its sender's balance no longer pays for it")
	b.awaitHistoryLink(".lead", tx.From)
	if text := b.text(); strings.Contains(text, "confirmations") || strings.Contains(text, "before a block") {
		t.Errorf("the page says %q", text)
	}

	// A page that has never seen the payment reads it from the reverted block.
	other := openTab(t, phoneWidth, phoneHeight)
	other.open(s.url + "/" + view)
	other.awaitHistoryLink(".lead", tx.From)
	for _, words := range []string{"It was in", "The reason is that its sender's balance no longer pays for it", "The payment of 20 coins to"} {
		other.awaitText(".lead", words)
	}
	other.awaitText(".checks.valid", "Checked by this page")
	if stored := eval[int](other, `localStorage.length + sessionStorage.length`); stored != 0 {
		t.Errorf("the page has stored %d items", stored)
	}

	s.mine(payer, "", 1)
	if err := s.SubmitTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	b.await(`document.querySelector(".state.pending") && !document.body.innerText.includes("not paid")`)
	s.mine(4, "", 6)
	b.awaitText("#followed", "has 6 confirmations")
	b.checkPage(s.url)
}

func TestAccountShowsAPaymentThatAReorgHasReverted(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	s := newForkScene(t)
	tx := s.earnAndPay()
	s.mine(4, "", 1)
	b.open(s.url + "/#/account/" + string(tx.To))
	b.awaitText("main", "+20")
	s.reorg()
	b.awaitText("#reverted", "dropped from the mempool")
	b.awaitText("main", "The best chain has no entry for this account.")
	b.checkPage(s.url)

	s.mine(payer, "", 1)
	if err := s.SubmitTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	b.awaitText("#reverted", "waiting in the mempool")
	s.mine(4, "", 1)
	b.await(`document.querySelector("#reverted").innerText === "" && document.body.innerText.includes("+20")`)
}

func TestPayFormCountsTheCoinsOfPendingPayments(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	tx := s.earnAndPay()
	b.keepKey(payer)
	b.open(s.url + "/#/pay/" + string(tx.To))
	b.awaitText(".pay", "50 coins")
	b.do(chromedp.Focus(chromedp.CSS("#amount")), chromedp.KeyEvent("31"+kb.Enter))
	b.awaitText(".pay .error", "You have 50 coins, but this payment takes 31, and your pending transactions take 20.")
}

func TestDroppedPaymentThatHadNoBlockLeadsToAHistory(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	tx := s.earnAndPay()
	view := "#/tx/" + tx.ID().String()
	b.keepKey(payer)
	b.open(s.url + "/" + view)
	b.view("#/pool")
	s.reorg()
	b.view(view)
	b.awaitHistoryLink(".lead", tx.From)
	b.awaitText(".lead", "The payment of 20 coins to")

	b.open(s.url + "/?again" + view) // Now neither the page nor the node has its content.
	b.awaitHistoryLink(".lead", tx.From)
	b.awaitText(".lead", "If it was a payment")
	b.checkPage(s.url)
}

func TestReplacedPaymentMayBePaidAndAReplacedRecordIsNoPayment(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	_, shop := keyOf(2)
	payment := s.send(1, chain.Transaction{To: shop, Amount: 20})
	text := s.send(2, chain.Transaction{Data: "a text"})
	s.mine(4, "", 1)
	s.rival.send(1, chain.Transaction{To: shop, Amount: 20, Fee: 1})
	s.rival.send(2, chain.Transaction{Data: "another text"})
	s.reorg()
	b.open(s.url + "/#/tx/" + payment.ID().String())
	b.awaitHistoryLink(".lead", payment.From)
	b.awaitText(".lead", "unless its replacement is the same payment")
	b.view("#/tx/" + text.ID().String())
	b.awaitText("main", "a text")
	if lead := eval[string](b, `document.querySelector(".lead").innerText`); strings.Contains(lead, "paid") {
		t.Errorf("the view of a record says %q", lead)
	}
}

func TestRecordBehindAGapSaysWhatFillsIt(t *testing.T) {
	const advice = "Your next record or payment fills that gap."
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	payment := s.earnAndPay()
	b.keepKey(payer)
	b.open(s.url + "/#/records")
	b.recordText("stranded")
	b.awaitText(".said", "It is waiting for a block.")
	s.mine(4, "", 1)
	b.awaitText(".said", "It is in block 2")
	s.reorg()
	b.awaitText(".said", advice)
	b.awaitText(".said", "forfeits the dropped transaction "+payment.ID().String()[:6])
	b.view("#/pool")
	b.awaitText(".caution", advice)
	b.view(eval[string](b, `document.querySelector('tbody a[href^="#/tx/"]').getAttribute("href")`))
	b.awaitText(".lead", advice)

	b.view("#/records")
	b.recordText("next")
	s.until("the next record", func() bool {
		account, err := s.Ledger().Account(payment.From)
		return err == nil && account.NextNonce == 2
	})
	s.mine(4, "", 2) // The reverted record returns from the backlog after the first of these blocks.
	b.await(`[...document.querySelectorAll(".said")].filter((e) => e.textContent.includes("It is in block")).length === 2`)
	b.checkPage(s.url)
}

func TestStallPromisesNothingForARecordBehindAGap(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	s.earnAndPay()
	b.keepKey(payer)
	b.open(s.withFields("/v1/status", func(int) map[string]any {
		return map[string]any{"problems": []client.Check{{Name: "tip", Code: "no_blocks", Detail: "the tip is old"}}}
	}) + "/#/records")
	b.recordText("stranded")
	b.awaitText(".delay", "It will be completed automatically")
	s.reorg()
	b.await(`((said) => said.checkVisibility() && said.textContent.includes("fills that gap"))(document.querySelector(".said"))`)
}

func TestForksFollowARevertedTransactionThroughLaterBlocksAndReorgs(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	s := newForkScene(t)
	s.send(1, chain.Transaction{Data: "moves"})
	s.mine(4, "", 1)
	b.open(s.url + "/#/forks")
	s.reorg()
	const first = ".reorg:last-child .moved"
	b.awaitText(first, "is now waiting in the mempool")
	s.mine(4, "", 1)
	b.awaitText(first, "is now in block 3")
	b.awaitText(".reorg", "1 on the best chain again")
	s.reorg()
	b.awaitText(first, "is now waiting in the mempool")

	b.do(chromedp.Click(chromedp.CSS(".reorg:last-child:not(:first-child) summary")))
	s.mine(4, "", 1)
	b.awaitText(".reorg:first-child .moved", "is now in block 5")
	b.do(chromedp.Click(chromedp.CSS(".reorg:last-child summary")))
	b.awaitText(first, "is now in block 5")
	b.checkPage(s.url)
}

func TestWhatHappenedLeadsToItsAnswerOnAPhone(t *testing.T) {
	const answerIsInView = `((box) => box && box.top >= document.querySelector("header").getBoundingClientRect().bottom && box.bottom <= innerHeight)(
		document.querySelector(".reorg[open]:focus > p")?.getBoundingClientRect())`
	b := openTab(t, phoneWidth, phoneHeight)
	s := newForkScene(t)
	s.mine(4, "", 16)
	b.open(s.url + "/#/pool")
	b.await(`document.querySelector("#connection").textContent !== "connecting"`)
	s.reorg()
	for range 2 { // The second time, the address stays the same.
		b.changeView(func() { b.do(chromedp.Click(chromedp.CSS("#notice a"))) })
		b.await(answerIsInView)
	}
	b.changeView(func() { b.do(chromedp.Click(chromedp.CSS(`.reorg a[href^="#/forks/"]`))) })
	b.await(`document.querySelector(".treebox").getBoundingClientRect().top > 0`)
	b.checkPage(s.url)
}
