package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
	"github.com/lp2pnode/lp2pnode/node/internal/usage"
)

const (
	// usageWindow includes a weekend, on which many ledgers rest.
	usageWindow = 7 * 24 * time.Hour
	// The pause after a measurement grows with what it has read, so that measuring takes a thousandth of a core at most.
	minUsagePause = 2 * time.Second
	pausePerRead  = 50 * time.Millisecond
	maxUsagePause = 10 * time.Minute
	// firstUsageWait is how long the first call of Node.Usage may measure.
	firstUsageWait = 500 * time.Millisecond
)

// Usage says what fills a node's disk. The growth is an estimate from the stored blocks of the last week.
type Usage struct {
	StoreBytes    uint64
	GrowthPerDay  uint64             // bytes
	DaysLeft      float64            // until the node has to stop writing; +Inf if nothing grows, or if the free space is unknown
	Organisations map[string]float64 // each one's part of the recent records; nil on a chain without organisations
	Pace          time.Duration      // Config.Pace
	GrowthUnknown bool               // the node has not measured an hour of the chain yet, so GrowthPerDay may be far too low, and DaysLeft far too high
}

// Usage returns the size and growth of the store. Run measures the growth in the background. Only the first call may
// block, for half a second, and the growth is 0 until a measurement has ended.
func (n *Node) Usage() Usage {
	n.usage.measureFirst(n)
	disk := n.diskFacts()
	if n.hasEnded() {
		disk.Week.BytesPerDay = 0
	}
	u := Usage{GrowthPerDay: uint64(disk.Week.BytesPerDay), DaysLeft: disk.DaysLeft(), Pace: n.cfg.Pace}
	u.GrowthUnknown = disk.Week.IsTooShort() && !n.hasEnded()
	if m, ok := n.store.Metrics(); ok {
		u.StoreBytes = storeBytes(m)
	}
	if n.cfg.Params.Organisations != nil {
		u.Organisations = map[string]float64{}
		for _, share := range disk.Week.Writers {
			u.Organisations[share.Name] = share.Fraction
		}
	}
	return u
}

// storeBytes returns the size of a store's files without looking at them. Pebble's own sum counts the current
// write-ahead log with the size that it had when it was opened, and a young store has nearly everything in that log.
func storeBytes(m *pebble.Metrics) uint64 {
	logGrowth := m.WAL.Size - min(m.WAL.Size, m.WAL.PhysicalSize)
	return m.DiskSpaceUsage() + logGrowth
}

// Notes returns what an operator should plan for, although nothing is wrong yet.
func (n *Node) Notes() []Check {
	full := n.refusals.notes(time.Now())
	if n.hasEnded() {
		return checksOf(full)
	}
	disk := health.Notes(&health.Facts{Params: n.cfg.Params, Disk: n.diskFacts()})
	return checksOf(slices.Concat(disk, health.OwnHashLimit(n.ownHashLimit()), full, n.deepReorgNotes()))
}

// deepReorgNotes returns a note for an hour after a reorg that may have reverted settled transactions.
func (n *Node) deepReorgNotes() []health.Check {
	r := n.ledger.RecentDeepReorg()
	if r == nil {
		return nil
	}
	pinned, _ := n.ledger.Pin()
	mayPin := n.pin == chain.Hash{} || 0 < pinned.Height && pinned.Height <= r.Fork.Height
	return []health.Check{health.DeepReorg(r.Fork, r.Old, n.cfg.Now().Sub(r.At), mayPin)}
}

// usageWatch has the last samples of the chain. It is safe for concurrent use.
type usageWatch struct {
	week atomic.Pointer[usage.Sample]
	hour atomic.Pointer[usage.Sample] // nil unless the disk is filling within a week

	isAsked atomic.Bool // measureFirst has run

	limits chainLimits
}

// run measures again whenever the chain has grown, and each hour, until ctx ends.
func (w *usageWatch) run(ctx context.Context, n *Node) {
	for waits.Sleep(ctx, minUsagePause) {
		if n.net.Sync().MustCatchUp() { // The result would be wrong, and the download needs the memory.
			continue
		}
		tip := n.ledger.Tip().Tip
		reads := w.measure(ctx, n, tip.Height)
		if !waits.Sleep(ctx, min(time.Duration(reads)*pausePerRead, maxUsagePause)) || !awaitOtherTip(ctx, n.ledger, tip.Hash) {
			return
		}
	}
}

// measureFirst serves a caller that comes before run has a sample, which leaves the start of the node alone.
func (w *usageWatch) measureFirst(n *Node) {
	if w.week.Load() != nil || w.isAsked.Swap(true) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), firstUsageWait)
	defer cancel()
	w.measure(ctx, n, n.ledger.Tip().Tip.Height)
}

// measure keeps the last samples after an error. A reorg passes, and the store reports its damage itself.
func (w *usageWatch) measure(ctx context.Context, n *Node, tip uint64) (reads int) {
	signers := usage.Signers(n.store.Finality())
	week, err := usage.Measure(ctx, n.store, n.cfg.rules, signers, tip, usageWindow, n.cfg.Now())
	if err != nil {
		return 0
	}
	w.week.Store(&week)
	if n.diskFacts().Growth == nil {
		w.hour.Store(nil)
		return week.Reads
	}
	hour, err := usage.Measure(ctx, n.store, n.cfg.rules, signers, tip, time.Hour, n.cfg.Now())
	if err == nil {
		w.hour.Store(&hour)
	}
	return week.Reads + hour.Reads
}

// awaitOtherTip waits for at most an hour, and returns false if ctx ends.
func awaitOtherTip(ctx context.Context, l *ledger.Ledger, tip chain.Hash) bool {
	timeout := time.After(time.Hour)
	for changed := l.Changed(); l.Tip().Tip.Hash == tip; changed = l.Changed() {
		select {
		case <-changed:
		case <-timeout:
			return true
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (n *Node) diskFacts() health.Disk {
	d, dir := n.measureDisk()
	facts := health.Disk{Dir: dir, Free: d.Free, MinFree: d.MinFree, Unknown: d.Unknown, Validators: n.ledger.Final().Validators}
	if own, err := n.cfg.FS.GetDiskUsage(n.cfg.path("chain")); err == nil {
		facts.Room = own.AvailBytes - min(own.AvailBytes, d.MinFree)
	} else {
		facts.RoomUnknown = true
	}
	if g, fills := n.blocks.Growth(facts.Room, n.cfg.Now()); fills && !facts.RoomUnknown {
		facts.Growth = &g
	}
	if week := n.usage.week.Load(); week != nil {
		facts.Week = *week
	}
	facts.Hour = n.usage.hour.Load()
	if n.ledger.RulesVersion() == chain.PairRules {
		facts.MaxPace = ledger.MaxPace(&n.cfg.Params)
	}
	return facts
}
