package web_test

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
)

const storedKey = `localStorage.getItem("lp2pnode.key")`

// answerQuestions gives an answer to each later question of the page, and counts those in window.asked.
func (b *tab) answerQuestions(answer bool) {
	b.t.Helper()
	eval[bool](b, fmt.Sprintf(`(window.asked = 0, window.confirm = () => (window.asked++, %t), true)`, answer))
}

// clickAnyway presses a control even if it is folded away, or in a tab in the background.
func (b *tab) clickAnyway(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((e) => (e?.click(), e))(document.querySelector(%s))`, quote(selector)))
}

func (b *tab) importKey(seed byte) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((e) => e && (e.value = %q, e.form.requestSubmit(), true))(document.querySelector("#importkey"))`, exportedSeed(seed)))
}

func (b *tab) deleteKey() {
	b.t.Helper()
	b.answerQuestions(true)
	b.clickAnyway("#keyinfo button:last-child")
}

func TestRecordsHasTheKeyThatPayHasMade(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	b.open(n.url + "/#/records")
	b.awaitText("#writer", "You need a key")
	b.view("#/pay")
	b.clickAnyway("#makekey")
	b.awaitText("main", "Your account has no coins yet")
	b.view("#/records")
	b.await(`document.querySelector("#keyinfo") && document.querySelector("#keyoffer") && !document.querySelector("#makekey")`)
	b.view("#/pay")
	b.clickAnyway("#skipkey")
	b.view("#/records")
	b.await(`!document.querySelector("#keyoffer")`)
	b.paste("#data", "a text")
	b.do(chromedp.Click(chromedp.CSS("#record")))
	n.until("the record", func() bool { return n.Ledger().Pool().Len() == 1 })
	b.checkPage(n.url)
}

func TestViewsFollowTheKeyOfAnotherTab(t *testing.T) {
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	_, alice := keyOf(1)
	open := func(view string) *tab {
		b := openTab(t, desktopWidth, desktopHeight)
		b.open(n.url + "/#/" + view)
		return b
	}
	records, pay, account := open("records"), open("pay"), open("account/"+string(alice))
	records.importKey(1)
	pay.awaitText("main", "New payment")
	account.awaitText("main", "This is your account.")
	records.deleteKey()
	pay.await(`document.querySelector("#makekey") && !document.querySelector("#continue")`)
	account.awaitText("main", "Pay this account")
	pay.importKey(1)
	records.await(`document.querySelector("#keyinfo") && !document.querySelector("#makekey")`)
}

// The form has not yet heard of a key that another tab has just stored.
func TestOutdatedFormReplacesAKeyOnlyAfterAsking(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	for _, view := range []string{"records", "pay"} {
		for i, row := range []struct {
			imported  byte // 0 creates a key
			agrees    bool
			questions int
			want      byte
		}{
			{imported: 0, want: 1},
			{imported: 1, want: 1},
			{imported: 2, questions: 1, want: 1},
			{imported: 2, agrees: true, questions: 1, want: 2},
		} {
			b.open(fmt.Sprintf("%s/?%s%d#/%[2]s", n.url, view, i))
			b.await(`document.querySelector("#makekey")`)
			b.answerQuestions(row.agrees)
			eval[bool](b, fmt.Sprintf(`(localStorage.setItem("lp2pnode.key", %q), true)`, exportedSeed(1)))
			if row.imported == 0 {
				b.clickAnyway("#makekey")
			} else {
				b.importKey(row.imported)
			}
			b.await(`!document.querySelector("#makekey")`)
			if eval[string](b, storedKey) != exportedSeed(row.want) || eval[int](b, `window.asked`) != row.questions {
				t.Errorf("%s: want %+v", view, row)
			}
			eval[bool](b, `(localStorage.clear(), true)`)
		}
	}
}
