package serve

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestKeyExpiresOnlyWhenTheClockAndTheChainAgree(t *testing.T) {
	const year, late, noBlock = 365 * 24 * time.Hour, keepFor + time.Second, -1
	for name, c := range map[string]struct {
		clockAtRecord, clockLater, chainLater time.Duration // after the key's block
		isKept                                bool
	}{
		"both show seven days":          {0, late, late, false},
		"clock ahead at a start":        {0, year, time.Minute, true},
		"clock ahead, no block known":   {0, year, noBlock, true},
		"chain ahead":                   {0, time.Minute, year, true},
		"clock behind while recording":  {-year, keepFor, keepFor, true},
		"the same, after seven days":    {-year, late, late, false},
		"block older than the response": {time.Hour, late, late, true},
	} {
		t.Run(name, func(t *testing.T) {
			block := time.Unix(sampleTime, 0)
			path, cfg := journalPath(t), smallJournal(vfs.NewMem())
			cfg.now = func() time.Time { return block.Add(c.clockAtRecord) }
			j := mustOpen(t, path, cfg)
			key, lost := hashOf("key"), hashOf("lost")
			sign(t, j, key, lost)
			lostRow := lostKey(j.open[key], 0)
			j.observeBlock(uint64(block.UnixMilli()))
			check(t, j.finish(claim{key, hashOf("id")})[0])
			check(t, j.close())

			cfg.now = func() time.Time { return block.Add(c.clockLater) }
			j = mustOpen(t, path, cfg)
			defer j.close()
			if c.chainLater != noBlock {
				j.observeBlock(uint64(block.Add(c.chainLater).UnixMilli()))
			}
			check(t, j.sweep())
			check(t, j.tables.Compact(t.Context(), j.oldest()))
			for _, row := range []chain.Hash{key, lostRow} {
				r, err := j.lookUp(row)
				if isKept := r.ID != (chain.Hash{}); err != nil || isKept != c.isKept {
					t.Errorf("got %+v, %v", r, err)
				}
			}
		})
	}
}
