package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

const (
	// maxHeaderSyncs is how many peers are asked for their headers at a time. As many
	// again may be asked if this node dialled them.
	maxHeaderSyncs = 4
	// headersHedge is how long the node waits for headers before it asks another peer too. It is
	// shorter than for blocks, because no download begins without headers.
	headersHedge = time.Second
	// firstHeadersHedge replaces headersHedge while only one peer is being asked. So one slow peer
	// costs little time, and a slow link of this node is not filled with copies of the same headers.
	firstHeadersHedge = 250 * time.Millisecond
	// headersTimeout is how long a peer may take for MaxHeaders headers, or for all that it
	// has, in whatever portions. If the link is the limit, the node then goes on with the headers that it has.
	headersTimeout = time.Minute
)

var (
	errTimeSlice   = errors.New("other peers come first")
	errHeadersLate = errors.New("the headers take too long")
	errOvertaken   = errors.New("this node's chain has caught up meanwhile")
	// errReorged pauses a peer as briefly as a broken stream does, because honest peers change their branch too.
	errReorged = reputation.Errorf(reputation.ReasonBroken, "its chain changed while it was fetched")
)

// headerSync checks the headers of one peer's chain in memory, from the fork with this
// node's chain on. Until they carry more work than this node's chain, it keeps only the
// state after the last one and their number (protocol §8), so cheap headers without end
// take no memory. From there on it keeps their hashes, and the headers of empty blocks. One
// goroutine uses it at a time, and it can go on after a pause.
type headerSync struct {
	peer      Peer
	locator   []chain.Hash // of this node's chain at the start
	certified chain.Cursor // the block of the newest certificate at the start
	attempts  int          // that ended without a result
	confirmed bool         // the claim is from a status that this node asked for after the headers ended

	started bool
	fork    chain.Hash  // the last block that both chains have
	state   chain.State // after the last header

	pin         chain.Cursor // the pinned block at the start, or zero
	seeksPin    bool         // the ledger lacked that block, so its height is unknown
	hasPin      bool         // the chain up to state contains the pinned block, or there is none
	isSuspended bool         // the last attempt has shown a chain without the pinned block

	discarded int           // headers between fork and keptFrom
	better    bool          // the headers carry more work than this node's chain
	keptFrom  chain.Hash    // the parent of the first kept header
	kept      []wantedBlock // in order; taken out by fetch
	ended     bool          // the peer has no more headers, or all that it claimed are here
}

// headerResult is how one attempt of a headerSync ended.
type headerResult struct {
	h   *headerSync
	err error // nil: the chain is better
}

// findBetterChain checks the headers of one peer, after a while also those of another,
// and so on. It returns the first chain that carries more work than this node's, or nil if
// no peer claims more work any longer.
func (s *Syncer) findBetterChain(ctx context.Context) (*headerSync, error) {
	attemptCtx, cancel := context.WithCancel(ctx)
	results := make(chan headerResult)
	running := map[peer.ID]bool{}
	defer func() {
		cancel()
		for range running {
			r := <-results
			r.h.attempts++
			if r.h.better {
				delete(s.headers, r.h.peer.ID) // it will soon be out of date
			}
		}
	}()
	next := time.NewTimer(0)
	defer next.Stop()
	for asked := 0; ; {
		changed := s.net.Changed()
		p, ok := s.nextPeer(running, asked)
		if !ok && len(running) == 0 {
			return nil, ctx.Err()
		}
		due := next.C
		if !ok {
			due = nil
		}
		select {
		case <-due:
			h, err := s.headerSync(p)
			if err != nil {
				return nil, err
			}
			asked, running[p.ID] = asked+1, true
			if len(running) == 1 {
				next.Reset(firstHeadersHedge)
			} else {
				next.Reset(headersHedge)
			}
			go func() { results <- headerResult{h, s.checkChain(attemptCtx, h)} }()
		case <-changed:
		case r := <-results:
			delete(running, r.h.peer.ID)
			if r.err == nil {
				delete(s.headers, r.h.peer.ID)
				if s.hasLackedPin(r.h.peer) {
					s.lacking.Remove(r.h.peer.ID)
				}
				return r.h, nil
			}
			if err := s.headersFailed(ctx, r); err != nil {
				return nil, err
			}
			if len(running) == 0 {
				next.Reset(0)
			}
		}
	}
}

