package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// anyLeap returns by how much a clock leaps. One of four leaps goes back.
func (l *life) anyLeap() time.Duration {
	leap := []time.Duration{2 * time.Minute, 30 * time.Minute, 24 * time.Hour, year}[l.rng.IntN(4)]
	if l.rng.IntN(4) == 0 {
		leap = -leap
	}
	l.logf("by %v", leap)
	return leap
}

// oneClockLeaps happens in whatever state the network is. The node may start with the wrong clock.
func (l *life) oneClockLeaps() {
	n := l.pick(l.team)
	n.SetClock(l.anyLeap())
	if l.rng.IntN(2) == 0 {
		if n.Node != nil {
			l.Crash(n)
		}
		l.Restart(n)
	}
	l.pass(2 + l.rng.IntN(12))
	n.SetClock(0)
}

// allClocksLeap lets blocks from the future become final. The operators do what a node advises.
func (l *life) allClocksLeap() {
	l.settle()
	setClocks(l.team, l.anyLeap())
	l.pass(3 + l.rng.IntN(8))
	setClocks(l.team, 0)
	l.pass(5)
	n := l.pick(l.team)
	// A block that got its votes under the wrong clocks can still become final, so the advice can come late.
	const waitAdvice = "goes on by itself"
	var advice string
	last := n.Ledger().Final().Seq
	l.await(fmt.Sprint("advice, or a new final block that is not from the future at ", n), time.Minute, func() bool {
		advice = n.checkNamed("tip").Detail
		due := time.Now().UnixMilli() + int64(l.cfg.Chain.MaxAheadMS())
		return strings.Contains(advice, waitAdvice) || n.Ledger().Final().Seq > last && int64(n.Ledger().Tip().Tip.Timestamp) <= due
	})
	switch {
	case strings.Contains(advice, clockAdvice):
		l.recoverClock(n)
	case strings.Contains(advice, waitAdvice):
		time.Sleep(time.Until(time.UnixMilli(int64(n.Ledger().Tip().Tip.Timestamp))))
	}
	l.settle()
}

// recoverClock excuses only final blocks that are from the future.
func (l *life) recoverClock(maker *Node) {
	headers := maker.headers()
	now := uint64(time.Now().UnixMilli())
	l.Leave(maker)
	f := maker.makeClockRecovery()
	for _, h := range headers {
		if h.Height > f.Kept() && h.Timestamp <= now {
			l.t.Fatalf("the recovery gives up block %d, which is not from the future", h.Height)
		}
	}
	maps.DeleteFunc(l.final, func(height uint64, _ chain.Hash) bool { return height > f.Kept() })
	l.recoveries, l.files[f.Block] = append(l.recoveries, f.Recovery), f
	order := slices.Clone(l.team)
	l.rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	l.adoptOneByOne(order, f, time.Duration(l.rng.IntN(8))*time.Second)
}

// requireDates checks that no receipt is dated before its record, or in the future.
func (l *life) requireDates() {
	l.awaitNewFinal(time.Minute, l.team...)
	n, p := l.pick(l.team), l.cfg.Chain
	for id := range l.holders {
		r := must(n.Ledger().Receipt(id))
		if made, date := uint64(l.made[id].UnixMilli()), r.Tip.Timestamp; r.Finality == nil || date+p.MaxBehindMS() < made || date > uint64(time.Now().UnixMilli())+p.MaxAheadMS() {
			l.t.Fatalf("record %s is of %v, but its receipt of %v, with the proof %v", id, l.made[id], time.UnixMilli(int64(date)), r.Finality)
		}
	}
}
