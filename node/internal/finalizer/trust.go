package finalizer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// Keys of former validators can sign decisions for another chain. So a node with a trusted block
// takes decisions and blocks only from a peer whose headers have that block (protocol §12.7).

// maxTrustStall is for how many times askEvery that peer may send no block.
const maxTrustStall = 30

// trust is the way to the trusted block.
type trust struct {
	pending atomic.Bool             // the block is not final here yet
	source  atomic.Pointer[peer.ID] // whose decisions are being followed meanwhile, or nil

	searches trustSearches

	tip     chain.Hash // at the last tick; owned by pollPeers
	stalled int        // ticks since it changed; owned by pollPeers
}

// MaySync reports whether the node may fetch the chain of a peer. It never blocks.
func (f *Finalizer) MaySync(id peer.ID) bool {
	if ending.Holds(f.ledger) {
		return false // A peer that has reopened the ledger has more blocks, which this node would fetch only to refuse them.
	}
	source := f.trust.source.Load()
	return !f.trust.pending.Load() || source != nil && *source == id
}

// AwaitsTrusted returns why the node does not follow the network yet, or "". It never blocks.
func (f *Finalizer) AwaitsTrusted() string {
	switch {
	case !f.trust.pending.Load():
		return ""
	case f.trust.source.Load() != nil:
		return fmt.Sprintf("catching up with the trusted block %s", f.cfg.Trust)
	}
	return fmt.Sprintf("waiting for a peer that has the trusted block %s as a final one (if this lasts, check --trust and --bootstrap, and ask whether the chain has a recovery that this node must adopt)", f.cfg.Trust)
}

// needsSource reports whether no peer has shown the trusted block yet.
func (f *Finalizer) needsSource() bool { return f.trust.pending.Load() && f.trust.source.Load() == nil }

// updateTrust notes when the trusted block has become final.
func (f *Finalizer) updateTrust(final chain.Final) {
	if !f.trust.pending.Load() {
		return
	}
	if info, err := f.ledger.Store().BlockInfo(f.cfg.Trust); err == nil && info.Header.Height <= final.Height {
		if on, _ := f.ledger.Store().OnBestChain(info.Header.Cursor()); on { // after an error, the next call tries again
			f.trust.pending.Store(false)
		}
	}
}

// trySource follows the decisions of a peer if their blocks and the trusted one are of one chain.
func (f *Finalizer) trySource(ctx context.Context, id peer.ID) error {
	final := f.ledger.Final()
	a := &answer{f: f, from: final.ProofStart, certified: final.ProofStart}
	for before := -1; before < len(a.decisions) && (before < 0 || a.endsInHandover()); {
		before = len(a.decisions)
		if err := f.net.AskFinality(ctx, id, finality.Request{Seq: a.certified.Seq + 1}, a.add); err != nil {
			return err
		}
	}
	trusted, err := f.findTrusted(ctx, id, cmp.Or(final.Hash, f.genesis), a.decisions)
	if err != nil {
		return err
	}
	f.certifying.Lock()
	defer f.certifying.Unlock()
	if !f.needsSource() {
		return nil // another peer was faster
	}
	f.ledger.Finality().Trust(trusted)
	if err := f.certify(a); err != nil {
		return err
	}
	f.trust.source.Store(&id)
	f.net.RefreshStatuses() // wakes sync
	return nil
}

// dropStalledSource forgets a source and its decisions if its blocks do not arrive.
func (f *Finalizer) dropStalledSource() {
	f.certifying.Lock()
	defer f.certifying.Unlock()
	t, tip := &f.trust, f.ledger.Tip().Tip.Hash
	source := t.source.Load()
	if t.stalled++; tip != t.tip || source == nil {
		t.tip, t.stalled = tip, 0
	}
	if !t.pending.Load() || source == nil || t.stalled < maxTrustStall && slices.Contains(f.net.Nodes(), *source) {
		return
	}
	t.source.Store(nil)
	f.ledger.Finality().Trust(chain.Cursor{})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.certified = f.ledger.Final().ProofStart
}
