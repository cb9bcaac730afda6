package web_test

import (
	"fmt"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestMineABlockInTheBrowser changes a letter by keyboard, and mines the invalid blocks again. The
// node's own rules check the headers that the browser found.
func TestMineABlockInTheBrowser(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	headers := func() []chain.Header {
		t.Helper()
		var found []chain.Header
		parent := n.Rules().Genesis().Hash
		for _, raw := range eval[[]string](b, `[...document.querySelectorAll(".own pre")].map((e) => e.textContent)`) {
			h, err := n.Rules().DecodeHeader([]byte(raw))
			if err != nil || h.PrevHash != parent || h.Difficulty != 65536 {
				t.Fatalf("%s: not a valid block on %s: %v", raw, parent, err)
			}
			parent = h.Hash
			found = append(found, h)
		}
		return found
	}
	states := func(want string) {
		t.Helper()
		b.await(fmt.Sprintf(`[...document.querySelectorAll(".own .tag")].map((e) => e.textContent).join(" ") === %q`, want))
	}
	b.open(n.url + "/#/chain")
	b.do(chromedp.Click(chromedp.CSS(`a[href="#/mine"]`)))
	b.awaitText("#said", "All blocks are valid")
	before := headers()

	b.do(chromedp.Focus(chromedp.CSS("#note2")), chromedp.KeyEvent(kb.End+"0"))
	states("valid invalid invalid invalid")
	b.awaitText("#said", "Block 2 is invalid, because its hash has changed")
	b.do(chromedp.Focus(chromedp.CSS("#mine3")), chromedp.KeyEvent(kb.Enter))
	states("valid valid valid invalid")
	b.awaitText("#said", "Found after ")
	b.await(`document.activeElement.id === "mine3"`)
	b.do(chromedp.Focus(chromedp.CSS("#mine4")), chromedp.KeyEvent(kb.Enter))
	b.awaitText("#said", "All blocks are valid")
	after := headers()
	if len(after) != 4 || after[0].Hash != before[0].Hash || after[1].Data != before[1].Data+"0" || after[3].Hash == before[3].Hash {
		t.Errorf("mined %+v after %+v", after, before)
	}
	b.checkPage(n.url)
}

// TestFollowATransaction leaves the view of a transaction and loads the page again. The notice comes
// all the same.
func TestFollowATransaction(t *testing.T) {
	b := fullBrowser.openTab(t, phoneWidth, phoneHeight) // The headless shell has no notifications.
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	_, bob := keyOf(2)
	allow := func(setting cdpbrowser.PermissionSetting) {
		call(b, cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{Permission: &cdpbrowser.PermissionDescriptor{Name: "notifications"}, Setting: setting, Origin: n.url})
	}
	tx := n.send(1, chain.Transaction{To: bob, Amount: 250})
	allow(cdpbrowser.PermissionSettingPrompt)
	b.open(n.url + "/#/tx/" + tx.ID().String())
	b.awaitText(".tracker .axis .done", "In the mempool")
	b.await(`document.querySelector("#allow").hidden`)
	b.do(chromedp.Focus(chromedp.CSS("#follow")), chromedp.KeyEvent(kb.Enter))
	b.await(`!document.querySelector("#allow").hidden`)
	allow(cdpbrowser.PermissionSettingGranted)
	// The page hides the button whenever it draws itself with the permission, and the mouse would wait for it in vain.
	eval[bool](b, `document.querySelector("#allow").click(), true`)
	b.await(`document.querySelector("#allow").hidden`)

	n.mine(4, "", 3)
	b.awaitText(".tracker .axis", "3 of 6 confirmations")
	b.open(n.url + "/?again#/peers")
	eval[bool](b, `(() => {
		window.told = [];
		window.Notification = class extends Notification { constructor(title, o) { super(title, o); window.told.push(o.body); } };
		return true;
	})()`)
	n.mine(4, "", 2)
	b.view("#/chain")
	b.awaitText("tbody tr:first-child", "5")
	if early := eval[string](b, `document.querySelector("#followed").textContent`); early != "" {
		t.Errorf("5 confirmations, but the page says %q", early)
	}
	n.mine(4, "", 1)
	const want = "The payment of 250 coins has 6 confirmations."
	b.awaitText("#followed", want)
	b.await(fmt.Sprintf(`window.told.join() === %q`, want))
	b.do(chromedp.Click(chromedp.CSS("#followed button")))
	b.await(`document.querySelector("#followed").textContent === ""`)
	b.checkPage(n.url)
}

// TestPayFromThePage receives coins on the key of the browser, pays some of them, and reads the chart
// of its balance.
func TestPayFromThePage(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	_, bob := keyOf(2)
	b.open(n.url + "/")
	b.awaitText("#coins", "0 coins")
	b.awaitText("#recent", "The chain has no transactions.")
	n.send(1, chain.Transaction{To: chain.Address(n.ID()), Amount: 70})
	n.mine(4, "", 1)
	b.awaitText("#coins", "70 coins")
	b.awaitText("#recent", "70 coins to …"+n.ID()[44:])
	b.do(chromedp.Click(chromedp.CSS("#coins .button")))
	b.awaitText(`header [aria-current]`, "Pay")
	b.awaitText("#nodecoins", "lp2pnode send ADDRESS 10 --node-key")
	b.view("#/account/" + string(chain.SystemAddress))
	b.awaitText("main", string(chain.SystemAddress))
	if eval[bool](b, `document.querySelector('a[href^="#/pay/"]') !== null`) {
		t.Error("the page of the system account offers to pay it")
	}
	b.view("#/account/" + string(bob))
	b.do(chromedp.Click(chromedp.CSS(`a[href^="#/pay/"]`)))
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.awaitText("main", "Your account has no coins yet")
	me := chain.Address(eval[string](b, `document.querySelector(".card code").textContent`))
	b.awaitText("#nodecoins", "lp2pnode send "+string(me)+" 10 --node-key")
	n.send(1, chain.Transaction{To: me, Amount: 1000})
	n.mine(4, "", 1)

	b.awaitText(".pay", "1\u202f000 coins")
	fill := func(units string) {
		b.do(chromedp.Focus(chromedp.CSS("#amount")), chromedp.KeyEvent(units+kb.Enter))
	}
	fill("1001")
	b.awaitText(".pay .error", "You have 1\u202f000 coins, but this payment takes 1\u202f001.")
	eval[bool](b, `(document.querySelector("#amount").value = "", true)`)
	b.paste("#to", "…"+string(bob[44:]))
	fill("250")
	b.awaitText(".pay .error", "A payment needs the receiver’s full address.")
	b.paste("#to", string(chain.SystemAddress))
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitText(".pay .error", "This is the system account")
	b.paste("#to", string(bob))
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitText("#confirm", "Pay 250 coins?")
	b.awaitText("#confirm", string(bob))
	b.awaitText("#confirm", "750 coins")
	if waiting := n.Ledger().Pool().Len(); waiting != 0 {
		t.Fatalf("%d transactions were sent before the person agreed", waiting)
	}
	// The response is lost, and the person presses the button again.
	b.loseNextResponse()
	b.do(chromedp.Click(chromedp.CSS("#pay")))
	b.awaitText("#confirm", "You will not pay twice")
	b.do(chromedp.Click(chromedp.CSS("#pay")))
	b.await(`document.querySelector(".state.pending")`)
	b.awaitText("#follow", "Stop following")
	if waiting := n.Ledger().Pool().Len(); waiting != 1 {
		t.Fatalf("want 1 waiting payment, got %d", waiting)
	}
	b.view("#/account/" + string(me))
	b.awaitText("main", "This is your account")
	n.mine(4, "", 1)
	b.awaitText(".facts", "750")
	b.awaitText("#balance", "Since its first transaction")
	if label := eval[string](b, `document.querySelector("#balance svg").getAttribute("aria-label")`); !strings.HasPrefix(label, "Balance: 750 now, between 0 and 1\u202f000 over ") {
		t.Errorf("the chart says %q", label)
	}
	if account, err := n.Ledger().Account(bob); err != nil || account.Balance != 5250 {
		t.Errorf("the receiver has %+v, %v", account, err)
	}
	b.checkPage(n.url)
}

// loseNextResponse lets the next POST reach the node, but not its response the page.
func (b *tab) loseNextResponse() {
	b.t.Helper()
	eval[bool](b, `(() => {
		const real = window.fetch;
		window.fetch = async (url, o) => {
			const response = await real(url, o);
			if (!o || o.method !== "POST") return response;
			window.fetch = real;
			throw new TypeError("lost");
		};
		return true;
	})()`)
}

func TestLostResponseDoesNotRecordTwice(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	b.open(n.url + "/#/records")
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.paste("#data", "once")
	b.loseNextResponse()
	b.do(chromedp.Click(chromedp.CSS("#record")))
	b.awaitText(".said", "the node does not answer")
	n.mine(4, "", 1)
	b.awaitText(".said", "It is in block 1")
	if waiting := n.Ledger().Pool().Len(); waiting != 0 {
		t.Errorf("the record is in a block, and %d more wait", waiting)
	}
}
