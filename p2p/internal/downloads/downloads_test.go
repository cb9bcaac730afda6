package downloads

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// flow is a download whose bytes arrive at a rate that a test can change.
type flow struct {
	rate    atomic.Int64 // bytes a second
	gaveWay atomic.Bool
}

func (f *flow) Read([]byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	return int(f.rate.Load() / 10), nil
}

func begin(t *testing.T, table *Table, want Want, rate int64) *flow {
	t.Helper()
	f := &flow{}
	f.rate.Store(rate)
	d, err := table.Begin(want, func() { f.gaveWay.Store(true) })
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		defer d.End()
		for !f.gaveWay.Load() && t.Context().Err() == nil {
			_, _ = d.Read(f, nil)
		}
	})
	t.Cleanup(reading.Wait)
	return f
}

func block(from peer.ID, number byte) Want {
	return Want{Kind: Blocks, Peer: from, Keys: []chain.Hash{{number}}}
}

func TestWhichDownloadGivesWay(t *testing.T) {
	withHeadStart := block("b", 1)
	withHeadStart.HeadStart = 500_000
	transactions := Want{Kind: Transactions, Peer: "a"}
	ruledOut := block("c", 3)
	ruledOut.IsRuledOut = func() bool { return true }
	for _, c := range []struct {
		name                  string
		first, second         Want
		firstRate, secondRate int64
		want                  []bool
	}{
		{"a copy at the same rate", block("a", 1), block("b", 1), 10_000, 10_000, []bool{false, true}},
		{"a copy that is a little faster", block("a", 1), block("b", 1), 10_000, 15_000, []bool{false, true}},
		{"a healthy peer after a trickling one", block("a", 1), block("b", 1), 1000, 8000, []bool{true, false}},
		{"a copy that has no bytes yet", block("a", 1), block("b", 1), 10_000, 0, []bool{false, false}},
		{"another block", block("a", 1), block("b", 2), 10_000, 10_000, []bool{false, false}},
		{"a block that is ruled out, behind another", block("a", 1), ruledOut, 10_000, 10_000, []bool{false, true}},
		{"a block that is ruled out, ahead of another", ruledOut, block("a", 1), 10_000, 10_000, []bool{false, false}},
		{"the rest of a block that is half here", block("a", 1), withHeadStart, 10_000, 10_000, []bool{true, false}},
		{"a block after transactions", transactions, block("b", 1), 10_000, 10_000, []bool{true, false}},
		{"a trickling block after transactions", transactions, block("b", 1), 10_000, 1000, []bool{false, false}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := &Table{}
				first := begin(t, table, c.first, c.firstRate)
				time.Sleep(10 * time.Second)
				second := begin(t, table, c.second, c.secondRate)
				time.Sleep(10 * time.Second)
				if got := []bool{first.gaveWay.Load(), second.gaveWay.Load()}; !slices.Equal(got, c.want) {
					t.Errorf("want %v, got %v", c.want, got)
				}
			})
		})
	}
}

func vouchedBlock(from peer.ID) Want {
	want := block(from, 1)
	want.IsVouchedFor = true
	return want
}

func TestFastTransactionsGiveWayOnlyToABlockThatTheyHoldUp(t *testing.T) {
	transactions := Want{Kind: Transactions, Peer: "a"}
	for _, c := range []struct {
		name                  string
		isFull                bool
		first, second         Want
		firstRate, secondRate int64
		want                  bool
	}{
		{"on a full link", true, transactions, vouchedBlock("b"), 10_000, 1000, true},
		{"on a link with room", false, transactions, vouchedBlock("b"), 10_000, 1000, false},
		{"a stranger's block", true, transactions, block("b", 1), 10_000, 1000, false},
		{"a withheld block", true, transactions, vouchedBlock("b"), 10_000, 0, false},
		{"no transactions have arrived", true, transactions, vouchedBlock("b"), 0, 1000, false},
		{"a block instead of transactions", true, block("a", 2), vouchedBlock("b"), 10_000, 1000, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := &Table{IsOwnLinkFull: func() bool { return c.isFull }}
				first := begin(t, table, c.first, c.firstRate)
				time.Sleep(Trial)
				begin(t, table, c.second, c.secondRate)
				time.Sleep(Trial / 2)
				if first.gaveWay.Load() {
					t.Fatal("the first download has given way during the block's trial")
				}
				time.Sleep(Trial)
				if got := first.gaveWay.Load(); got != c.want {
					t.Errorf("the first download has given way: %t, want %t", got, c.want)
				}
			})
		})
	}
}

