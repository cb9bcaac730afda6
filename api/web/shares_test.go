package web_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestNetworkShowsEachMinersShareAsABar(t *testing.T) {
	const markup = `<img/src=x><b>ben</b>WWWWWWWWWWW`
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 anna")
	n.peers.Store(&[]client.Peer{{
		ID: string(n.minerAddress(5)), State: client.PeerConnected, Since: time.Now(), Agent: "lp2pnode/1.0 " + markup, Events: []client.PeerEvent{},
	}})
	b.open(n.url + "/")
	b.awaitText("#shares", "Nobody has mined a block yet.")
	n.mine(4, "ben", 2)
	n.mine(5, "", 1)
	n.minesForItself = true
	n.mine(0, "", 5)
	b.awaitText("#shares", "the last 8 blocks")
	stranger := eval[string](b, `document.querySelector("#shares li:nth-child(2)").dataset.key`)
	want := []string{"anna this node|62.5", "…" + stranger[len(stranger)-8:] + " “ben”|25.0", markup + "|12.5"}
	for _, width := range []int64{desktopWidth, phoneWidth} {
		b.do(chromedp.EmulateViewport(width, phoneHeight))
		b.view("#/peers") // The drawing of the nodes takes its width when the view opens.
		b.view("#/network")
		b.awaitText("#shares", "the last 8 blocks")
		bars := eval[[]string](b, `[...document.querySelectorAll("#shares li")].map((li) => {
			const part = li.querySelector("rect").getBoundingClientRect().width / li.querySelector("svg").getBoundingClientRect().width;
			return li.firstChild.textContent + "|" + (100 * part).toFixed(1);
		})`)
		if !slices.Equal(bars, want) {
			t.Errorf("%d wide: want the bars %q, got %q", width, want, bars)
		}
		b.await(`[...document.querySelectorAll("#shares, #shares li")].every((e) => e.scrollWidth <= e.clientWidth + 1 && e.getBoundingClientRect().right <= innerWidth)`)
		if wrong := eval[[]string](b, audit); len(wrong) > 0 {
			t.Errorf("%d wide: %s", width, strings.Join(wrong, "; "))
		}
		b.save("shares")
	}
	b.awaitText("#shares li:first-child", "62.5\u202f%")
	if eval[bool](b, `document.querySelector("#shares img, #shares a b") !== null`) {
		t.Error("a name has become markup")
	}
	b.checkPage(n.url)
}

func TestLabShowsTheSharesUnderTheNamesOfItsNodes(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	b.open(startLab(t, 2, time.Second) + "/#/lab")
	b.await(`/^(ann|ben)$/.test(document.querySelector("#shares li a")?.textContent)`)
}
