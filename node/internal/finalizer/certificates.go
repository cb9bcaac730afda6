package finalizer

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// A node fetches the certificates that it has missed, so that its receipts have the same dates as
// those of other nodes (protocol §12.8).

const (
	// maxGaps is how many gaps, the newest, the node tries to fill.
	maxGaps = 1000
	// firstGapPause is the time until the same peers are asked for the second time.
	firstGapPause = 4 * askEvery
	// maxGapPause is the longest time until the same peers are asked again. Perhaps no node has
	// the certificates.
	maxGapPause = time.Hour
)

// answerRange returns the first kept certificates of a range, without handovers.
func (f *Finalizer) answerRange(r finality.RangeRequest) ([][]byte, error) {
	if r.Before <= r.After+1 {
		return nil, nil
	}
	list, err := f.cfg.Store.Decisions(r.After+1, int(min(r.Before-r.After-1, finality.MaxRangeLines)))
	list = slices.DeleteFunc(list, func(d chain.Handover) bool { return d.After().Seq >= r.Before || d.After().Validators != nil })
	return finality.Decisions(finality.Request{}, list, nil), err
}

// gapSearch is how far the search for the certificates of one gap has come.
type gapSearch struct {
	asked map[peer.ID]bool
	pause time.Duration
	again time.Time // when asked is cleared
}

// nextPeer returns a peer that was not asked lately, a validator if there is one, or "".
func (s *gapSearch) nextPeer(peers []peer.ID, validators chain.Validators) (next peer.ID) {
	if now := time.Now(); now.After(s.again) {
		s.pause = min(max(2*s.pause, firstGapPause), maxGapPause)
		s.asked, s.again = map[peer.ID]bool{}, now.Add(s.pause)
	}
	for _, i := range rand.Perm(len(peers)) {
		if id := peers[i]; !s.asked[id] && (next == "" || validators[chain.Address(id.String())] > 0) {
			next = id
		}
	}
	s.asked[next] = true
	return next
}

// fillGaps fills the gaps of the store until ctx ends. It repeats one fruitless request a second at most.
func (f *Finalizer) fillGaps(ctx context.Context) error {
	searches := map[store.Gap]*gapSearch{}
	for ctx.Err() == nil {
		decided := f.ledger.Changed()
		goOn, err := f.fillGap(ctx, searches)
		pause := askEvery
		if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrFailed) {
			f.log.Error("cannot keep certificates for receipts", "error", err)
			pause = time.Minute
		}
		if !goOn {
			waits.Sleep(ctx, pause)
			f.awaitGap(ctx, decided)
		}
	}
	return nil
}

// awaitGap lets an idle node sleep: without a gap, it waits until the ledger has changed.
func (f *Finalizer) awaitGap(ctx context.Context, changed <-chan struct{}) {
	if gaps, err := f.cfg.Store.Gaps(1); err == nil && len(gaps) == 0 {
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(time.Minute):
		}
	}
}

// fillGap asks at most one peer, and reports whether the next request may follow at once. It may if a gap has changed, or
// is in its first round of requests. Otherwise, a few gaps that no peer can fill would use up the time of the first search.
func (f *Finalizer) fillGap(ctx context.Context, searches map[store.Gap]*gapSearch) (goOn bool, err error) {
	gaps, err := f.cfg.Store.Gaps(maxGaps)
	if err != nil || len(gaps) == 0 || f.halted() != nil || f.trust.pending.Load() {
		return false, err
	}
	maps.DeleteFunc(searches, func(g store.Gap, _ *gapSearch) bool { return !slices.Contains(gaps, g) })
	peers := f.net.Nodes()
	for _, g := range gaps {
		if searches[g] == nil {
			searches[g] = &gapSearch{}
			if changed, err := f.cfg.Store.FillGap(ctx, g, nil); changed || err != nil { // its blocks may all be empty
				return changed, err
			}
		}
		if id := searches[g].nextPeer(peers, f.ledger.Final().Validators); id != "" {
			changed, err := f.fetchCertificates(ctx, id, g)
			return err == nil && (changed || searches[g].pause == firstGapPause), err
		}
	}
	return false, nil
}

func (f *Finalizer) fetchCertificates(ctx context.Context, id peer.ID, g store.Gap) (changed bool, err error) {
	f.setAsking(true)
	defer f.setAsking(false)
	certificates, err := f.net.AskCertificates(ctx, id, finality.RangeRequest(g))
	if err != nil {
		f.log.Debug("cannot fetch certificates", "peer", id, "error", err)
	}
	certificates = slices.DeleteFunc(certificates, func(c *chain.Certificate) bool { return !f.isCredible(id, c) })
	if len(certificates) == 0 {
		return false, nil
	}
	if changed, err = f.cfg.Store.FillGap(ctx, g, certificates); errors.Is(err, chain.ErrInvalid) {
		f.log.Debug("certificates of a peer do not fit this chain", "peer", id, "error", err)
		return false, nil
	}
	return changed, err
}

// isCredible reports whether more than keys of former validators stand behind a certificate. Those
// could sign one today for any block of their term.
func (f *Finalizer) isCredible(from peer.ID, c *chain.Certificate) bool {
	present, sender := f.ledger.Final().Validators, chain.Address(from.String())
	_, signed := c.Signatures[sender]
	return 3*c.Power(present) >= present.Total() || present[sender] > 0 || !signed && f.cfg.Configured(from)
}
