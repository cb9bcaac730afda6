package pebbledb

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// failEndlessStall fails a write that waits for a compaction which damage has stopped. The stall, the damage and the
// flush that fills level 0 can come in any order, so each of them calls it. The reason that Pebble gives for a stall
// does not help, because Pebble does not report it when a wait for a flush turns into one for a compaction.
func (d *DB) failEndlessStall() {
	if !d.stalled.Load() || !d.damage.stopsCompactions.Load() {
		return
	}
	levels, err := d.SSTables() // Metrics would need the lock that Pebble holds during its events.
	if err == nil && overlapDepth(levels[0]) < d.stallDepth {
		return // The write waits only for a flush.
	}
	_ = d.Fail(fmt.Errorf("no more writes fit until the next start, because of %w", d.Damage())) // Run returns it
}

// overlapDepth returns the largest number of tables whose ranges have a key in common.
func overlapDepth(tables []pebble.SSTableInfo) (deepest int) {
	for _, table := range tables {
		key := table.Smallest.UserKey // The ranges that overlap all have the last of their first keys.
		depth := 0
		for _, other := range tables {
			if bytes.Compare(other.Smallest.UserKey, key) <= 0 && bytes.Compare(key, other.Largest.UserKey) <= 0 {
				depth++
			}
		}
		deepest = max(deepest, depth)
	}
	return deepest
}
