package web_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/lab"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// crowd gives a node a number of peers. Every eighth follows another branch than the node.
func (n *liveNode) crowd(count int) {
	n.t.Helper()
	names := []string{"ann", "ben", "chloe", "dmitri", "emre", "fatima", "george", "hana", "ines", "jakub"}
	tip := n.Ledger().Tip()
	fork, err := n.Ledger().Store().HashAt(tip.Tip.Height - 3)
	if err != nil {
		n.t.Fatal(err)
	}
	state, err := n.Ledger().StateAt(fork)
	if err != nil {
		n.t.Fatal(err)
	}
	side := n.branch(state, 2)
	peers := make([]client.Peer, count)
	for i := range peers {
		_, id := keyOf(byte(100 + i))
		p := client.Peer{ID: string(id), State: client.PeerConnected, Since: time.Now(), Agent: "lp2pnode/1.0 " + names[i%len(names)], Tip: tip.Tip.Hash, Height: tip.Tip.Height, Events: []client.PeerEvent{}}
		if i >= len(names) {
			p.Agent += fmt.Sprintf("-%d", i/len(names)+1)
		}
		if i%8 == 1 {
			p.Tip, p.Height = side.Hash, side.Height
		}
		peers[i] = p
	}
	n.peers.Store(&peers)
}

// TestNetworkShowsWhoFollowsWhichBlock has a small network and one of a hundred nodes. It saves pictures
// in the directory LP2P_SCREENS, if there is one.
func TestNetworkShowsWhoFollowsWhichBlock(t *testing.T) {
	tier.Need(t, tier.Long) // a hundred nodes take more than a minute
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 lab")
	n.mine(4, "", 12)
	for range 3 {
		n.send(1, chain.Transaction{Data: "waits"})
	}
	b.open(n.url + "/")
	b.awaitText(".agreement", "This node is alone.")
	b.await(`document.querySelector(".blocks .tip b").innerText === "12" && document.querySelectorAll(".waiting i").length === 3`)
	for _, count := range []int{5, 99} {
		n.crowd(count)
		side := (count + 6) / 8
		b.awaitText(".agreement", fmt.Sprintf("The network is split: %d nodes follow one branch, %d another.", count+1-side, side))
		b.await(fmt.Sprintf(`document.querySelectorAll(".group li").length === %d && document.querySelectorAll(".wires .follows").length === 2`, count+1))
		if wide := eval[int](b, `[...document.querySelectorAll(".group li")].filter((e) => e.scrollWidth > e.clientWidth + 1).length`); wide != 0 {
			t.Errorf("%d nodes: %d names are cut off", count+1, wide)
		}
		for _, size := range [][2]int64{{phoneWidth, phoneHeight}, {1440, 900}, {1920, 1080}} {
			for _, scheme := range []string{"light", "dark"} {
				if os.Getenv("LP2P_SCREENS") == "" && (count == 5 || size[0] == 1440 || scheme == "dark") {
					continue // TestEveryViewIsAccessible checks the colours
				}
				b.do(chromedp.EmulateViewport(size[0], size[1]))
				b.prefer("color-scheme", scheme)
				hash := "#/network"
				if size[0] == 1920 {
					hash = "#/wall"
				}
				b.view(hash)
				b.await(`document.querySelectorAll(".wires .follows").length === 2`)
				for _, wrong := range eval[[]string](b, audit) {
					t.Errorf("%d nodes, %d wide, %s: %s", count+1, size[0], scheme, wrong)
				}
				b.save(fmt.Sprintf("network-%d-%d-%s", count+1, size[0], scheme))
			}
		}
	}
	b.checkPage(n.url)
}

