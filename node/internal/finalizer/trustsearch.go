package finalizer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// keptSearches is of how many peers an interrupted search is kept.
const keptSearches = 16

// trustSearch is what the headers of one chain have shown so far. The hashes link them, so it stays true whichever
// peer sends the rest.
type trustSearch struct {
	peer    peer.ID
	from    chain.Hash     // the parent of the first header
	last    chain.Cursor   // the last header
	trusted chain.Cursor   // the trusted block, or zero if it is not among them
	decided []chain.Cursor // the blocks of decisions that are among them
}

// canGoOn reports whether a search has seen the blocks of all decisions that it has passed, and not the last one.
func (s *trustSearch) canGoOn(from chain.Hash, decided []chain.Cursor) bool {
	isMissed := func(c chain.Cursor) bool { return c.Height <= s.last.Height && !slices.Contains(s.decided, c) }
	return s.from == from && s.last.Height < decided[len(decided)-1].Height && !slices.ContainsFunc(decided, isMissed)
}

// trustSearches keeps the searches whose streams have broken, because the headers of an old ledger take hours. There is
// one for each peer, so that a peer with another chain does not undo the others. It is safe for concurrent use.
type trustSearches struct {
	mu   sync.Mutex
	list []trustSearch // the latest last; guarded by mu
}

// usable returns the searches that can go on towards some decisions, the furthest first.
func (t *trustSearches) usable(from chain.Hash, decided []chain.Cursor) []trustSearch {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(t.list), func(s trustSearch) bool { return !s.canGoOn(from, decided) })
	slices.SortFunc(list, func(a, b trustSearch) int { return cmp.Compare(b.last.Height, a.last.Height) })
	return list
}

func (t *trustSearches) keep(search trustSearch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.list = slices.DeleteFunc(t.list, func(s trustSearch) bool { return s.peer == search.peer })
	t.list = append(t.list[max(len(t.list)+1-keptSearches, 0):], search)
}

// findTrusted reads a peer's headers from a block up to that of the last decision. It leaves out those that an earlier
// call has read, from any peer.
func (f *Finalizer) findTrusted(ctx context.Context, id peer.ID, from chain.Hash, decisions []chain.Handover) (trusted chain.Cursor, err error) {
	if len(decisions) == 0 {
		return trusted, errors.New("it has no later final block")
	}
	var decided []chain.Cursor
	for _, d := range decisions {
		decided = append(decided, d.Block())
	}
	earlier := f.trust.searches.usable(from, decided)
	var locator []chain.Hash
	for _, s := range earlier {
		locator = append(locator, s.last.Hash)
	}

	search := trustSearch{from: from}
	err = f.net.FetchHashes(ctx, id, append(locator, from), decided[len(decided)-1], func(block chain.Cursor, parent chain.Hash) {
		if i := slices.Index(locator, parent); i >= 0 && search.last.Height == 0 {
			search = earlier[i]
			search.decided = slices.Clone(search.decided)
		}
		search.last = block
		if block.Hash == f.cfg.Trust {
			search.trusted = search.last
		}
		if slices.Contains(decided, search.last) {
			search.decided = append(search.decided, search.last)
		}
	})
	if err != nil {
		if search.last.Height > 0 {
			search.peer = id
			f.trust.searches.keep(search)
		}
		return trusted, err
	}
	isMissing := func(c chain.Cursor) bool { return !slices.Contains(search.decided, c) }
	if search.trusted.Height == 0 || slices.ContainsFunc(decided, isMissing) {
		return trusted, errors.New("its final blocks and the trusted block are not of one chain")
	}
	return search.trusted, nil
}
