package ledger

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// pin is the state of Config.Pin. The pinned block is missing until the best chain contains it. From then on, every
// best chain does, so a reader that finds the pin reached can rely on all that it reads afterwards.
type pin struct {
	hash      chain.Hash                   // zero if there is no pin
	reached   atomic.Pointer[chain.Cursor] // nil while the block is missing; written under the ledger's mu
	onReached func()                       // may be nil

	// descends says of some blocks of side branches whether the pinned block is among their ancestors.
	descends lru.Cache[chain.Hash, bool]
}

// A walk down a side branch leaves its answer at every descentStride-th height. So only the first walk down a branch of
// up to a million blocks reads more than that many headers, wherever the later ones begin.
const (
	descentStride = 128
	keptDescents  = 8192
)

// ErrLacksPin refuses blocks and transactions while the pinned block is missing. It blames nobody, because the sender
// may not have the pin.
var ErrLacksPin = fmt.Errorf("%w: the node is waiting for its trusted block", chain.ErrPolicy)

// Pin returns the block of Config.Pin, or zero. While that block is missing, the result has only its hash. Pin never blocks.
func (l *Ledger) Pin() (block chain.Cursor, isMissing bool) {
	if reached := l.pin.reached.Load(); reached != nil {
		return *reached, false
	}
	return chain.Cursor{Hash: l.pin.hash}, l.pin.hash != chain.Hash{}
}

// LacksPin reports whether the pinned block is missing, in which case the best chain may be the very one that the pin
// is meant to refuse. The ledger then takes no transactions, and from gossip only the pinned block. LacksPin never blocks.
func (l *Ledger) LacksPin() bool {
	_, isMissing := l.Pin()
	return isMissing
}

// AdoptPin moves to the best chain that contains the pinned block if that is stored, whatever the work of the others.
// Open and AddBlocks do that by themselves, unless the store is damaged, so call AdoptPin after a repair.
func (l *Ledger) AdoptPin() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.adoptPin()
}

// adoptPin is AdoptPin with mu held.
func (l *Ledger) adoptPin() error {
	if !l.LacksPin() {
		return nil
	}
	info, err := l.store.BlockInfo(l.pin.hash)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = l.finality.moveTo(info.Header.Cursor(), nil)
	}
	if errors.Is(err, store.ErrDamaged) {
		// The store has noted the damage, and can be repaired in place. An error of Open would make the node give up a
		// store that may have the only copy of the pinned branch.
		l.log.Warn("cannot move to the trusted block until the store is repaired", "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot follow the trusted block (check its hash): %w", err)
	}
	if l.pin.onReached != nil {
		l.pin.onReached()
	}
	l.pin.reached.Store(new(info.Header.Cursor()))
	l.changed.Notify()
	return nil
}

// checkPin refuses the children of a stored block whose chain lacks the pinned block, once that is reached.
func (l *Ledger) checkPin(parent chain.Hash) error {
	pinned := l.pin.reached.Load()
	if pinned == nil || parent == l.Tip().Tip.Hash {
		return nil
	}
	descends, err := l.pin.isAncestorOf(parent, l.store)
	if errors.Is(err, store.ErrNotFound) {
		return nil // The parent is unknown, or has passed this check and is not stored yet.
	}
	if err == nil && !descends {
		err = fmt.Errorf("%w: it does not descend from the trusted block %d", chain.ErrPolicy, pinned.Height)
	}
	return err
}

// headerReader is the part of the store that a walk down a branch needs.
type headerReader interface {
	BlockInfo(chain.Hash) (store.BlockInfo, error)
	OnBestChain(chain.Cursor) (bool, error)
}

// isAncestorOf reports whether the chain that ends in a stored block contains the pinned one, which has to be reached.
func (p *pin) isAncestorOf(tip chain.Hash, headers headerReader) (bool, error) {
	pinHeight := p.reached.Load().Height
	marks := []chain.Hash{tip}
	at := tip
	descends, isKnown := p.descends.Get(at)
	for !isKnown {
		info, err := headers.BlockInfo(at)
		if err != nil {
			return false, err
		}
		if info.Header.Height <= pinHeight {
			descends = at == p.hash
			break
		}
		if descends, err = headers.OnBestChain(info.Header.Cursor()); err != nil {
			return false, err
		}
		if descends {
			break
		}
		if info.Header.Height%descentStride == 0 {
			marks = append(marks, at)
		}
		at = info.Header.PrevHash
		descends, isKnown = p.descends.Get(at)
	}
	for _, hash := range slices.Backward(marks) { // The highest ones come last, and so stay longest.
		p.descends.Add(hash, descends)
	}
	return descends, nil
}

// noteStaged spares the next batch of a side branch the walk down this one, all of whose blocks have passed checkPin.
func (p *pin) noteStaged(staged []stagedBlock) {
	if p.reached.Load() == nil || len(staged) == 0 {
		return
	}
	if last := staged[len(staged)-1]; !last.stored {
		p.descends.Add(last.Hash, true)
	}
}
