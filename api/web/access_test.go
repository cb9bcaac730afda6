package web_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/chain"
)

// audit returns the accessibility errors of the page, by the criteria of WCAG 2.2.
const audit = `(() => {
	const wrong = [];
	const shown = (e) => e.checkVisibility({ checkOpacity: true, checkVisibilityCSS: true }) && e.getClientRects().length > 0;
	const name = (e) => (e.getAttribute("aria-label") || (e.labels && [...e.labels].map((l) => l.innerText || l.textContent).join(" ")) || e.innerText || e.textContent || e.title || "").trim();
	const where = (e) => e.tagName.toLowerCase() + (e.id ? "#" + e.id : "") + "." + (e.getAttribute("class") || "") + " “" + (e.textContent || "").trim().slice(0, 30) + "”";
	// 1.3.1, 4.1.2: every control has a name, and a placeholder is not one.
	for (const e of document.querySelectorAll("a[href], button, input, textarea, summary, [role=img], [role=region]")) {
		if (name(e) === "") wrong.push("no name: " + where(e));
	}
	// 4.1.1: an id is unique.
	const ids = [...document.querySelectorAll("[id]")].map((e) => e.id);
	for (const id of ids) if (ids.indexOf(id) !== ids.lastIndexOf(id)) wrong.push("id twice: " + id);
	// 2.4.2, 2.4.6, 3.1.1: title, one h1, no skipped level of headings, language.
	if (document.title.trim() === "" || document.documentElement.lang !== "en") wrong.push("no title or language");
	const levels = [...document.querySelectorAll("h1, h2, h3, h4, h5, h6")].map((e) => Number(e.tagName[1]));
	if (levels.filter((l) => l === 1).length !== 1) wrong.push("headings of level 1: " + levels);
	levels.reduce((before, l) => { if (l > before + 1) wrong.push("headings jump: " + levels); return l; }, 0);
	// 1.3.1: tables have captions and header cells.
	for (const t of document.querySelectorAll("table")) if (!t.caption || !t.querySelector("th[scope=col]")) wrong.push("table without caption or heads: " + where(t));
	// 1.4.10: nothing is wider than the window.
	if (document.documentElement.scrollWidth > innerWidth + 1) wrong.push("the page is " + document.documentElement.scrollWidth + " wide in a window of " + innerWidth);
	// 1.4.4: no text sticks out of its link or button.
	for (const e of document.querySelectorAll("a, button")) {
		if (shown(e) && e.scrollWidth > e.clientWidth + 1 && getComputedStyle(e).display !== "inline") wrong.push("text sticks out of " + where(e));
	}
	// 2.5.8: a target has at least 24 pixels, or is in a line of text.
	for (const e of document.querySelectorAll("button, a.button, summary, header nav a, input[type=file]")) {
		if (shown(e) && (e.getBoundingClientRect().height < 24 || e.getBoundingClientRect().width < 24)) wrong.push("too small to press: " + where(e));
	}
	// 1.4.3: contrast of all text.
	const canvas = Object.assign(document.createElement("canvas"), { width: 1, height: 1 }).getContext("2d", { willReadFrequently: true });
	const rgba = (color) => { canvas.clearRect(0, 0, 1, 1); canvas.fillStyle = color; canvas.fillRect(0, 0, 1, 1); const d = canvas.getImageData(0, 0, 1, 1).data; return [d[0], d[1], d[2], d[3] / 255]; };
	const over = (top, under) => [0, 1, 2].map((i) => top[i] * top[3] + under[i] * (1 - top[3])).concat(1);
	const ground = (e) => { let layers = []; for (let p = e; p; p = p.parentElement) { const c = rgba(getComputedStyle(p).backgroundColor); if (c[3] > 0) layers.push(c); if (c[3] === 1) break; } return layers.reverse().reduce((under, top) => over(top, under), [255, 255, 255, 1]); };
	const light = (c) => { const [r, g, b] = c.slice(0, 3).map((v) => { v /= 255; return v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4; }); return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
	let texts = 0;
	for (const e of document.querySelectorAll("body *")) {
		if (![...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim() !== "") || !shown(e) || e.closest(".hidden, .skip, noscript, .off, [aria-hidden=true]")) continue;
		texts++;
		const style = getComputedStyle(e);
		const back = ground(e);
		const fore = over(rgba(e instanceof SVGElement ? style.fill : style.color), back);
		const [a, b] = [light(fore), light(back)].sort((x, y) => y - x);
		const ratio = (a + 0.05) / (b + 0.05);
		const size = parseFloat(style.fontSize);
		const want = size >= 24 || size >= 18.66 && Number(style.fontWeight) >= 700 ? 3 : 4.5;
		if (ratio < want) wrong.push("contrast " + ratio.toFixed(2) + ": " + where(e));
	}
	if (texts < 10) wrong.push("only " + texts + " texts were checked");
	return wrong;
})()`

