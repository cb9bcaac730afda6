package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// settleLater returns the outbox of a server that has sent the nonces 0 to 2, and has seen the first two settled.
func settleLater(t *testing.T) *Outbox {
	t.Helper()
	_, txs := signed(t)
	o := locked(t, t.TempDir())
	defer o.Unlock()
	for i := range txs {
		if _, err := o.AddCopy(txs[i : i+1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := o.PruneLater(Mark{Nonce: 2, Time: 7}); err != nil {
		t.Fatal(err)
	}
	return o
}

// under runs f under the lock.
func under(t *testing.T, o *Outbox, f func() error) {
	t.Helper()
	if err := o.Lock(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	defer o.Unlock()
	if err := f(); err != nil {
		t.Fatal(err)
	}
}

// wantOnDisk checks what another program finds, after it has removed the staged files.
func wantOnDisk(t *testing.T, dir string, mark uint64, batches int) {
	t.Helper()
	synctest.Wait()
	o := locked(t, dir)
	defer o.Unlock()
	staged, _ := filepath.Glob(filepath.Join(dir, markName+".*"))
	if o.Mark().Nonce != mark || len(o.batches) != batches || len(staged) > 0 {
		t.Errorf("want the mark %d and %d batches, got %+v, %d and %q", mark, batches, o.Mark(), len(o.batches), staged)
	}
}

func TestLateMarkCountsAtOnceAndIsSavedAfterASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		time.Sleep(time.Second - time.Millisecond)
		wantOnDisk(t, o.dir, 0, 3)
		under(t, o, func() error {
			if got := o.Entries(); len(got) != 1 || o.Mark().Nonce != 2 {
				t.Errorf("want one entry and the mark 2, got %v and %+v", got, o.Mark())
			}
			return o.PruneLater(Mark{Nonce: 3}) // which does not start the second again
		})
		time.Sleep(time.Millisecond)
		wantOnDisk(t, o.dir, 3, 0)
	})
}

func TestLateMarkIsSavedOnceIn32Nonces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := locked(t, t.TempDir())
		o.Unlock()
		for nonce := range uint64(66) {
			under(t, o, func() error { return o.PruneLater(Mark{Nonce: nonce}) })
			wantOnDisk(t, o.dir, nonce/32*32, 0)
		}
		o.SaveMark()
		wantOnDisk(t, o.dir, 65, 0)
	})
}

// Between two steps the lock is free, so the server sends on while a step syncs.
func TestCrashAfterEachStepOfALateMarkKeepsThePendingRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		s, _ := o.beginSave()
		after := []struct {
			mark    uint64
			batches int
		}{{0, 3}, {2, 3}, {2, 3}, {2, 1}}
		for i, step := range s.steps() {
			under(t, o, func() error { return nil })
			crashed := t.TempDir()
			if err := errors.Join(step(), os.CopyFS(crashed, os.DirFS(o.dir))); err != nil {
				t.Fatal(err)
			}
			wantOnDisk(t, crashed, after[i].mark, after[i].batches)
			next := locked(t, crashed)
			if !slices.ContainsFunc(next.Entries(), func(e Entry) bool { return e.Nonce == 2 }) {
				t.Errorf("step %d has lost the pending record", i)
			}
			err := next.Prune(Mark{Nonce: 3})
			next.Unlock()
			if err != nil {
				t.Fatal(err)
			}
			wantOnDisk(t, crashed, 3, 0)
		}
	})
}

// syncWatcher knows what a power cut could leave of the mark.
type syncWatcher struct {
	safefile.OS
	isContentSynced bool
	durable         []byte // the mark when its directory was last synced
}

type watchedFile struct {
	safefile.File
	disk *syncWatcher
}

func (f watchedFile) Write(p []byte) (int, error) {
	f.disk.isContentSynced = false
	return f.File.Write(p)
}

