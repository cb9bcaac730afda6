package api

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// concerns reports whether the client gets a transaction.
func (f *follower) concerns(tx *chain.Transaction) bool {
	return f.filter.Account == "" || tx.From == f.filter.Account || tx.To == f.filter.Account
}

// nextStep returns the next block to send or to revert, if there is one. The position is always the last block that was
// sent, so exactly those that were sent get a revert, and a resumed stream needs no other state.
func (f *follower) nextStep() ([]chain.Step, error) {
	ledger := f.node.Ledger()
	if f.filter.Confirmations == 0 {
		steps, _, err := ledger.Since(f.at, 1) // a block may have 8 MiB
		return steps, err
	}
	path, err := ledger.PathToConfirmed(f.at, f.filter.Confirmations, 1)
	if err != nil || !path.Revert && len(path.Apply) == 0 {
		return nil, err
	}
	hash := f.at.Hash
	if !path.Revert {
		hash = path.Apply[0]
	}
	b, err := ledger.Store().Block(hash)
	if err != nil {
		return nil, fmt.Errorf("read block %s: %w", hash, err)
	}
	return []chain.Step{{Revert: path.Revert, Block: b}}, nil
}

// dataOf returns the data of the event for a step.
func (f *follower) dataOf(step chain.Step) []byte {
	switch {
	case f.filter.Account != "":
		return newEvent(client.EventBlock, client.NewAccountBlock(step.Block, f.filter.Account)).Data
	case step.Revert || f.headers:
		return step.Block.Header.Canonical()
	}
	return step.Block.Raw()
}