// nextPeer returns the peer whose headers come next, if any.
func (s *Syncer) nextPeer(running map[peer.ID]bool, asked int) (Peer, bool) {
	tip := s.ledger.Tip()
	ready, _, _ := s.betterPeers(tip.Head())
	ready = slices.DeleteFunc(ready, func(p Peer) bool {
		return running[p.ID] || len(running) >= maxHeaderSyncs && !p.Outbound
	})
	if len(ready) == 0 || len(running) >= 2*maxHeaderSyncs {
		return Peer{}, false
	}
	return choose(s.nextInRotation(ready), asked, func(id peer.ID) int {
		if h := s.headers[id]; h != nil {
			return h.attempts
		}
		return 0
	}), true
}

// headerSync returns the headerSync of a peer, a new one if there is none.
func (s *Syncer) headerSync(p Peer) (*headerSync, error) {
	// When the ledger gets the pinned block, it may leave the branch of an earlier locator. The pin is read first, so a
	// locator that goes with a known height is always of a chain with that block.
	pin, seeksPin := s.ledger.Pin()
	if h := s.headers[p.ID]; h != nil && h.seeksPin == seeksPin {
		if h.isSuspended { // It goes on with the peer's present claim.
			h.peer = p
			h.isSuspended = false
			h.ended = false
			h.confirmed = false
		}
		return h, nil
	}
	locator, err := s.ledger.Locator()
	if err != nil {
		return nil, fmt.Errorf("read the locator: %w", err)
	}
	h := &headerSync{peer: p, locator: locator, certified: s.ledger.Certified(), pin: pin, seeksPin: seeksPin}
	s.headers[p.ID] = h
	return h, nil
}

// checkChain checks headers until they carry more work than this node's chain. After
// maxWait it returns errTimeSlice, so that other peers are asked too.
func (s *Syncer) checkChain(ctx context.Context, h *headerSync) error {
	for end := time.Now().Add(maxWait); ; {
		err := s.nextHeaders(ctx, h)
		if h.better && errors.Is(err, errTimeSlice) {
			return nil
		}
		if err != nil || h.better {
			return err
		}
		if time.Now().After(end) {
			return errTimeSlice
		}
	}
}

// headersFailed deals with an attempt that has found no better chain. It returns errors of
// this node.
func (s *Syncer) headersFailed(ctx context.Context, r headerResult) error {
	id := r.h.peer.ID
	if errors.Is(r.err, errLacksPin) {
		s.noteLacksPin(r.h)
	}
	if r.h.isSuspended || errors.Is(r.err, errTimeSlice) || reputation.ReasonOf(r.err) == reputation.ReasonBusy {
		r.h.attempts++ // it goes on where it is
	} else {
		delete(s.headers, id)
	}
	if errors.Is(r.err, errTimeSlice) {
		return nil
	}
	return s.report(ctx, id, r.err)
}

// nextHeaders checks a full answer of headers, or less if they end or begin to carry more
// work than this node's chain.
func (s *Syncer) nextHeaders(ctx context.Context, h *headerSync) error {
	ctx, cancel := context.WithTimeoutCause(ctx, headersTimeout, errHeadersLate)
	defer cancel()
	wasBetter := h.better
	for total := 0; total < MaxHeaders && !h.ended && h.better == wasBetter; {
		locator := h.locator
		if h.started && h.state.Tip.Hash != h.fork {
			locator = slices.Concat([]chain.Hash{h.state.Tip.Hash}, locator)
			if len(locator) > MaxLocator { // keep genesis
				locator = slices.Delete(locator, MaxLocator-1, len(locator)-1)
			}
		}
		count, err := s.askHeaders(ctx, h, locator)
		isLate := errors.Is(err, context.DeadlineExceeded) && errors.Is(context.Cause(ctx), errHeadersLate)
		if isLate && total+count > 0 && s.waitsForLink(h.peer.ID) {
			return errTimeSlice
		}
		if err != nil {
			return err
		}
		total += count
		h.ended = count == 0 || !h.peer.Head.Better(h.state.Head())
	}
	if h.ended && h.started && !h.hasPin {
		return errLacksPin
	}
	if h.ended && !h.better { // also if an earlier attempt was interrupted here
		return s.checkClaim(ctx, h)
	}
	return nil
}