func TestWallShowsHowToJoin(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := cluster(t, params(), "lp2pnode/1.0 one")[0]
	b.open(n.url + "/#/wall")
	b.awaitText(".join:has(.qr)", "--bootstrap 127.0.0.1:")
	b.awaitText(".join", "--api 0.0.0.0:9471")
	b.await(`document.querySelector(".qr").naturalWidth > 0`)
	if text, command := eval[string](b, `new URL(document.querySelector(".qr").src).searchParams.get("text")`),
		eval[string](b, `document.querySelector(".join code").textContent`); text != command {
		t.Errorf("want a code of %q, got one of %q", command, text)
	}
	b.save("wall")
	b.checkPage(n.url)
}

// TestPageSaysWhetherAnythingIsWrong has a disk that fills up and has room again.
func TestPageSaysWhetherAnythingIsWrong(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	disk := vfs.NewMem()
	if err := disk.MkdirAll("/lp2pnode", 0o700); err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.Params, cfg.Agent, cfg.FS = params(), "lp2pnode/1.0 one", disk
	cfg.Mine, cfg.MaxHashrate = true, 1 // Only a miner can be alone on purpose.
	free := func(bytes uint64) { disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: bytes, TotalBytes: 1 << 40}) }
	free(1 << 39)
	n := openNode(t, cfg)
	b.open(n.url + "/")
	b.awaitText("#health", "✓ Nothing is wrong. 0 peers, 550\u202fGB of disk free, lp2pnode 1.0.")
	b.view("#/peers")
	b.await(`getComputedStyle(document.querySelector("#health")).display === "none"`)
	free(1 << 20)
	b.awaitText("#health b", "This node’s disk is almost full")
	b.openDetails()
	b.awaitText("#health li", "Disk: 1 MiB free")
	b.awaitText("#health .fix", "Free disk space")
	for _, wrong := range eval[[]string](b, audit) {
		t.Error(wrong)
	}
	free(1 << 39)
	b.view("#/network")
	b.awaitText("#health", "✓ Nothing is wrong.")
	b.checkPage(n.url)
}

func TestPageSaysWhyItsNodeIsCutOff(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	cfg := nodetest.Config()
	cfg.Params, cfg.Bootstrap = params(), []string{"127.0.0.1:1"}
	n := openNode(t, cfg)
	n.run()
	b.open(n.url + "/#/peers")
	b.awaitText("#health b", "This node is cut off from its network")
	b.openDetails()
	b.awaitText("#health .cutoff", "because it has no peers")
	b.awaitText("main td summary", "connection refused")
	eval[bool](b, `document.querySelector("main td details").open = true`)
	b.awaitText("main", "/ip4/127.0.0.1/tcp/1: connection refused")
	for _, wrong := range eval[[]string](b, audit) {
		t.Error(wrong)
	}
	b.checkPage(n.url)
}

// TestOnlyPeersThatLagAreShownToLag mines blocks while the page shows the peers.
func TestOnlyPeersThatLagAreShownToLag(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	nodes := cluster(t, params(), "lp2pnode/1.0 one", "lp2pnode/1.0 two")
	b.open(nodes[0].url + "/#/peers")
	// A peer that keeps up has the height that the node had at the previous request. The real peer
	// does not keep up on a busy machine, so the test replaces its height.
	eval[bool](b, `(() => {
		const real = window.realFetch = window.fetch;
		let status = { height: 0 };
		window.fetch = async (url, o) => {
			if (url !== "./v1/peers") return real(url, o);
			const previous = status;
			status = real("/v1/status").then((r) => r.json());
			const [{ height }, peers] = await Promise.all([previous, real(url, o).then((r) => r.json())]);
			return Response.json(peers.map((p) => ({ ...p, height })));
		};
		window.lags = [];
		new MutationObserver(() => window.lags.push(...document.querySelector("main").innerText.match(/−\d+/g) || [])).observe(document.querySelector("main"), { childList: true, characterData: true, subtree: true });
		return true;
	})()`)
	nodes[0].mine(4, "", 3)
	b.awaitText(`td[data-label="Height"]`, "3")
	if lags := eval[[]string](b, `window.lags`); len(lags) != 0 {
		t.Errorf("the peer is shown to lag by %v", lags)
	}
	eval[bool](b, `(window.fetch = window.realFetch, true)`)
	nodes[0].crowd(2)
	nodes[0].mine(4, "", 2)
	b.awaitText(`td[data-label="Height"]`, "3 −2")
	b.checkPage(nodes[0].url)
}

