package finalizer

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

const (
	// askEvery is how often the node asks a peer for votes while a decision makes no progress.
	askEvery = time.Second
	// askSoon is the least time between two requests because of votes that came too early.
	askSoon = 200 * time.Millisecond
	// maxAsks is how many peers are asked at the same time, each once. Validators are asked in addition, because
	// strangers can occupy these places by sending votes of later decisions and then not answering.
	maxAsks = 8
	// placeHeld is how long a request holds one of these places.
	placeHeld = 10 * time.Second
	// maxHandovers is how many handovers, of at most 20 KB each, one answer has.
	maxHandovers = 500
	// syncFrom is how far above the tip a final block has to be for sync to fetch it, from several peers.
	syncFrom = 100
)

// Answer implements p2p.Finality.
func (f *Finalizer) Answer(raw []byte) ([][]byte, error) {
	if r := (finality.RangeRequest{}); canonical.Unmarshal(raw, &r) == nil {
		return f.answerRange(r)
	}
	request, err := finality.ParseRequest(raw)
	if err != nil {
		return nil, err
	}
	var last uint64
	newest, err := f.cfg.Store.LastDecision()
	if err == nil {
		last = newest.After().Seq
	} else if !errors.Is(err, store.ErrNotFound) {
		return nil, err
	}
	handovers, err := f.cfg.Store.Handovers(request.Seq, maxHandovers)
	if err != nil {
		return nil, err
	}
	if len(handovers) == maxHandovers {
		return finality.Decisions(request, handovers, nil), nil // the peer asks again for the rest
	}
	handovers = slices.DeleteFunc(handovers, func(h chain.Handover) bool { return h.After().Seq > last })
	lines := finality.Decisions(request, handovers, newest.Certificate)
	f.signOwedSkips(request)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.final.Seq != last {
		return lines, nil // there was a decision meanwhile
	}
	return f.decision.Answer(request, lines), nil
}

// pollPeers asks peers for the votes that gossip has lost, until ctx ends (protocol §12.7).
func (f *Finalizer) pollPeers(ctx context.Context) error {
	var requests sync.WaitGroup
	defer requests.Wait()
	asking, done := map[peer.ID]time.Time{}, make(chan peer.ID)
	ask := func(id peer.ID) {
		hasPlace := countRecent(asking) < maxAsks || f.ledger.Final().Validators[chain.Address(id.String())] > 0
		if asking[id].IsZero() && hasPlace {
			asking[id] = time.Now()
			requests.Go(func() {
				f.fetchDecisions(ctx, id)
				f.checkDescent(ctx, id)
				select {
				case done <- id:
				case <-ctx.Done():
				}
			})
		}
	}
	limiter := rate.NewLimiter(rate.Every(askSoon), 1)
	var polled finality.Request
	for tick := time.Tick(askEvery); ; {
		select {
		case <-ctx.Done():
			return nil
		case id := <-done:
			delete(asking, id)
		case id := <-f.ask:
			if limiter.Allow() {
				ask(id)
			}
		case <-tick:
			f.updateTrust(f.ledger.Final()) // the store may have been repaired since the last decision
			f.dropStalledSource()
			for _, id := range f.peersToAsk(&polled) {
				ask(id)
			}
		}
	}
}

// countRecent returns how many requests still hold a place. A slow one goes on without it.
func countRecent(began map[peer.ID]time.Time) (count int) {
	for _, at := range began {
		if time.Since(at) < placeHeld {
			count++
		}
	}
	return count
}

