// Package governancelog logs the changes of a chain's validators and organisations when they are final.
//
// It compares states instead of following blocks. A restart therefore repeats nothing, and a node that has caught up logs
// one line for all that it has missed.
package governancelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// Store is the part of store.Store from which a Watcher reads the organisations.
type Store interface {
	Account(chain.Address) (chain.Account, error)
	History(a chain.Address, before *store.TxPos, limit int) ([]store.Location, error)
	UndoData(block chain.Hash) (chain.Diff, error)
}

// Config is what a Watcher needs of its node.
type Config struct {
	Logger           *slog.Logger
	Store            Store
	HasOrganisations bool
	Final            func() chain.Final
	IsSynced         func() bool
}

// Watcher logs the changes. It is for one goroutine.
type Watcher struct {
	cfg  Config
	last *state // nil until the store could be read
}

// state is who governs and who writes at a final block.
type state struct {
	block         chain.Cursor
	validators    chain.Validators
	organisations map[string]chain.Address // the administration keys; "" after a removal
}

// New returns a Watcher of the changes after the block that is final now.
func New(cfg Config) *Watcher {
	w := &Watcher{cfg: cfg}
	w.update()
	return w
}

// Run looks for changes once a second until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	for tick := time.Tick(time.Second); ; {
		select {
		case <-ctx.Done():
			w.compare() // The next start would take the new state for granted.
			return
		case <-tick:
			w.update()
		}
	}
}

func (w *Watcher) update() {
	if w.last == nil || w.cfg.Final().Cursor != w.last.block && w.cfg.IsSynced() {
		w.compare()
	}
}

func (w *Watcher) compare() {
	final := w.cfg.Final()
	organisations, err := w.organisationsAt(final.Height)
	if err != nil { // The next call tries again, and a damaged store has a check of its own.
		w.cfg.Logger.Debug("cannot read the organisations", "error", err)
		return
	}
	now := &state{final.Cursor, final.Validators, organisations}
	if w.last != nil {
		changes := slices.Concat(organisationChanges(w.last.organisations, now.organisations), validatorChanges(w.last.validators, now.validators))
		if len(changes) > 0 {
			w.cfg.Logger.Info("the validators or organisations have changed", "changes", strings.Join(changes, "; "), "final", final.Height)
		}
	}
	w.last = now
}

// organisationsAt takes the system account at the tip, and undoes the governance transactions above a height.
func (w *Watcher) organisationsAt(height uint64) (map[string]chain.Address, error) {
	if !w.cfg.HasOrganisations {
		return nil, nil
	}
	st := w.cfg.Store
	atTip, err := st.Account(chain.SystemAddress)
	if err != nil {
		return nil, err
	}
	account := atTip
	var before *store.TxPos
	for {
		latest, err := st.History(chain.SystemAddress, before, 1)
		if err != nil {
			return nil, err
		}
		if len(latest) == 0 || latest[0].Height <= height {
			break
		}
		diff, err := st.UndoData(latest[0].Block)
		if err != nil {
			return nil, err
		}
		for _, change := range diff {
			if change.Address == chain.SystemAddress {
				account = change.Old
			}
		}
		before = &store.TxPos{Height: latest[0].Height}
	}
	// A reorg may have taken a block away after its change was read, and before it could be undone.
	again, err := st.Account(chain.SystemAddress)
	if err != nil {
		return nil, err
	}
	if again != atTip {
		return nil, errors.New("the system account has changed meanwhile")
	}
	system, err := chain.ReadSystemAccount(func(chain.Address) (chain.Account, error) { return account, nil })
	if err != nil {
		return nil, err
	}
	return system.Organisations, nil
}

func organisationChanges(before, after map[string]chain.Address) (changes []string) {
	for _, name := range slices.Sorted(maps.Keys(after)) { // A removed organisation keeps its entry.
		switch key := after[name]; {
		case key == before[name]:
		case key == "":
			changes = append(changes, "removed the organisation "+name)
		case before[name] == "":
			changes = append(changes, "admitted the organisation "+name)
		default:
			changes = append(changes, fmt.Sprintf("replaced the administration key of %s by %s", name, key))
		}
	}
	return changes
}

func validatorChanges(before, after chain.Validators) (changes []string) {
	for _, address := range slices.Sorted(maps.Keys(after)) {
		switch power := after[address]; {
		case power == before[address]:
		case address == ending.Address: // It is nobody's node, and the end of a ledger has a line of its own.
		case before[address] == 0:
			changes = append(changes, fmt.Sprintf("added the validator %s with power %d", address, power))
		default:
			changes = append(changes, fmt.Sprintf("gave the validator %s power %d", address, power))
		}
	}
	for _, address := range slices.Sorted(maps.Keys(before)) {
		if after[address] == 0 {
			changes = append(changes, "removed the validator "+string(address))
		}
	}
	return changes
}