// startLab runs a lab until the test ends, and returns the address of its page.
func startLab(t *testing.T, nodes int, interval time.Duration) (url string) {
	t.Helper()
	l, err := lab.New(lab.Config{Nodes: nodes, Interval: interval, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := l.Open(); err != nil {
		t.Fatal(err)
	}
	s := api.New(l.First(), api.Config{Extend: func(mux *http.ServeMux) { l.Register(t.Context(), mux) }})
	return newServer(t, s).URL
}

func TestEveryAddressOfALabLeadsToItsButtons(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	url := startLab(t, 2, time.Second)
	b.open(url + "/#/chain")
	if !eval[bool](b, `document.querySelector('header a[href="#/lab"]') !== null`) {
		t.Fatal("no tab leads to the lab")
	}
	b.open(url + "/")
	b.awaitText("#do-forge", "Send a forged block")
}

// TestLabSplitsAndJoinsByButtons uses the page of a lab as a class would.
func TestLabSplitsAndJoinsByButtons(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	url := startLab(t, 4, time.Second)
	b.open(url + "/#/lab")
	b.awaitText(".agreement", "4 nodes follow the same chain.")
	eval[bool](b, `(new MutationObserver(() => { window.flew ||= document.querySelector(".flying") !== null; }).observe(document.querySelector(".stage"), { childList: true }), true)`)
	b.await(`window.flew`)
	if !eval[bool](b, `getComputedStyle(document.querySelector(".group li")).zIndex > 0`) {
		t.Error("a flying block covers the names")
	}
	b.await(`/^(ann|ben|chloe|dmitri)$/.test(document.querySelector(".blocks .tip .miner").innerText)`)
	const top = `document.querySelector(".controls").getBoundingClientRect().top + scrollY`
	buttonsAt := eval[float64](b, top)
	// Whether the lab's first node has a warning or a reorg depends on luck, so the test fills a banner itself.
	eval[string](b, `document.querySelector("#notice").textContent = "1 block reverted"`)
	b.prefer("reduced-motion", "reduce") // the audit must not see a block on its way
	press := func(action, outcome string) {
		t.Helper()
		b.await(`!document.querySelector('.controls [aria-disabled="true"]')`)
		b.do(chromedp.Focus(chromedp.CSS("#do-"+action)), chromedp.KeyEvent(kb.Enter))
		b.awaitText("#watch.outcome", outcome)
		b.awaitText(".events li:first-child", outcome)
		if at := eval[float64](b, top); at != buttonsAt {
			t.Errorf("after %s, the buttons have moved from %.0f to %.0f", action, buttonsAt, at)
		}
	}
	press("forge", "It reached ann, ben, chloe and dmitri, where the topic’s validator dropped it")
	b.awaitText("main", "dmitri (dropped the forgery)")
	press("split", "ann and ben can no longer reach chloe and dmitri.")
	b.awaitText(".agreement", "The network is split: 2 nodes follow one branch, 2 another.")
	for _, wrong := range eval[[]string](b, audit) {
		t.Error(wrong)
	}
	press("join", "One chain again after ")
	b.awaitText(".agreement", "4 nodes follow the same chain.")
	b.do(chromedp.SendKeys(chromedp.CSS("#node"), "dmitri"))
	press("stop", "dmitri has stopped.")
	b.awaitText(".group.off", "dmitri")
	b.checkPage(url)
}

// save saves a picture in the directory LP2P_SCREENS, if there is one.
func (b *tab) save(name string) {
	b.t.Helper()
	dir := os.Getenv("LP2P_SCREENS")
	if dir == "" {
		return
	}
	b.do(chromedp.Sleep(700 * time.Millisecond)) // until animations have ended
	png, err := run(b, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), png, 0o600)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
