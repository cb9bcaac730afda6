package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// Damage returns the first damage that a read has met, also before the start, or nil. It matches
// ErrDamaged. It never blocks.
func (s *Store) Damage() error { return s.db.Damage() }

// Mended reports whether Open has repaired the list of tables from its copy.
func (s *Store) Mended() bool { return s.db.Mended() }

// Scrubbed returns when all checksums of the open store were last found right, or zero if they have not been
// checked yet.
func (s *Store) Scrubbed() time.Time { return s.db.Scrubbed() }

// Watch reads the whole store now and then, at a low rate. It returns the error of Damage as soon as
// there is one, or nil when ctx ends. While full reports true, it writes nothing. Close waits for it.
func (s *Store) Watch(ctx context.Context, full func() bool) error {
	if s.startCopying() != nil {
		return nil // Wait has the reason
	}
	defer s.copying.Done()
	return s.db.Watch(ctx, full)
}

// Examine looks for the damage of a store that Inspect accepts, and changes nothing. It returns
// what a node has found earlier, or else checks all tables until ctx ends.
func Examine(ctx context.Context, lock *Lock) error {
	if aside, err := lock.Aside(); aside != nil || err != nil {
		return cmp.Or(err, pebbledb.Damaged("the chain that reached block %d is in %s, and the node has not fetched it again yet: start it, and connect it to a peer",
			aside.Tip.Height, aside.Dir))
	}
	db, err := openDatabase(lock.fs, lock.database(), Options{ReadOnly: true})
	if err != nil {
		return withAdvice(err, lock.database())
	}
	if err = db.Scrub(ctx, 0); ctx.Err() != nil {
		err = db.Damage()
	}
	return withAdvice(cmp.Or(err, db.close()), lock.database())
}

// withAdvice adds to ErrDamaged what to do about it.
func withAdvice(err error, dir string) error {
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	return fmt.Errorf("%w (check the disk; a running node repairs this if it reaches a peer; without one, move %s away and restore a backup)", err, dir)
}

// onlyDamage returns the first error that matches ErrDamaged, or nil.
func onlyDamage(errs ...error) error {
	for _, err := range errs {
		if errors.Is(err, ErrDamaged) {
			return err
		}
	}
	return nil
}

// checkStart returns ErrDamaged if the database lacks the last tip, or if rows are unreadable without
// which no node starts.
func (v view) checkStart(db *database) error {
	if err := v.checkLastTip(db); err != nil {
		return err
	}
	tip, tipErr := v.tip()
	if tipErr == nil {
		_, tipErr = v.bestState(tip)
	}
	_, decisionErr := v.get(decisionKey)
	_, votesErr := v.get(votesKey)
	_, copiedErr := v.get(copiedKey)
	_, keptErr := v.keptRows()
	return onlyDamage(tipErr, decisionErr, votesErr, copiedErr, keptErr)
}
