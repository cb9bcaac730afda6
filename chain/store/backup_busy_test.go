package store

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// syncSmallWrites lengthens the write-ahead log as single transactions do.
func syncSmallWrites(s *Store, count int) (err error) {
	for range count {
		err = errors.Join(err, s.db.LogData(make([]byte, 300), pebble.Sync))
	}
	return err
}

// The log is a reused one, so the backup's first read of it would get stale bytes.
func TestBackupSucceedsWhileItsLogGrows(t *testing.T) {
	t.Parallel()
	for name, backup := range map[string]func(*Store, context.Context, string, func(done, total uint64)) (chain.State, error){
		"full": (*Store).Backup, "quick": (*Store).QuickBackup, "snapshot": (*Store).LinkedBackup,
	} {
		t.Run(name, func(t *testing.T) {
			c := newToy(t, "toy")
			var s *Store
			var hasGrown atomic.Bool
			s = open(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				isCopyOfLog := op.Kind == errorfs.OpFileWrite && strings.HasPrefix(op.Path, "/backup") && strings.HasSuffix(op.Path, ".log")
				if isCopyOfLog && !hasGrown.Swap(true) {
					return syncSmallWrites(s, 200)
				}
				return nil
			})), c.rules)
			tip := c.genesis
			for range 3 {
				tip = extend(t, s, c, tip, 1)
				succeed(t, syncSmallWrites(s, 400), s.db.Flush())
			}
			tip = extend(t, s, c, tip, 6)
			got, err := backup(s, t.Context(), "/backup", nil)
			if err != nil || got.Tip.Hash != tip.Hash || !hasGrown.Load() {
				t.Errorf("got a copy up to block %d of %d, and %v", got.Tip.Height, tip.Height, err)
			}
		})
	}
}