// peersToAsk returns the validators that have to say how this node voted, and another peer if the
// decision is stalled.
func (f *Finalizer) peersToAsk(last *finality.Request) (ids []peer.ID) {
	if ending.Holds(f.ledger) {
		return nil
	}
	peers, stalled := f.net.Nodes(), f.stalled(last)
	f.mu.Lock()
	defer f.mu.Unlock()
	validators := f.final.Validators
	unsure := f.own.knowledge != known && validators[f.me] > 0 && !f.isBehind()
	if !unsure && !stalled || len(peers) == 0 {
		return nil
	}
	var voters []peer.ID
	for _, id := range peers {
		if a := chain.Address(id.String()); validators[a] > 0 {
			if voters = append(voters, id); unsure && !f.own.answered[a] {
				ids = append(ids, id)
			}
		}
	}
	if stalled {
		ids = append(ids, peers[rand.IntN(len(peers))])
	}
	if stalled && len(voters) > 0 && validators[f.me] > 0 { // in turn, because a vote may be only at its sender
		slices.Sort(voters)
		ids = append(ids, voters[time.Now().Unix()%int64(len(voters))])
	}
	return ids
}

// stalled reports whether the node needs votes from a peer. last is the decision and round of
// the call before, and stalled updates it.
func (f *Finalizer) stalled(last *finality.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := *last
	*last = finality.Request{Seq: f.final.Seq + 1, Round: f.decision.Round()}
	_, notarized := f.decision.Notarized()
	underWay := notarized || !f.decision.Deadline().IsZero() || last.Round > 0 || f.ledger.Tip().Tip.Height > f.final.Height
	return underWay && before == *last || f.mustAsk() || f.needsSource() || f.isBehind() && before == *last
}

// CatchUp implements p2p.Finality.
func (f *Finalizer) CatchUp(ctx context.Context, from peer.ID, seq uint64, final chain.Cursor) {
	f.mu.Lock()
	behind, height := seq > f.certified.Seq, f.final.Height
	f.mu.Unlock()
	if f.needsSource() {
		trySend(f.ask, from) // it takes longer than a status may
	} else if behind {
		f.fetchDecisions(ctx, from)
	} else if hash, err := f.ledger.Store().HashAt(final.Height); err == nil && hash != final.Hash && final.Height <= height {
		// Either the peer lies, or more than a third of the validators do.
		if err := f.net.AskFinality(ctx, from, finality.Request{Seq: seq}, f.findConflict); err != nil {
			f.log.Debug("cannot fetch decisions", "peer", from, "error", err)
		}
	}
}

// fetchDecisions asks a peer for new certificates and votes, and then for the blocks that they name.
func (f *Finalizer) fetchDecisions(ctx context.Context, id peer.ID) {
	if f.net.Outdated() != nil {
		return // the decisions would pile up, because their blocks never come
	}
	defer trySend(f.wake, struct{}{})
	if f.needsSource() {
		if err := f.trySource(ctx, id); err != nil {
			f.log.Debug("cannot follow a peer to the trusted block", "peer", id, "error", err)
			select { // the peer is not asked for its headers again at once
			case <-time.After(3 * askEvery):
			case <-ctx.Done():
			}
		}
		return
	}
	for more := true; more; {
		a := f.newAnswer(id)
		a.err = f.net.AskFinality(ctx, id, a.request, a.add)
		if err := f.applyAnswer(a); err != nil { // what arrived is valid
			f.log.Error("cannot follow decisions", "error", err)
			return
		}
		if a.err != nil {
			f.log.Debug("cannot fetch decisions", "peer", id, "error", a.err)
			return
		}
		more = a.endsInHandover() && f.halted() == nil
	}
	if ending.Holds(f.ledger) {
		return
	}
	for _, c := range append([]chain.Cursor{f.ledger.Certified()}, f.proposed()...) {
		if c.Height <= f.ledger.Tip().Tip.Height+syncFrom {
			f.fetchBranch(ctx, id, c)
		}
	}
	if c, ok := f.notarized(); ok {
		f.fetchBranch(ctx, id, c)
	}
}

func (f *Finalizer) fetchBranch(ctx context.Context, id peer.ID, c chain.Cursor) {
	if err := f.net.FetchBranch(ctx, id, c); err != nil {
		f.log.Debug("cannot fetch a block that validators vote for", "peer", id, "height", c.Height, "hash", c.Hash, "error", err)
	}
}
