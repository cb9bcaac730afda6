package web_test

import (
	"testing"

	"github.com/chromedp/chromedp"
)

func TestNewKeyIsKeptAndItsExportIsOffered(t *testing.T) {
	for view, button := range map[string]string{"records": "#savekey", "pay/": "#skipkey"} {
		t.Run(view, func(t *testing.T) {
			b := openTab(t, desktopWidth, desktopHeight)
			n := newNode(t, params(), "lp2pnode/1.0 (one)")
			b.open(n.url + "/#/" + view)
			eval[bool](b, `(window.asked = 0, navigator.storage.persist = async () => { window.asked++; throw new Error("refused"); }, true)`)
			b.do(chromedp.Click(chromedp.CSS("#makekey")))
			b.awaitText("#keyoffer", "Safari after seven days")
			b.await(`window.asked === 1`)
			b.checkPage(n.url)

			b.open(n.url + "/?again#/" + view) // the offer outlasts a visit
			b.awaitText("#keyoffer", "Keep a copy")
			eval[bool](b, `(window.saved = "", URL.createObjectURL = (blob) => (blob.text().then((text) => { window.saved = text; }), "#"),
				HTMLAnchorElement.prototype.click = () => {}, true)`)
			b.do(chromedp.Click(chromedp.CSS(button)))
			b.await(`document.querySelector("#keyoffer") === null && localStorage.getItem("lp2pnode.key.unsaved") === null`)
			if button == "#savekey" {
				b.await(`window.saved === localStorage.getItem("lp2pnode.key") + "\n"`)
			}
		})
	}
}
