package store

import (
	"testing"
	"time"
)

func TestOnlyABurstGetsTheQuickCompression(t *testing.T) {
	for _, row := range []struct {
		name        string
		perSecond   int
		size        uint64
		upper, last bool
	}{
		{"steady", 100 << 10, 0, false, false},
		{"burst", 1 << 20, 0, true, true},
		{"burst into a large database", 1 << 20, smallDatabase + 1, true, false},
	} {
		var b burst
		now := time.Unix(1_790_000_000, 0)
		for range 60 {
			now = now.Add(time.Second)
			b.add(row.perSecond, now, func() uint64 { return row.size })
		}
		if upper, last := b.hurries(false, now), b.hurries(true, now); upper != row.upper || last != row.last {
			t.Errorf("%+v: got %t and %t", row, upper, last)
		}
		if b.hurries(false, now.Add(burstLasts)) {
			t.Errorf("%s: the burst does not end", row.name)
		}
	}
}
