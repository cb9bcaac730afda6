package app

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const stateDir = "/app/" + databaseDir + "/"

// harm flips a bit of a file, or cuts, empties or deletes it.
func harm(t *testing.T, disk vfs.FS, path, how string, rng *rand.Rand) {
	t.Helper()
	f, err := disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	check(t, err)
	defer f.Close()
	content, err := io.ReadAll(f)
	check(t, err)
	if strings.HasSuffix(path, ".log") { // The zeros after its records mean nothing.
		content = bytes.TrimRight(content, "\x00")
	}
	switch at := rng.IntN(max(len(content), 1)); {
	case how == "delete":
		err = disk.Remove(path)
	case how == "empty" || len(content) == 0:
		err = datadir.Replace(disk, path, nil)
	case how == "cut":
		err = datadir.Replace(disk, path, content[:at])
	default:
		_, err = f.WriteAt([]byte{content[at] ^ 4}, int64(at))
	}
	check(t, err)
}

func TestDamagedStateIsRightOrBuiltAgain(t *testing.T) {
	t.Parallel()
	w, disk, rng := newWorld(t), vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2))
	a := w.start(disk, count)
	states := []string{"", "a=1", "a=1 b=1", "a=1 b=1 c=1"}
	for i, word := range []string{"a", "b", "c"} {
		check(t, a.db.Flush())
		w.final(word)
		a.want(uint64(i+1), states[i+1])
	}
	names, err := disk.List(stateDir)
	check(t, err)
	slices.Sort(names)
	rebuilt := 0
	for i, name := range names {
		harms := []string{"flip", "delete", "cut", "empty"}
		if !tier.Asked(tier.Faults) {
			harms = harms[i%2:][:1]
		}
		for _, how := range harms {
			copied := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng})
			harm(t, copied, stateDir+name, how, rng)
			again := w.start(copied, count, func(a *App) { // before Run
				err := a.Read(func(v View) error {
					if got := list(v, "", ""); got != states[v.Height()] {
						t.Errorf("%s %s: got %q at height %d", how, name, got, v.Height())
					}
					return nil
				})
				if errors.Is(err, ErrRebuilding) {
					rebuilt++
				} else if !errors.Is(err, store.ErrDamaged) {
					check(t, err)
				}
			})
			again.want(3, states[3])
			check(t, again.Close())
			if _, err := copied.Stat("/app/" + damagedDir); err == nil && !again.db.rebuilding {
				t.Errorf("%s %s: the damaged state is still there", how, name)
			}
		}
	}
	if rebuilt == 0 {
		t.Error("no state was built again")
	}
}

func TestStateThatIsDamagedWhileItRunsIsBuiltAgain(t *testing.T) {
	t.Parallel()
	w, disk := newWorld(t), vfs.NewMem()
	w.final("a b")
	a := w.start(disk, count)
	a.at(1)
	check(t, a.db.Flush())
	names, err := disk.List(stateDir)
	check(t, err)
	table := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") })]
	f, err := disk.OpenReadWrite(stateDir+table, vfs.WriteCategoryUnspecified)
	check(t, err)
	_, err = f.WriteAt([]byte("damage"), 20)
	check(t, errors.Join(err, f.Close()))
	ids := w.final("a")
	a.want(2, "a=2 b=1")
	if o := a.outcome(ids[0]); o.Result != "2" || !a.log.has("building it again") {
		t.Errorf("got %+v", o)
	}
}

func TestDeletedRowsAreCompactedAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, err := openDatabase(vfs.NewMem(), "/app", identity{format, chain.Hash{1}, "test"}, slog.New(slog.DiscardHandler))
		check(t, err)
		defer func() { check(t, d.close()) }()
		var sizes []uint64
		for _, remove := range []bool{false, true} {
			batch := d.NewBatch()
			for i := range 20_000 {
				if key := stateKey(fmt.Sprint(i)); remove {
					check(t, batch.Delete(key, nil))
				} else {
					check(t, batch.Set(key, key, nil))
				}
			}
			check(t, errors.Join(d.commit(batch, position{}, false), d.Flush()))
			time.Sleep(time.Minute)
			sizes = append(sizes, d.Metrics().Table.Local.LiveSize)
		}
		if sizes[1] > sizes[0]/10 {
			t.Errorf("the tables had %d bytes, and have %d without any row", sizes[0], sizes[1])
		}
	})
}
