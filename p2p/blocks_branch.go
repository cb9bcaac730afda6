package p2p

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// maxSideBranch is how many blocks are fetched one by one, from a peer whose best chain lacks them.
	maxSideBranch = 100
	// keptBranchBytes is how much of such a branch stays in memory until its start is found. The rest
	// is fetched again.
	keptBranchBytes = 1 << 20
	// shortBranch is how many blocks are fetched without waiting for a turn, because votes may wait for them.
	shortBranch = 2
	// turnPatience is how long a peer may take for its answer before the next fetch gets the turn.
	turnPatience = time.Second
)

// branchTurns lets one fetch of a long branch proceed at a time. All peers name the same certified block, so
// a node that is behind would otherwise hold the same blocks once for each peer. Validators and bootstrap peers have a
// turn of their own, which strangers cannot delay.
type branchTurns struct{ known, others chan struct{} }

func newBranchTurns() branchTurns {
	return branchTurns{known: make(chan struct{}, 1), others: make(chan struct{}, 1)}
}

// FetchBranch fetches a block, and those before it that are missing here, and adds them to
// the ledger, whatever their work. It is meant for blocks that validators vote for, so a producer on a slow link waits
// for it. Once it sees that a conflicting block is final, it returns chain.ErrPolicy, as the ledger would.
func (n *Network) FetchBranch(ctx context.Context, id peer.ID, to chain.Cursor) error {
	if has, err := n.ledger.Has(to.Hash); has || err != nil || to.Height == 0 {
		return err
	}
	ctx = context.WithValue(ctx, votedKey{}, true)
	if to.Height > n.ledger.Tip().Tip.Height+shortBranch {
		return n.fetchByHeaders(ctx, id, to)
	}
	last, err := n.fetchOne(ctx, id, to) // Mostly, no other block is missing.
	if err != nil || last.Height != to.Height {
		return n.fetchByHeaders(ctx, id, to)
	}
	if err := n.fetchByHeaders(ctx, id, parentOf(last)); err != nil {
		return err
	}
	return n.addFetched(id, []*chain.Block{last})
}

func parentOf(b *chain.Block) chain.Cursor {
	return chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
}

func (n *Network) fetchOne(ctx context.Context, id peer.ID, block chain.Cursor) (*chain.Block, error) {
	var blocks []*chain.Block
	err := n.unlessRuledOut(ctx, downloads.BranchOf(block), func(ctx context.Context) (err error) {
		blocks, err = n.FetchBlocks(ctx, id, []chain.Hash{block.Hash})
		return err
	})
	if err != nil {
		return nil, err
	}
	return blocks[0], nil
}

// fetchByHeaders fetches and adds a branch, after it has asked which blocks lead to its end.
func (n *Network) fetchByHeaders(ctx context.Context, id peer.ID, to chain.Cursor) error {
	if has, err := n.ledger.Has(to.Hash); has || err != nil {
		return err
	}
	if downloads.BranchOf(to).IsRuledOut(n.ledger) {
		return errRuledOut
	}
	locator, err := n.ledger.Locator()
	if err != nil {
		return err
	}
	var hashes []chain.Hash
	if n.FetchHashes(ctx, id, locator, to, func(block chain.Cursor, _ chain.Hash) { hashes = append(hashes, block.Hash) }) != nil {
		return n.fetchBackwards(ctx, id, to)
	}
	return n.fetchForwards(ctx, id, downloads.Branch{Hashes: hashes, Height: to.Height})
}

// fetchForwards fetches and adds the missing blocks of a branch, one answer at a time.
func (n *Network) fetchForwards(ctx context.Context, id peer.ID, branch downloads.Branch) error {
	return n.unlessRuledOut(ctx, branch, func(ctx context.Context) (err error) {
		for hashes := branch.Hashes; len(hashes) > 0 && err == nil; {
			hashes, err = n.fetchNext(ctx, id, hashes)
		}
		return err
	})
}

var errRuledOut = fmt.Errorf("%w: another branch has become final", chain.ErrPolicy)

// votedKey marks the context of a request for blocks that validators have voted for.
type votedKey struct{}

