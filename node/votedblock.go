package node

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// votedBlock is the last block that a validator has voted to be final, or knew to be final when it voted.
type votedBlock struct {
	chain.Cursor
	seq uint64 // of the decision
}

// loadVotedBlock notes if the store lacks a block that it had at the last vote. The votes are synced,
// so they show a loss that nothing in the chain's directory shows after a power failure.
func (n *Node) loadVotedBlock() {
	r, _ := (&finalizer.VoteFile{FS: n.cfg.FS, Dir: n.cfg.dir}).Load() // the finalizer reports errors
	if r == nil || r.Genesis != n.cfg.rules.Genesis().Hash {
		return
	}
	for _, recovery := range n.cfg.rules.Recoveries {
		if recovery.Seq > r.Recovery {
			return // it ends what came before
		}
	}
	n.hasVotes = true
	if c := r.Previous; c != nil {
		n.voted.Store(&votedBlock{chain.Cursor{Height: c.Height, Hash: c.Block}, c.Seq})
	}
	for _, v := range r.Votes {
		if v.Step == chain.Finalize && v.From == r.Address {
			n.voted.Store(&votedBlock{chain.Cursor{Height: v.Height, Hash: v.Block}, v.Seq})
		}
	}
}

// lacksVotedBlock returns why the votes of this validator show that its store is out of date, or "".
func (n *Node) lacksVotedBlock() string {
	voted := n.voted.Load()
	if voted == nil {
		return ""
	}
	if has, err := n.store.Has(voted.Hash); has || n.ledger.Final().Seq >= voted.seq {
		n.voted.Store(nil)
		return ""
	} else if err != nil {
		return "" // the damage is reported
	}
	why := fmt.Sprintf("its votes name block %d as final, which its store does not have", voted.Height)
	if replaced := datadir.ReplacedDatabases(n.cfg.FS, n.cfg.dir); len(replaced) > 0 {
		why += ", but which may be in " + strings.Join(replaced, " or ") + " in its data directory"
	}
	return why
}
