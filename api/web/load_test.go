//go:build unix

package web_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/performance"
	cdpruntime "github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestLongPageKeepsUpWithTenBlocksASecond opens a chain of 100,000 blocks. The heap of the
// page stays under 200 MB. The test logs how much processor time a viewer costs the node.
func TestLongPageKeepsUpWithTenBlocksASecond(t *testing.T) {
	tier.Need(t, tier.Release)
	p := params()
	p.InitialDifficulty, p.RetargetWindow, p.BlockIntervalMS = 1, 0, 100
	n := newNode(t, p, "lp2pnode/1.0 (load)")
	n.fill(100_000, func(int) uint64 { return 60 })
	b := openTab(t, desktopWidth, desktopHeight)
	minutes := func() (cpu time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		var before, after syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
		for ctx.Err() == nil {
			n.mine(4, "", 1)
			<-tick.C
		}
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
		return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
	}
	alone := minutes()
	b.open(n.url + "/#/chain")
	for _, hash := range []string{"#/network", "#/chain/50000", "#/chain", "#/forks"} {
		b.view(hash)
		watched := minutes()
		tip := n.Ledger().Tip().Tip.Height
		heap := call(b, cdpruntime.GetHeapUsage, cdp.Empty{})
		t.Logf("%s: node %s of processor in 20 s alone, %s watched; heap %.1f MB of %.1f", hash, alone, watched, float64(heap.UsedSize)/1e6, float64(heap.TotalSize)/1e6)
		if heap.TotalSize > 200e6 {
			t.Errorf("%s: the heap has %.0f bytes", hash, float64(heap.TotalSize))
		}
		if hash == "#/chain" {
			b.awaitText("tbody tr:first-child", group(tip))
		}
	}
	at := time.Now()
	b.view("#/chain/100")
	t.Logf("a page 100,000 blocks back: %s", time.Since(at))
	b.checkPage(n.url)
}

// goTo goes to a view. It returns how many milliseconds later the page has drawn it and waits for its user.
const goTo = `(async (hash) => {
	const old = document.querySelector(".view");
	const began = performance.now();
	location.hash = hash;
	while (document.querySelector(".view") === old) await new Promise((done) => setTimeout(done, 1));
	while (document.querySelector(".nodemap") && document.querySelectorAll(".group li").length < 100) await new Promise((done) => setTimeout(done, 1));
	await new Promise((done) => requestAnimationFrame(() => requestIdleCallback(done)));
	return performance.now() - began;
})`

// openCrowdedPage returns a node with 99 peers and a block of 5,000 transactions, and the views that show them.
func openCrowdedPage(t testing.TB) (b *tab, n *liveNode, views []string) {
	b = openTab(t, desktopWidth, desktopHeight)
	p := params()
	p.MaxBlockBytes = 4_000_000
	n = newNode(t, p, "lp2pnode/1.0 lab")
	n.fill(600, func(int) uint64 { return 10_000 })
	var tx *chain.Transaction
	for i := range 5000 {
		tx = n.send(byte(1+i%2), chain.Transaction{Data: record("report.pdf", fmt.Sprintf("%064x", i), i)})
	}
	full := n.mine(4, "", 1)
	if len(full.Transactions) != 5000 {
		t.Fatalf("the block has %d transactions", len(full.Transactions))
	}
	n.mine(4, "", 4)
	for range 500 {
		n.send(1, chain.Transaction{Data: "waits"})
	}
	n.crowd(99)
	call(b, performance.Enable, performance.EnableParams{TimeDomain: performance.EnableTimeDomainThreadTicks})
	views = []string{
		"#/network", "#/chain", "#/block/" + full.Hash.String(), "#/tx/" + tx.ID().String(), "#/account/" + string(tx.From), "#/pool",
		"#/forks", "#/peers", "#/records", "#/receipt/" + tx.ID().String(), "#/wall",
	}
	return b, n, views
}

// measureViews opens a new page, and returns after how many milliseconds each view was interactive.
func (b *tab) measureViews(url string, views []string) map[string]float64 {
	b.do(chromedp.Navigate("about:blank"))
	b.open(url + "/#/records")
	worst := map[string]float64{}
	for _, hash := range slices.Repeat(views, 2) { // the second time, the browser has compiled the page
		worst[hash] = max(worst[hash], b.measureView(hash))
	}
	return worst
}

func TestViewsNeedLittleMemoryWithAHundredNodes(t *testing.T) {
	tier.Need(t, tier.Long) // it takes half a minute
	b, n, views := openCrowdedPage(t)
	b.measureViews(n.url, views) // it checks the heap of each
	b.checkPage(n.url)
}

// BenchmarkDelayOfViews reports the slowest view. Other programs can only add time, so the best try of each view counts.
func BenchmarkDelayOfViews(b *testing.B) {
	page, n, views := openCrowdedPage(b)
	best := map[string]float64{}
	for b.Loop() {
		for hash, took := range page.measureViews(n.url, views) {
			best[hash] = min(took, cmp.Or(best[hash], took))
		}
	}
	b.ReportMetric(slices.Max(slices.Collect(maps.Values(best))), "ms")
}

// measureView goes to a view, checks its heap, and returns after how many milliseconds it was interactive.
func (b *tab) measureView(hash string) float64 {
	b.t.Helper()
	busy := func() float64 {
		for _, m := range call(b, performance.GetMetrics, cdp.Empty{}).Metrics {
			if m.Name == "TaskDuration" {
				return m.Value * 1000
			}
		}
		b.t.Fatal("the browser does not report TaskDuration")
		return 0
	}
	before := busy()
	waited := eval[float64](b, goTo+"("+quote(hash)+")")
	took := busy() - before
	b.await(`document.querySelector(".checks > summary")?.innerText !== "Checking…"`) // in the background
	call(b, heapprofiler.CollectGarbage, cdp.Empty{})
	heap := call(b, cdpruntime.GetHeapUsage, cdp.Empty{}).UsedSize / 1e6
	b.t.Logf("%-10.10s interactive after %4.0f ms, %4.0f ms of processor, heap %4.1f MB", hash, waited, took, heap)
	if heap > 50 {
		b.t.Errorf("%s: want at most 50 MB, got %.1f", hash, heap)
	}
	return waited
}

func group(n uint64) string {
	s := strconv.FormatUint(n, 10)
	return s[:len(s)-3] + "\u202f" + s[len(s)-3:]
}
