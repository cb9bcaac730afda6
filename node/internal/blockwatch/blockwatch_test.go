package blockwatch

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

var began = time.Unix(1_800_000_000, 0)

// signed returns version v of a producer's child of a parent.
func signed(producer chain.Address, parent, v byte, at time.Time) *chain.Block {
	return chain.NewBlock(chain.Header{
		Miner: producer, PrevHash: chain.Hash{parent}, Hash: chain.Hash{parent, v}, Timestamp: uint64(at.UnixMilli()), Signature: chain.Signature{1},
	}, nil)
}

func TestOnlyRepeatedConflictsNameAProducer(t *testing.T) {
	type block struct {
		after     time.Duration
		producer  chain.Address
		parent, v byte
	}
	twice := []block{{0, "a", 1, 1}, {0, "a", 1, 2}, {0, "a", 2, 1}, {0, "a", 2, 2}}
	for name, row := range map[string]struct {
		blocks  []block
		asked   time.Duration
		parents int
	}{
		"two parents":            {twice, time.Minute, 2},
		"an hour later":          {twice, 61 * time.Minute, 0},
		"one restore":            {twice[:3], 0, 0},
		"restores of one backup": {[]block{{0, "a", 1, 1}, {0, "a", 1, 2}, {0, "a", 1, 3}}, 0, 0},
		"restores far apart":     {[]block{{0, "a", 1, 1}, {0, "a", 1, 2}, {11 * time.Minute, "a", 2, 1}, {11 * time.Minute, "a", 2, 2}}, 11 * time.Minute, 0},
		"ordinary forks":         {[]block{{0, "a", 1, 1}, {0, "b", 1, 2}, {0, "a", 2, 1}, {0, "b", 2, 2}}, 0, 0},
		"repaired blocks":        {[]block{{0, "a", 1, 1}, {0, "a", 1, 1}, {0, "a", 2, 1}, {0, "a", 2, 1}}, 0, 0},
	} {
		var w Watch
		for _, b := range row.blocks {
			w.Add(signed(b.producer, b.parent, b.v, began.Add(b.after)), began.Add(b.after))
		}
		if got := w.Conflicts(began.Add(row.asked)); got["a"].Parents != row.parents || len(got) != min(row.parents, 1) {
			t.Errorf("%s: want %d parents against a, got %v", name, row.parents, got)
		}
	}
}

func TestMinedBlocksAccuseNobody(t *testing.T) {
	var w Watch
	for i := range byte(4) {
		b := signed("a", i/2, i, began)
		b.Signature = chain.Signature{}
		w.Add(b, began)
	}
	if got := w.Conflicts(began); len(got) > 0 {
		t.Errorf("want nobody named, got %v", got)
	}
}

func TestOnlyLastingGrowthIsReported(t *testing.T) {
	const week = 7 * 24 * 60
	large := func(producer chain.Address, at time.Time) *chain.Block {
		return chain.NewBlock(chain.Header{Miner: producer, Data: strings.Repeat("x", 1000), Timestamp: uint64(at.UnixMilli())}, nil)
	}
	perMinute := 4 * uint64(len(large("a", began).Raw()))
	for name, row := range map[string]struct {
		minutes, every, idle int
		age                  time.Duration
		free                 uint64
		want                 bool
	}{
		"full in half a week": {minutes: 12, every: 1, free: perMinute * week / 2, want: true},
		"full in two weeks":   {minutes: 12, every: 1, free: perMinute * week * 2},
		"a burst":             {minutes: 5, every: 1, free: perMinute},
		"in pulses":           {minutes: 50, every: 5, free: perMinute * week / 10, want: true},
		"in small pulses":     {minutes: 50, every: 5, free: perMinute * week / 2},
		"has ended":           {minutes: 30, every: 1, idle: 6, free: perMinute},
		"catching up":         {minutes: 30, every: 1, age: 2 * time.Hour, free: perMinute},
	} {
		var w Watch
		for m := 0; m < row.minutes; m += row.every {
			now := began.Add(time.Duration(m) * time.Minute)
			for _, producer := range []chain.Address{"a", "b", "b", "b"} {
				w.Add(large(producer, now.Add(-row.age)), now)
			}
		}
		g, got := w.Growth(row.free, began.Add(time.Duration(row.minutes+row.idle)*time.Minute))
		if got != row.want {
			t.Errorf("%s: want a report: %t, got %+v", name, row.want, g)
		}
		if !got {
			continue
		}
		perDay := perMinute * 24 * 60 / uint64(row.every)
		if g.Shares[0] != (Share{"b", .75}) || g.BytesPerDay < perDay-1 || g.BytesPerDay > perDay || g.FullIn.Round(time.Hour) != 84*time.Hour {
			t.Errorf("%s: want %d bytes a day, three quarters from b, and 84 hours, got %+v", name, perDay, g)
		}
	}
}

func TestOneConflictCountsOnceHoweverOftenItIsShown(t *testing.T) {
	var w Watch
	for pass := range byte(2) {
		w.Add(signed("honest", 1, 1, began), began)
		w.Add(signed("honest", 1, 2, began), began)
		for i := range 2 * keptPlaces {
			h := signed("liar", 0, 0, began).Header
			h.PrevHash = chain.Hash{pass, byte(i), byte(i >> 8)}
			w.AddHeader(&h, began)
		}
	}
	if got := w.Conflicts(began); len(got) > 0 {
		t.Errorf("want nobody named, got %v", got)
	}
}