func TestTransactionsOnAFullLinkGiveWayToAnyBlockThatKeepsPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &Table{IsOwnLinkFull: func() bool { return true }}
		transactions := begin(t, table, Want{Kind: Transactions, Peer: "a"}, 10_000)
		begin(t, table, block("b", 1), 10_000)
		time.Sleep(2 * Trial)
		if !transactions.gaveWay.Load() {
			t.Error("want the transactions to give way, although nobody vouches for the block")
		}
	})
}

func TestSlowBlockInterruptsTransactionsOnlyNowAndThen(t *testing.T) {
	// The slower the link, the more an interruption costs.
	for rate, interval := range map[int64]time.Duration{100_000: 2 * time.Minute, 2000: 4 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			table := &Table{IsOwnLinkFull: func() bool { return true }}
			transactions := Want{Kind: Transactions, Peer: "a"}
			begin(t, table, vouchedBlock("b"), 100)
			begin(t, table, transactions, rate)
			time.Sleep(30 * time.Second)
			again := begin(t, table, transactions, rate)
			time.Sleep(interval - time.Minute)
			if again.gaveWay.Load() {
				t.Fatalf("at %d bytes a second, the transactions have given way again too soon", rate)
			}
			time.Sleep(time.Minute)
			if !again.gaveWay.Load() {
				t.Errorf("at %d bytes a second, want them to give way again after about %v", rate, interval)
			}
		})
	}
}

func TestOnlyALateBlockThatIsVouchedForIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &Table{}
		begin(t, table, block("stranger", 1), 1000)
		time.Sleep(2 * Trial)
		want := block("validator", 2)
		want.IsVouchedFor = true
		begin(t, table, want, 1000)
		time.Sleep(Trial / 2)
		if table.AwaitsBlock() {
			t.Error("want no wait for a stranger's block, or for one that is not late")
		}
		time.Sleep(Trial)
		if !table.AwaitsBlock() {
			t.Error("want a wait for the late block")
		}
	})
}

func TestOneOfEqualDownloadsGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &Table{}
		var flows []*flow
		for _, id := range []peer.ID{"a", "b", "c"} {
			flows = append(flows, begin(t, table, block(id, 1), 5000))
		}
		time.Sleep(2 * Trial)
		if left := slices.DeleteFunc(flows, func(f *flow) bool { return f.gaveWay.Load() }); len(left) != 1 {
			t.Errorf("want one download, got %d", len(left))
		}
	})
}

func TestLoserWaitsUntilTheWinnerSlowsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &Table{}
		winner := begin(t, table, block("a", 1), 20_000)
		time.Sleep(5 * time.Second)
		begin(t, table, block("b", 1), 20_000)
		time.Sleep(30 * time.Second)
		if _, err := table.Begin(block("b", 1), nil); !errors.Is(err, ErrGaveWay) {
			t.Fatalf("want the loser to wait, got %v", err)
		}
		link := table.BusyLink()
		if !link.IsOwnLimit() || link.BytesPerSecond < 19_000 || link.BytesPerSecond > 22_000 {
			t.Errorf("want a full link of 20 kB a second, got %+v", link)
		}
		winner.rate.Store(600)
		began := time.Now()
		if isAlone := table.Await(t.Context(), block("b", 1)); isAlone || time.Since(began) > 2*rateMemory {
			t.Errorf("the loser has waited for %v, and is alone: %t", time.Since(began), isAlone)
		}
		time.Sleep(time.Minute)
		if link := table.BusyLink(); link != nil {
			t.Errorf("a trickle makes the link busy: %+v", link)
		}
	})
}

func TestNeedlessDownloadEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isStored atomic.Bool
		want := block("a", 1)
		want.IsNeedless = isStored.Load
		f := begin(t, &Table{}, want, 1000)
		time.Sleep(time.Minute)
		before := f.gaveWay.Load()
		isStored.Store(true)
		time.Sleep(time.Second)
		if before || !f.gaveWay.Load() {
			t.Errorf("it has ended before the block was stored: %t, and afterwards: %t", before, f.gaveWay.Load())
		}
	})
}

func TestWithheldDownloadsDoNotKeepAThirdPeerWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &Table{}
		begin(t, table, block("a", 1), 0)
		begin(t, table, block("b", 1), 0)
		third := block("c", 1)
		third.IsSlow = true
		if _, err := table.Begin(third, func() {}); !errors.Is(err, ErrGaveWay) {
			t.Fatalf("want no second trial on a slow link, got %v", err)
		}
		time.Sleep(transfer.Silence)
		begin(t, table, third, 1000) // fails if it still has to wait
	})
}
