package app

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// ErrRebuilding is the error of Read after the state was found damaged, until Run has built it again
// from the chain. Wait and Sync wait for that.
var ErrRebuilding = errors.New("the state was damaged, and the application is building it again from the chain: try again later")

// damagedDir has a damaged state until the new one has caught up with the node.
const damagedDir = "state.damaged"

func (d *database) path(name string) string { return d.lock.FS().PathJoin(d.dir, name) }

// setAside moves the closed state out of the way. If one was set aside already, this one was never whole.
func (d *database) setAside(cause error) error {
	d.log.Warn("the state is damaged; building it again from the chain", "error", cause,
		"hint", "check the disk; if Apply has changed since it got these transactions, the new state differs from the old one")
	files := d.lock.FS()
	if _, err := files.Stat(d.path(damagedDir)); err == nil {
		return files.RemoveAll(d.path(databaseDir))
	}
	return errors.Join(files.Rename(d.path(databaseDir), d.path(damagedDir)), datadir.SyncDir(files, d.dir))
}

// discard replaces a damaged state by an empty one, after the reads that are under way.
func (d *database) discard(genesis chain.Hash) error {
	d.mu.Lock()
	d.rebuilding, d.reached = true, max(d.reached, d.at.Height)
	d.at = position{Hash: genesis}
	d.mu.Unlock()
	d.readers.Wait()
	cause := d.Damage()
	return d.Replace(func() error { return d.setAside(cause) })
}

// followAndRebuild is follow, and begins again with an empty state after damage.
func (a *App) followAndRebuild(ctx context.Context) error {
	for {
		err := a.follow(ctx)
		if !errors.Is(err, pebbledb.ErrDamaged) || a.db.Failure() != nil {
			return err
		}
		if err := a.db.discard(a.rules.Genesis().Hash); err != nil {
			return err
		}
	}
}

// endRebuild lets reads in again once the state has all that is final on a synced node.
func (a *App) endRebuild(ctx context.Context) {
	d := a.db
	d.mu.RLock()
	rebuilding := d.rebuilding
	d.mu.RUnlock()
	if !rebuilding {
		return
	}
	final, ok := a.awaitReadyNode(ctx)
	for changed := a.changed.Next(); ok && d.height() < final; changed = a.changed.Next() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	if !ok {
		return
	}
	if err := d.lock.FS().RemoveAll(d.path(damagedDir)); err != nil {
		d.log.Warn("cannot remove the damaged state", "error", err)
	}
	d.mu.Lock()
	d.rebuilding = false
	d.mu.Unlock()
	d.log.Info("the state is whole again", "height", final)
	a.changed.Notify()
}
