package node

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The file datadir.PinName has the hash of the last pin that the node has reached, and a newline. A pin that is still missing
// may be mistyped, so it lasts only as long as its setting. The pin does not share the file of an invitation's trusted
// block, because beside a trial, that file belongs to the next chain.

// choosePin returns the pin of the settings, or else that of the data directory, or zero.
func (s *settings) choosePin() (chain.Hash, error) {
	if s.Trust != (chain.Hash{}) || s.Unpin {
		return s.Trust, nil
	}
	pin, err := s.readPin()
	if err != nil {
		return pin, fmt.Errorf("pinned block %s: %w; %w", s.path(datadir.PinName), err, nodeerr.ErrPinFile)
	}
	return pin, nil
}

// readPin returns zero if the directory has no pin.
func (s *settings) readPin() (chain.Hash, error) {
	text, err := readFile(s.FS, s.path(datadir.PinName), maxSecretBytes)
	if errors.Is(err, os.ErrNotExist) {
		return chain.Hash{}, nil
	}
	if err != nil {
		return chain.Hash{}, err
	}
	pin, err := input.Hash(string(text))
	if err == nil && pin == (chain.Hash{}) {
		err = errors.New("no block has a hash of zeros")
	}
	return pin, err
}

// keepPin stores the pin that the ledger has just reached. It runs before the node confirms anything by that pin.
func (d *Directory) keepPin() {
	if d.keptPin == d.pin {
		return
	}
	// A damaged store that the node is fetching again did not follow this pin, so its tip may be on a refused branch.
	// That is noted first, because after a crash the pin would no longer be new.
	err := d.lock.ForgetAsideTip()
	if err == nil {
		err = datadir.Replace(d.cfg.FS, d.cfg.path(datadir.PinName), []byte(d.pin.String()+"\n"))
	}
	if err != nil {
		d.cfg.Logger.Warn("cannot store the trusted block, so the next start has to name it again", "hash", d.pin, "error", err)
	}
}

// checkUnpin refuses Config.Unpin where it would have no meaning.
func (s *settings) checkUnpin() error {
	switch {
	case !s.Unpin:
		return nil
	case s.Params.Validators != nil:
		return fmt.Errorf("chain %s has validators, and %w", s.Params.ChainID, nodeerr.ErrNoPin)
	case s.Trust != chain.Hash{}:
		return errors.New("the settings have both Trust and Unpin: set only one of them")
	}
	return nil
}

// unpin does what Config.Unpin asks for.
func (d *Directory) unpin() error {
	if !d.cfg.Unpin {
		return nil
	}
	if d.keptPin != (chain.Hash{}) {
		d.cfg.Logger.Warn("removing the pin, so that the node follows the chain with the most work", "hash", d.keptPin)
	}
	return removePin(d.cfg.FS, d.cfg.dir)
}

func removePin(fs vfs.FS, dir string) error {
	err := fs.Remove(fs.PathJoin(dir, datadir.PinName))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return datadir.SyncDir(fs, dir)
}