// TestEveryViewIsAccessible checks light and dark colours on small and large screens.
func TestEveryViewIsAccessible(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	p := params()
	p.ChainID = strings.Repeat("long-id-", 4)
	nodes := cluster(t, p, "lp2pnode/1.0 (one)", "lp2pnode/1.0 (two)")
	n := nodes[0]
	tx := n.send(1, chain.Transaction{Data: "a record"})
	fork := n.Ledger().Tip()
	n.mine(4, "", 3)
	n.branch(fork, 4)
	n.mine(4, "a note", 2)
	n.send(1, chain.Transaction{Data: "waits"})
	schemes := []string{"light", "dark"}
	for i, size := range [][2]int64{{desktopWidth, desktopHeight}, {phoneWidth, phoneHeight}} {
		for _, scheme := range schemes {
			if !isTurnOf(scheme, schemes, i) {
				continue
			}
			b.do(chromedp.EmulateViewport(size[0], size[1]))
			b.prefer("color-scheme", scheme)
			b.open(n.url + "/")
			for _, hash := range []string{
				"#/network", "#/chain", "#/block/5", "#/tx/" + tx.ID().String(), "#/account/" + string(tx.From),
				"#/pool", "#/forks", "#/peers", "#/records", "#/receipt/" + tx.ID().String(), "#/mine", "#/pay", "#/search/" + tx.ID().Short(),
			} {
				b.view(hash)
				for _, wrong := range eval[[]string](b, audit) {
					t.Errorf("%s, %d wide, %s: %s", hash, size[0], scheme, wrong)
				}
			}
			b.checkAPIPage(n)
		}
	}
	b.checkPage(n.url)
}

// checkAPIPage follows a link to one route of the page /docs.
func (b *tab) checkAPIPage(n *liveNode) {
	b.t.Helper()
	b.do(chromedp.Navigate(n.url + "/docs#receipt"))
	b.awaitText("#first", "curl '"+n.url+"/v1/status'")
	b.awaitText("#check-the-node summary", "Status of the node")
	b.awaitText("#receipt[open]", "final (query)")
	if strings.Contains(eval[string](b, `document.body.innerText`), "Lp2p-Cut-Off") {
		b.t.Error("the paragraph on headers is not folded away")
	}
	for _, wrong := range eval[[]string](b, audit) {
		b.t.Errorf("/docs: %s", wrong)
	}
}

// branch adds blocks on a state, as if they came from another node.
func (n *liveNode) branch(on chain.State, count int) (last *chain.Block) {
	n.t.Helper()
	_, miner := keyOf(9)
	for range count {
		b := n.seal(on.NextHeader(miner, "other", on.Tip.Timestamp+10_000), nil)
		if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync, Peer: string(miner)}, b); err != nil {
			n.t.Fatal(err)
		}
		on, last = on.Extend(&b.Header), b
	}
	return last
}

