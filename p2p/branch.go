package p2p

import (
	"context"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// maxSideBranch is how many blocks are fetched one by one, from a peer whose best chain lacks them.
const maxSideBranch = 100

// FetchBranch fetches a block, and those before it that are missing here, and adds them to
// the ledger, whatever their work.
func (n *Network) FetchBranch(ctx context.Context, id peer.ID, to chain.Cursor) error {
	if to.Height == 0 || n.fetchBackwards(ctx, id, to.Hash, 1) == nil {
		return nil
	}
	locator, err := n.ledger.Locator()
	if err != nil {
		return err
	}
	var hashes []chain.Hash
	if n.FetchHeaders(ctx, id, locator, to, func(h *chain.Header) { hashes = append(hashes, h.Hash) }) != nil {
		return n.fetchBackwards(ctx, id, to.Hash, maxSideBranch)
	}
	for len(hashes) > 0 {
		if has, err := n.ledger.Has(hashes[0]); err != nil {
			return err
		} else if has {
			hashes = hashes[1:]
			continue
		}
		blocks, err := n.FetchBlocks(ctx, id, hashes[:min(len(hashes), chainsync.MaxBlocks)])
		if err == nil {
			err = n.addFetched(id, blocks)
		}
		if err != nil {
			return err
		}
		hashes = hashes[len(blocks):]
	}
	return nil
}

// fetchBackwards fetches a block and its missing ancestors, if these are at most limit blocks.
func (n *Network) fetchBackwards(ctx context.Context, id peer.ID, hash chain.Hash, limit int) error {
	for branch := []*chain.Block(nil); ; {
		switch has, err := n.ledger.Has(hash); {
		case err != nil || has && branch == nil:
			return err
		case has:
			slices.Reverse(branch)
			return n.addFetched(id, branch)
		case len(branch) == limit:
			return fmt.Errorf("block %s is not on the best chain of peer %s", branch[0].Hash, id)
		}
		blocks, err := n.FetchBlocks(ctx, id, []chain.Hash{hash})
		if err != nil {
			return err
		}
		branch, hash = append(branch, blocks[0]), blocks[0].PrevHash
	}
}

// FetchBlocks returns the first blocks of a list from a peer, at least one. It does not add them to the ledger.
func (n *Network) FetchBlocks(ctx context.Context, id peer.ID, hashes []chain.Hash) ([]*chain.Block, error) {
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

// FetchHeaders calls visit for each header of a peer's best chain, from the child of a block of the
// locator up to another block. If it returns nil, all of them lead to that block.
func (n *Network) FetchHeaders(ctx context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor, visit func(*chain.Header)) error {
	return n.walkHeaders(ctx, id, locator, to, n.rules.DecodeHeader, visit)
}

// walkHeaders is FetchHeaders with another decoder, which has to check each header's hash.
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
