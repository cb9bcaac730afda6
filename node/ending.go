package node

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// hasEnded reports whether the validators have ended the ledger. It never blocks.
func (d *Directory) hasEnded() bool { return ending.Holds(d.ledger) }

func (d *Directory) whyEnded() string { return textOf(ending.Err(d.ledger)) }

// updateEndMarker makes ending.MarkerFile agree with the store. The store is always written first, so a crash leaves a
// marker that is out of date until the directory is opened again. A failure is only logged, because the marker is a hint.
func (d *Directory) updateEndMarker() {
	if d.ledger == nil || d.store.ReadOnly() {
		return
	}
	if err := setEndMarker(d.cfg.FS, d.cfg.dir, ending.LastBlock(d.ledger)); err != nil {
		d.cfg.Logger.Warn("cannot note whether the ledger has ended", "dir", d.cfg.dir, "error", err)
	}
}

// setEndMarker writes the marker of a last block, or removes the marker if last is nil.
func setEndMarker(fs vfs.FS, dir string, last *ending.Block) error {
	path := fs.PathJoin(dir, ending.MarkerFile)
	old, err := readFile(fs, path, ending.MaxMarkerBytes)
	switch {
	case last == nil && errors.Is(err, os.ErrNotExist):
		return nil
	case last == nil:
		return fs.Remove(path)
	case bytes.Equal(old, last.Marker()):
		return nil
	}
	return datadir.Replace(fs, path, last.Marker())
}

// markRestored writes the marker into a directory whose restored chain has ended, before any node has opened it.
func markRestored(lock *store.Lock, dir string, rules *chain.Rules) (err error) {
	if rules.Params.Validators == nil {
		return nil
	}
	st, err := store.Open(lock, rules, store.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	l, err := ledger.Open(st, rules, ledger.Config{})
	if err != nil {
		return err
	}
	return setEndMarker(lock.FS(), dir, ending.LastBlock(l))
}

// watchEnd waits until the ledger has ended or ctx does. A running node cannot leave the end again.
func (n *Node) watchEnd(ctx context.Context) {
	for {
		changed := n.ledger.Changed()
		if last := ending.LastBlock(n.ledger); last != nil {
			n.updateEndMarker()
			n.policy.update()
			n.log.Info("the ledger has ended, and this node serves it as an archive", "height", last.Height, "hash", last.Hash)
			return
		}
		if !waits.Sleep(ctx, 200*time.Millisecond) { // A busy chain changes all the time.
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