func TestNewViewTakesTheFocusUnlessASearchIsBeingTyped(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	b.open(newNode(t, params(), "lp2pnode/1.0 (one)").url + "/#/chain")
	for _, c := range []struct{ typed, view, want string }{{"12", "#/peers", "INPUT"}, {"", "#/forks", "H1"}} {
		b.paste("#search", c.typed)
		b.view(c.view)
		if got := eval[string](b, `document.activeElement.tagName`); got != c.want {
			t.Errorf("with %q in the search field, the focus is on %s, want %s", c.typed, got, c.want)
		}
	}
}

// TestFocusFollowsTheOrderOfThePage also checks that the focus is always visible.
func TestFocusFollowsTheOrderOfThePage(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	n.mine(4, "", 3)
	b.open(n.url + "/#/chain")
	b.do(chromedp.KeyEvent(kb.Tab))
	if first := eval[string](b, `document.activeElement.className`); first != "skip" {
		t.Errorf("the first stop is %q, want the link to the content", first)
	}
	eval[bool](b, `(window.stops = [document.activeElement], true)`)
	for range 12 {
		b.do(chromedp.KeyEvent(kb.Tab))
		got := eval[string](b, `(() => {
			const [before, e] = [window.stops.at(-1), document.activeElement];
			window.stops.push(e);
			const style = getComputedStyle(e);
			if (e === document.body) return "the focus is lost";
			if (!(before.compareDocumentPosition(e) & Node.DOCUMENT_POSITION_FOLLOWING)) return "goes back to " + e.outerHTML.slice(0, 80);
			if (style.outlineStyle === "none" || parseFloat(style.outlineWidth) < 2) return "cannot be seen on " + e.outerHTML.slice(0, 80);
			return "";
		})()`)
		if got != "" {
			t.Errorf("focus: %s", got)
		}
	}
	text := eval[string](b, `window.stops.map((e) => e.innerText || e.id).join(" | ")`)
	for _, want := range []string{"Network | Chain | Forks | Peers | Records | Pay | search"} {
		if !strings.Contains(text, want) {
			t.Errorf("stops are %s, want %s", text, want)
		}
	}
}

// TestScreenReadersAreNotDisturbed checks that nothing is announced while nothing happens.
func TestScreenReadersAreNotDisturbed(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	n.mine(4, "", 3)
	b.open(n.url + "/")
	b.awaitText(".agreement", "This node is alone.")
	eval[bool](b, `(() => {
		window.announced = [];
		const note = (changes) => changes.forEach((c) => {
			const e = c.target instanceof Element ? c.target : c.target.parentElement;
			if (e && e.closest("[role=status], [role=alert], [aria-live]")) window.announced.push(e.textContent);
		});
		new MutationObserver(note).observe(document.body, { childList: true, characterData: true, subtree: true });
		return true;
	})()`)
	polls := func() int { return strings.Count(strings.Join(b.requests(), " "), "/v1/status") }
	before := polls()
	n.until("two more statuses", func() bool { return polls() >= before+3 }) // the page has drawn the first two
	if said := eval[[]string](b, `window.announced`); len(said) != 0 {
		t.Errorf("a screen reader says %q", said)
	}
}

func TestReducedMotionStopsAnimations(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	n.mine(4, "", 3)
	const moving = `[...document.querySelectorAll("*")].filter((e) => { const s = getComputedStyle(e); return s.animationName !== "none" || s.transitionDuration.split(",").some((d) => parseFloat(d) > 0); }).length`
	for _, want := range []struct {
		motion string
		moves  bool
	}{{"no-preference", true}, {"reduce", false}} {
		b.prefer("reduced-motion", want.motion)
		b.open(n.url + "/")
		if got := eval[int](b, moving); (got > 0) != want.moves {
			t.Errorf("%s: %s", want.motion, fmt.Sprintf("%d elements move", got))
		}
	}
}
