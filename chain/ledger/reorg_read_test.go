package ledger_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

func TestReorgReportsAMissingRowAsDamage(t *testing.T) {
	const length = 30 // The start of a ledger reads only the newest blocks.
	disk := vfs.NewCrashableMem()
	w := newWorldOn(t, disk)
	branch := func(prefix string, length int) (blocks []*chain.Block) {
		for parent := "g"; len(blocks) < length; {
			name := fmt.Sprint(prefix, len(blocks))
			blocks = append(blocks, w.grow(name, parent))
			parent = name
		}
		return blocks
	}
	old, longer := branch("a", length), branch("b", length+1)
	if _, err := w.ledger.AddBlocks(fromSync, old...); err != nil {
		t.Fatal(err)
	}
	victim := old[2]
	for name, key := range map[string][]byte{
		"height": binary.BigEndian.AppendUint64([]byte{'n'}, victim.Height),
		"header": append([]byte{'h'}, victim.Hash[:]...),
		"undo":   append([]byte{'u'}, victim.Hash[:]...),
	} {
		t.Run(name, func(t *testing.T) {
			lacking := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
			db, err := pebble.Open("data/chain", &pebble.Options{FS: lacking})
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(db.Delete(key, nil), db.Flush(), db.Close()); err != nil {
				t.Fatal(err)
			}
			damaged := &world{t: t, rules: w.rules, now: w.now}
			damaged.restart(lacking)
			defer damaged.store.Close()

			_, err = damaged.ledger.AddBlocks(fromSync, longer...)
			if !errors.Is(err, store.ErrWrongRow) || errors.Is(err, store.ErrNotFound) {
				t.Errorf("want a damaged row, got %v", err)
			}
			if tip := damaged.ledger.Tip().Tip; tip.Hash != old[length-1].Hash {
				t.Errorf("the tip has moved to %s", w.names[tip.Hash])
			}
		})
	}
}