// waitsForLink reports whether a peer's bytes keep arriving, and no other peer could send them faster.
func (s *Syncer) waitsForLink(id peer.ID) bool {
	link := s.net.BusyLink()
	tip := s.ledger.Tip()
	ready, _, _ := s.betterPeers(tip.Head())
	hasOthers := slices.ContainsFunc(ready, func(p Peer) bool { return p.ID != id })
	return link.IsOwnLimit() || link != nil && !hasOthers
}

// askHeaders checks the headers of one answer, and returns their number. Signed headers wait until there are enough
// to check their signatures together. Those before an error still count, so a broken stream loses none.
func (s *Syncer) askHeaders(ctx context.Context, h *headerSync, locator []chain.Hash) (count int, err error) {
	var waiting []*chain.Header
	checkWaiting := func() error {
		headers := waiting
		waiting = nil
		valid, sealErr := s.seals.Check(headers)
		for _, header := range headers[:valid] {
			count++
			if err := s.checkHeader(h, header, count == 1); err != nil {
				return err
			}
		}
		if sealErr != nil {
			return reputation.Errorf(reputation.ReasonBadHeaders, "decode header: %w", sealErr)
		}
		return nil
	}
	err = s.net.AskHeaders(ctx, h.peer, locator, func(line []byte) error {
		header, err := s.seals.Unsigned.DecodeHeader(line)
		if err != nil {
			return reputation.Errorf(reputation.ReasonBadHeaders, "decode header: %w", reputation.DecodeError(line, err))
		}
		waiting = append(waiting, &header)
		if s.cfg.Rules.Params.HasSchedule() && len(waiting) < sigbatch.Size {
			return nil
		}
		return checkWaiting()
	})
	err = cmp.Or(checkWaiting(), err)
	return count, err
}

// checkClaim handles a peer whose headers ended without more work than this node's chain.
// Its chain may have changed since it claimed more, so checkClaim asks for its status
// again, and only the headers after that can prove the claim false.
func (s *Syncer) checkClaim(ctx context.Context, h *headerSync) error {
	tip := s.ledger.Tip()
	if h.started && !h.peer.Head.Better(h.state.Head()) || !s.mayBeBetter(h.peer, tip.Head()) {
		return errOvertaken
	}
	if h.confirmed && !h.seeksPin && h.lacksOnlyFinality(tip.Head()) {
		s.noteLack(h.peer, s.ledger.Required(), h.certified)
		return errOvertaken
	}
	if h.confirmed {
		if err := s.checkTipIsUnchanged(ctx, h.peer); err != nil {
			return err
		}
		return reputation.Errorf(reputation.ReasonFalseWork, "its headers end with less work than the %s that it claimed", h.peer.Head.Work)
	}
	head, err := s.net.AskStatus(ctx, h.peer)
	if err != nil {
		return err
	}
	if certified := s.ledger.Certified(); head.Final.Height >= certified.Height {
		head.Final = certified // as in the first claim, since nothing proves a later block
	}
	h.peer.Head, h.confirmed, h.ended = head, true, false
	return nil
}

// checkTipIsUnchanged fails unless a peer still has the tip that it has claimed. Votes can move an honest peer to a branch
// with less work, and on a slow link that may happen between its status and its headers.
func (s *Syncer) checkTipIsUnchanged(ctx context.Context, p Peer) error {
	if len(s.cfg.Rules.Params.Validators) == 0 {
		return nil
	}
	head, err := s.net.AskStatus(ctx, p)
	if err == nil && head.Tip != p.Head.Tip {
		return errReorged
	}
	return err
}

