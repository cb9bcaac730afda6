package finalizer

import (
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/store"
)

// A node that has caught up makes its tip final first, and fetches the earlier certificates afterwards. It must not pass
// for a whole copy of the ledger meanwhile. But perhaps no node has them, so this first search has an end. The node
// goes on asking after it.

const (
	// SearchTimeout is how long the first search lasts without progress, with or without peers.
	SearchTimeout = 30 * time.Second
	// minorDelay is by how much a gap may delay the date of a receipt without beginning a search. A node that follows a
	// busy chain misses a few decisions now and then, and its readiness must not flap.
	minorDelay = 5 * time.Second
)

// firstSearch is the state of the first search for the certificates of some gaps.
type firstSearch struct {
	mu       sync.Mutex  // guards all below
	done     uint64      // the search has ended for the gaps up to this decision
	until    uint64      // it is under way for the gaps from there up to this decision
	gaps     []store.Gap // those gaps, the newest first
	progress time.Time   // when they last changed
	isAsking bool        // a request is under way, whose answer counts however slow the link is
}

// ResumeSearch includes the gaps that the store has already, which otherwise begin no search. Call it before Run if the
// node was stopped before its first search had ended.
func (f *Finalizer) ResumeSearch() {
	f.search.mu.Lock()
	defer f.search.mu.Unlock()
	f.search.done = 0
}

// IsSearching reports whether the first search for missing certificates is under way. It waits for no peer.
func (f *Finalizer) IsSearching() bool {
	f.search.mu.Lock()
	defer f.search.mu.Unlock()
	f.updateSearch()
	f.expireSearch()
	return len(f.search.gaps) > 0
}

// updateSearch compares the search with the gaps of the store. The caller holds search.mu.
func (f *Finalizer) updateSearch() {
	s := &f.search
	final := f.ledger.Final().Seq // The store has each gap before its decision is final here.
	if final <= s.done {
		return
	}
	gaps, err := f.gapsAfter(s.done)
	if err != nil { // fillGaps reports it
		return
	}
	for _, g := range gaps {
		if g.Before > s.until && !f.isMinor(g) {
			s.until = g.Before
		}
	}
	gaps = slices.DeleteFunc(gaps, func(g store.Gap) bool { return g.Before > s.until })
	if !slices.Equal(gaps, s.gaps) {
		s.gaps = gaps
		s.progress = time.Now()
	}
	if len(gaps) == 0 {
		s.done = final
	}
}

// gapsAfter returns the gaps that end after a decision, the newest first.
func (f *Finalizer) gapsAfter(seq uint64) ([]store.Gap, error) {
	// Usually there is none, so a store with many old gaps need not read them after each decision.
	newest, err := f.cfg.Store.Gaps(1)
	if err != nil || len(newest) == 0 || newest[0].Before <= seq {
		return nil, err
	}
	gaps, err := f.cfg.Store.Gaps(maxGaps)
	return slices.DeleteFunc(gaps, func(g store.Gap) bool { return g.Before <= seq }), err
}

// isMinor reports whether a gap is known to delay no receipt by more than minorDelay. That of a new node never is.
func (f *Finalizer) isMinor(g store.Gap) bool {
	if g.After == 0 {
		return false
	}
	before, _ := f.cfg.Store.Decisions(g.Before, 1) // Both are empty after an error.
	after, _ := f.cfg.Store.Decisions(g.After, 1)
	if len(before) == 0 || len(after) == 0 {
		return false
	}
	earliest, errEarliest := f.ledger.Store().HeaderAt(after[0].Block().Height + 1)
	latest, errLatest := f.ledger.Store().HeaderAt(before[0].Block().Height)
	return errEarliest == nil && errLatest == nil && latest.Timestamp <= earliest.Timestamp+uint64(minorDelay.Milliseconds())
}

// expireSearch ends a search that has made no progress for SearchTimeout. The caller holds search.mu.
func (f *Finalizer) expireSearch() {
	s := &f.search
	if f.trust.pending.Load() { // The node asks for no certificates yet.
		s.progress = time.Now()
	}
	if len(s.gaps) == 0 || s.isAsking || time.Since(s.progress) < SearchTimeout {
		return
	}
	f.log.Warn("some certificates are still missing, so receipts from this node may get later dates", "gaps", len(s.gaps),
		"hint", "the node keeps asking its peers; connect one that has the whole ledger")
	s.done = s.until
	s.gaps = nil
}

// setAsking notes that a request for certificates begins or has ended.
func (f *Finalizer) setAsking(isAsking bool) {
	f.search.mu.Lock()
	defer f.search.mu.Unlock()
	f.search.isAsking = isAsking
	f.updateSearch()
	f.expireSearch()
}