// unlessRuledOut runs the fetch of a branch for as long as that branch can become final.
func (n *Network) unlessRuledOut(ctx context.Context, branch downloads.Branch, fetch func(context.Context) error) error {
	if branch.IsRuledOut(n.ledger) {
		return errRuledOut
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := branch.Watch(ctx, n.ledger, cancel)
	defer stop()
	err := fetch(ctx)
	if errors.Is(err, context.Canceled) && branch.IsRuledOut(n.ledger) {
		return errRuledOut
	}
	return err
}

// fetchNext fetches and adds the first missing blocks of a branch, and returns the hashes after them.
func (n *Network) fetchNext(ctx context.Context, id peer.ID, hashes []chain.Hash) (rest []chain.Hash, err error) {
	if hashes, err = n.skipStored(hashes); err != nil {
		return nil, err
	}
	endTurn := func() {}
	if len(hashes) > shortBranch {
		if endTurn, err = n.awaitTurn(ctx, id); err != nil {
			return nil, err
		}
	}
	defer endTurn()
	if hashes, err = n.skipStored(hashes); err != nil || len(hashes) == 0 { // those of the turns before
		return nil, err
	}
	slow := time.AfterFunc(turnPatience, endTurn)
	blocks, err := n.FetchBlocks(ctx, id, hashes)
	slow.Stop()
	if err != nil {
		return nil, err
	}
	return hashes[len(blocks):], n.addFetched(id, blocks)
}

// awaitTurn waits until blocks may be fetched from a peer. The function that ends the turn may be
// called more than once.
func (n *Network) awaitTurn(ctx context.Context, id peer.ID) (end func(), err error) {
	turn := n.branchTurns.others
	if n.isKnown(id) {
		turn = n.branchTurns.known
	}
	select {
	case turn <- struct{}{}:
		return sync.OnceFunc(func() { <-turn }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// skipStored returns the hashes of a branch from the first block on that is missing here.
func (n *Network) skipStored(hashes []chain.Hash) ([]chain.Hash, error) {
	for i, hash := range hashes {
		if has, err := n.ledger.Has(hash); err != nil || !has {
			return hashes[i:], err
		}
	}
	return nil, nil
}

// fetchBackwards fetches a block and its missing ancestors, if these are at most maxSideBranch blocks.
func (n *Network) fetchBackwards(ctx context.Context, id peer.ID, last chain.Cursor) error {
	var kept []*chain.Block  // the oldest blocks so far, parents first
	var dropped []chain.Hash // the blocks after those, likewise
	size := 0
	for next := last; ; {
		has, err := n.ledger.Has(next.Hash)
		if err != nil || has && kept == nil {
			return err
		}
		if has {
			break
		}
		if len(kept)+len(dropped) == maxSideBranch {
			return fmt.Errorf("block %s is not on the best chain of peer %s", last.Hash, id)
		}
		b, err := n.fetchOne(ctx, id, next)
		if err != nil {
			return err
		}
		kept = slices.Insert(kept, 0, b)
		size += len(b.Raw())
		for size > keptBranchBytes && len(kept) > 1 {
			newest := kept[len(kept)-1]
			kept = slices.Delete(kept, len(kept)-1, len(kept))
			dropped = slices.Insert(dropped, 0, newest.Hash)
			size -= len(newest.Raw())
		}
		next = parentOf(b)
	}
	if err := n.addFetched(id, kept); err != nil {
		return err
	}
	return n.fetchForwards(ctx, id, downloads.Branch{Hashes: dropped, Height: last.Height})
}

// FetchBlocks returns the first blocks of a list from a peer, at least one, and no more than
// Config.Ahead allows. It does not add them to the ledger.
func (n *Network) FetchBlocks(ctx context.Context, id peer.ID, hashes []chain.Hash) ([]*chain.Block, error) {
	if len(hashes) == 0 {
		return nil, nil
	}
	blocks, err := n.sync.FetchBlocks(ctx, chainsync.Peer{ID: id}, hashes)
	if len(blocks) > 0 {
		return blocks, nil
	}
	if err == nil {
		err = fmt.Errorf("peer %s does not have block %s", id, hashes[0])
	}
	return nil, err
}

func (n *Network) addFetched(id peer.ID, blocks []*chain.Block) error {
	_, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromSync, Peer: id.String()}, blocks...)
	return err
}

// FetchHashes calls visit with the height, the hash and the parent of each block of a peer's best chain, from the child
// of a block of the locator up to another block. If it returns nil, all of them lead to that block. It checks no
// signatures, because hashes do not cover them, which makes it much faster on a chain with validators.
func (n *Network) FetchHashes(ctx context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor, visit func(block chain.Cursor, parent chain.Hash)) error {
	return n.walkHeaders(ctx, id, locator, to, n.unsigned.DecodeHeader, func(h *chain.Header) { visit(h.Cursor(), h.PrevHash) })
}

// walkHeaders calls visit for each header of the blocks that FetchHashes describes. decode has to check each header's hash.
func (n *Network) walkHeaders(ctx context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor, decode func([]byte) (chain.Header, error), visit func(*chain.Header)) error {
	var last chain.Cursor
	for last.Height < to.Height {
		before := last
		err := n.client.AskHeaders(ctx, chainsync.Peer{ID: id}, locator, func(line []byte) error {
			if last.Height >= to.Height {
				return nil
			}
			h, err := decode(line)
			if err != nil {
				return err
			}
			if !slices.Contains(locator, h.PrevHash) || h.Height <= last.Height {
				return fmt.Errorf("header %s of peer %s does not follow the one before", h.Hash, id)
			}
			last, locator = h.Cursor(), []chain.Hash{h.Hash}
			visit(&h)
			return nil
		})
		if err != nil {
			return err
		}
		if last == before {
			break
		}
	}
	if last != to {
		return fmt.Errorf("block %d %s is not on the best chain of peer %s", to.Height, to.Hash, id)
	}
	return nil
}
