package node

import (
	"bytes"
	"context"
	"errors"
	"os"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node/newfile"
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
	fs, path := d.cfg.FS, d.cfg.path(ending.MarkerFile)
	old, err := readFile(fs, path, ending.MaxMarkerBytes)
	isAbsent := errors.Is(err, os.ErrNotExist)
	switch last := ending.LastBlock(d.ledger); {
	case last == nil && isAbsent, last != nil && bytes.Equal(old, last.Marker()):
		return
	case last == nil:
		err = fs.Remove(path)
	default:
		err = newfile.Replace(fs, path, last.Marker())
	}
	if err != nil {
		d.cfg.Logger.Warn("cannot note whether the ledger has ended", "path", path, "error", err)
	}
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
		if !sleep(ctx, 200*time.Millisecond) { // A busy chain changes all the time.
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}