func (f watchedFile) Sync() error {
	f.disk.isContentSynced = true
	return nil
}

func (w *syncWatcher) Create(path string) (safefile.File, error) {
	f, err := w.OS.Create(path)
	return watchedFile{f, w}, err
}

func (w *syncWatcher) SyncName(path string) error {
	w.durable, _ = os.ReadFile(filepath.Join(filepath.Dir(path), markName))
	return nil
}

// A power cut may keep a renaming without the file's content, or a removal without the renaming before it.
func TestPowerCutDuringALateMarkLeavesTheMarkOrItsBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		s, _ := o.beginSave()
		disk := &syncWatcher{}
		s.disk = disk
		for i, step := range s.steps() {
			crashed := t.TempDir()
			if err := errors.Join(step(), os.CopyFS(crashed, os.DirFS(o.dir))); err != nil {
				t.Fatal(err)
			}
			mark := filepath.Join(crashed, markName)
			if _, err := os.Stat(mark); err == nil && !disk.isContentSynced {
				t.Fatalf("after step %d, the mark may be empty", i)
			}
			if disk.durable == nil {
				_ = os.Remove(mark)
				wantOnDisk(t, crashed, 0, 3)
			}
		}
		wantOnDisk(t, o.dir, 2, 1)
	})
}

func TestLateMarkLeavesTheMarkOfAnotherProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		s, _ := o.beginSave()
		other := New(o.dir, o.rules)
		under(t, other, func() error { return other.Prune(Mark{Nonce: 3}) })
		if err := errors.Join(s.stage(), s.replace()); !errors.Is(err, errOvertaken) {
			t.Errorf("want the save overtaken, got %v", err)
		}
		wantOnDisk(t, o.dir, 3, 0)
	})
}

// After a recovery, a mark from before it would hide the new records with its nonces.
func TestLateMarkNeverUndoesAClear(t *testing.T) {
	rules, txs := signed(t)
	for _, byAnother := range []bool{false, true} {
		for done := range 4 {
			synctest.Test(t, func(t *testing.T) {
				o := settleLater(t)
				clearer := o
				if byAnother {
					clearer = New(o.dir, rules)
				}
				s, _ := o.beginSave()
				for i, step := range s.steps() {
					if i == done {
						under(t, clearer, clearer.Clear)
						under(t, clearer, func() error { _, err := clearer.Add(txs[:1]); return err })
					}
					if step() != nil {
						break
					}
				}
				o.SaveMark()
				wantOnDisk(t, o.dir, 0, 1)
			})
		}
	}
}

func TestMarkThatCouldNotBeSavedIsWrittenWithTheNextRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		other := locked(t, o.dir)
		time.Sleep(time.Minute)
		other.Unlock()
		wantOnDisk(t, o.dir, 0, 3)
		under(t, o, func() error { return o.PruneLater(Mark{Nonce: 2}) })
		wantOnDisk(t, o.dir, 2, 1)
		under(t, o, func() error { return o.PruneLater(Mark{Nonce: 3}) })
		wantOnDisk(t, o.dir, 2, 1)
	})
}

func TestMarkIsNotLateWhereDeparturesAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, txs := signed(t)
		o := locked(t, t.TempDir())
		o.RememberDepartures()
		_, err := o.AddCopy(txs[:1])
		err = errors.Join(err, o.PruneLater(Mark{Nonce: 1}))
		departed, errRead := o.Departed()
		o.Unlock()
		if err := errors.Join(err, errRead); err != nil || len(departed) != 1 {
			t.Errorf("want one departure, got %v, %v", departed, err)
		}
		wantOnDisk(t, o.dir, 1, 0)
	})
}

func TestLateMarkWaitsForAnOwnerThatKeepsTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := settleLater(t)
		under(t, o, func() error {
			time.Sleep(time.Minute) // as while its node has no quorum
			return nil
		})
		wantOnDisk(t, o.dir, 2, 1)
	})
}
