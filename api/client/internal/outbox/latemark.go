package outbox

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Replacing the mark takes two syncs. A server therefore raises its mark in memory, and another goroutine saves it.
// That goroutine does not hold the lock while it syncs, so no record waits for the mark. A crash before the mark is
// saved leaves settled transactions in the outbox. They may be submitted again, which cannot make a second record.

// The mark is saved after so many nonces, or after so much time.
const (
	markEvery = 32
	markDelay = time.Second
)

// lateMark is the state of PruneLater and SaveMark.
type lateMark struct {
	saving mutex // held by SaveMark, and taken before Outbox.turn

	// Guarded by Outbox.turn:
	timer  *time.Timer // calls SaveMark; nil if that has seen the latest mark
	from   uint64      // the nonce of the mark before the timer was started
	staged string      // the name of the file that SaveMark has last written, which Lock leaves alone
	failed bool        // SaveMark has, so the next PruneLater writes the mark itself and reports why it cannot
}

// PruneLater is Prune for a program that outlives its records. This Outbox has the new mark at once, and the disk
// within a second, or sooner after 32 nonces. Call SaveMark before the program ends.
func (o *Outbox) PruneLater(m Mark) error {
	if o.dir == "" || o.remembers || o.late.failed { // Departures have to be on the disk before the mark moves.
		return o.Prune(m)
	}
	before := o.Mark()
	m = before.raisedTo(m)
	if m == before {
		return nil
	}
	o.mark.Store(&m)
	if o.late.timer == nil {
		o.late.from = before.Nonce
		o.late.timer = time.AfterFunc(markDelay, o.SaveMark)
	}
	if m.Nonce >= o.late.from+markEvery && o.late.timer.Stop() {
		o.late.timer.Reset(0)
	}
	return nil
}

// SaveMark puts the mark of PruneLater on the disk, and removes the batches below it. Call it without the lock.
// If it fails, for example because another program keeps the lock, the next Prune or PruneLater does its work.
func (o *Outbox) SaveMark() {
	o.late.saving.Lock()
	defer o.late.saving.Unlock()
	s, isDue := o.beginSave()
	if !isDue {
		return
	}
	for _, step := range s.steps() {
		if step() != nil {
			_ = os.Remove(s.path) // or else a later Lock does
			o.turn.Lock()
			o.late.failed = true
			o.turn.Unlock()
			return
		}
	}
}

// markSave is one run of SaveMark.
type markSave struct {
	box      *Outbox
	disk     safefile.Disk
	old, new Mark
	path     string // of the staged file
}

// beginSave reports false if the disk has the mark already.
func (o *Outbox) beginSave() (_ markSave, isDue bool) {
	o.turn.Lock()
	defer o.turn.Unlock()
	if o.late.timer != nil {
		o.late.timer.Stop()
		o.late.timer = nil
	}
	o.late.staged = markName + "." + rand.Text() + safefile.ReplaceSuffix
	s := markSave{box: o, disk: safefile.OS{}, old: o.stored, new: o.Mark(), path: filepath.Join(o.dir, o.late.staged)}
	return s, s.new != s.old
}

// steps have the order of setMark. A crash before the mark is replaced leaves the old mark with all its batches, and
// a staged file that the next Lock of any release removes. A crash before the directory is synced leaves either mark
// with all batches. A later one leaves batches that the new mark hides, and that go with the next mark.
func (s markSave) steps() []func() error {
	return []func() error{s.stage, s.replace, s.syncName, s.removeBatches}
}

func (s markSave) syncName() error { return s.disk.SyncName(s.path) }

func (s markSave) stage() error {
	raw, err := json.Marshal(s.new)
	if err != nil {
		return err
	}
	f, err := s.disk.Create(s.path)
	if err != nil {
		return err
	}
	_, err = f.Write(raw)
	return errors.Join(err, f.Sync(), f.Close())
}

// errOvertaken means that the mark was written or cleared while the staged one was synced.
var errOvertaken = errors.New("the mark has changed")

func (s markSave) replace() error {
	o := s.box
	if err := o.Lock(context.Background(), markDelay); err != nil {
		return err
	}
	defer o.Unlock()
	if o.stored != s.old || o.Mark().Nonce < s.new.Nonce {
		return errOvertaken
	}
	if err := os.Rename(s.path, filepath.Join(o.dir, markName)); err != nil {
		return err
	}
	o.stored = s.new
	return nil
}

func (s markSave) removeBatches() error {
	o := s.box
	if err := o.Lock(context.Background(), markDelay); err != nil {
		return err
	}
	defer o.Unlock()
	o.removeReservations(o.stored.Nonce)
	return o.removeBatches(o.stored.keeps)
}