// lacksOnlyFinality reports whether a claim is better than its headers and our chain only because of a final block that
// the headers have not shown. That proves no lie: they show only the block of the newest certificate,
// which the peer may not have yet, and only if the certificate was here before its header.
func (h *headerSync) lacksOnlyFinality(ours chain.Head) bool {
	claim := h.peer.Head
	lacksWork := claim.Work.Cmp(ours.Work) > 0 && claim.Work.Cmp(h.state.Work) > 0
	return !lacksWork
}

// checkHeader checks one header and moves on to it. first is whether it is the first one
// of an answer.
func (s *Syncer) checkHeader(h *headerSync, header *chain.Header, first bool) error {
	if !h.started || header.PrevHash != h.state.Tip.Hash {
		if err := s.startAt(h, header.PrevHash, first); err != nil {
			return err
		}
	}
	if now := s.cfg.Now().UnixMilli(); now < 0 || header.Timestamp > uint64(now)+s.cfg.Rules.Params.MaxAheadMS() {
		return reputation.Errorf(reputation.ReasonAhead, "header %s at height %d: %w", header.Hash, header.Height, chain.ErrFuture)
	}
	if err := h.state.VerifyLink(header); err != nil {
		return reputation.Errorf(reputation.ReasonBadHeaders, "header %s at height %d: %w", header.Hash, header.Height, err)
	}
	if header.Hash == h.pin.Hash {
		h.hasPin = true
	} else if header.Height == h.pin.Height {
		return errLacksPin
	}
	if s.displacesRequired(h.peer, header) {
		return errOvertaken
	}
	if final := s.ledger.Tip().Final; header.Height == final.Height && header.Hash != final.Hash {
		if h.peer.Head.Final.Height < final.Height { // the block became final after the peer's claim
			return errOvertaken
		}
		return reputation.Errorf(reputation.ReasonFalseWork, "header %s at height %d: the validators have made %s final", header.Hash, header.Height, final.Hash)
	}
	h.state = h.state.Extend(header)
	if certified := s.ledger.Certified(); header.Hash == certified.Hash {
		h.state.Final = certified // so this chain is better, whatever its work
	}
	if tip := s.ledger.Tip(); !h.better && h.hasPin && (h.seeksPin || h.state.Head().Better(tip.Head())) {
		h.better, h.keptFrom = true, header.PrevHash
	}
	if h.better {
		h.keep(header, &s.cfg.Rules.Params)
	} else {
		h.discarded++
	}
	return nil
}

// startAt starts at a block that this node has. If the peer's chain changes meanwhile, the
// first header of an answer may start again.
func (s *Syncer) startAt(h *headerSync, hash chain.Hash, first bool) error {
	switch {
	case !first || !slices.Contains(h.locator, hash):
		return reputation.Errorf(reputation.ReasonBadHeaders, "the parent %s of a header is not in the request", hash)
	case h.started && h.better:
		return errReorged
	}
	state, err := s.ledger.StateAt(hash)
	if err != nil {
		return fmt.Errorf("read the state after block %s: %w", hash, errors.Join(ErrInternal, err))
	}
	h.started, h.fork, h.state, h.discarded = true, hash, state, 0
	h.hasPin = !h.seeksPin && state.Tip.Height >= h.pin.Height // The locator has only blocks of the best chain.
	return nil
}

// refetchDiscarded asks again for the headers between the fork and keptFrom, and returns
// their blocks. If they lead to keptFrom, they are the ones that were checked.
func (s *Syncer) refetchDiscarded(ctx context.Context, h *headerSync) ([]wantedBlock, error) {
	again := &headerSync{peer: h.peer, locator: h.locator, better: true} // so that it keeps all
	for len(again.kept) < h.discarded && !again.ended {
		if err := s.nextHeaders(ctx, again); err != nil && !errors.Is(err, errTimeSlice) {
			return nil, err
		}
	}
	if h.discarded > 0 && (len(again.kept) < h.discarded || again.kept[h.discarded-1].hash != h.keptFrom) {
		return nil, errReorged
	}
	return again.kept[:h.discarded], nil
}
