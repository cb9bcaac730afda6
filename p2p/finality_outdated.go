package p2p

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// If a peer's chain breaks a rule, either the peer is faulty, or the validators follow rules that this program does
// not know. A certificate tells the two apart: if the peer's headers link the refused block to it, a quorum has
// finalized that block, which no peer can feign (protocol §10).

// outdatedEvery is how often the node looks for peers whose chains sync has refused.
const outdatedEvery = 2 * time.Second

// outdatedCheck finds out whether this program is too old for its chain.
type outdatedCheck struct {
	n        *Network
	proof    atomic.Pointer[error] // the rule that a final block breaks here, or nil
	checking sync.Map              // has the ids of the peers whose headers are being read
}

// Outdated returns nil unless the validators have finalized a block that breaks a rule of this program. From then
// on, the network fetches no chain and penalizes no peer. It never blocks.
func (n *Network) Outdated() error {
	if err := n.outdated.proof.Load(); err != nil {
		return *err
	}
	return nil
}

// excuses reports whether a peer gets no penalty at present.
func (o *outdatedCheck) excuses(id peer.ID, reason reputation.Reason) bool {
	_, checking := o.checking.Load(id)
	return o.proof.Load() != nil || checking && isRefusedChain(reason)
}

func isRefusedChain(r reputation.Reason) bool {
	return r == reputation.ReasonBadHeaders || r == reputation.ReasonBadBlocks
}

// run checks each suspect again and again, since a check can fail, until ctx ends or there is a proof.
func (o *outdatedCheck) run(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	checked := map[peer.ID]time.Time{}
	for ; ctx.Err() == nil && o.proof.Load() == nil; waits.Sleep(ctx, outdatedEvery) {
		maps.DeleteFunc(checked, func(_ peer.ID, at time.Time) bool { return time.Since(at) >= 3*outdatedEvery })
		for _, id := range o.suspects() {
			if _, recently := checked[id]; recently {
				continue
			}
			checked[id] = time.Now()
			if _, running := o.checking.LoadOrStore(id, true); !running {
				checks.Go(func() { o.check(ctx, id) })
			}
		}
	}
}

// suspects returns the peers whose chains sync has refused while a certified block is missing.
func (o *outdatedCheck) suspects() []peer.ID {
	n := o.n
	if n.ledger.Certified().Height <= n.ledger.Final().Height {
		return nil
	}
	if n.cfg.Finality.AwaitsTrusted() != "" {
		return nil // keys of former validators may have signed the certificate
	}
	return slices.DeleteFunc(n.Nodes(), func(id peer.ID) bool { return !isRefusedChain(n.reputation.Record(id).PauseReason) })
}

// check follows a peer's headers from the last final block to the certified one.
func (o *outdatedCheck) check(ctx context.Context, id peer.ID) {
	n := o.n
	defer o.checking.Delete(id)
	from := n.ledger.Final().Cursor
	if from.Height == 0 {
		from = n.rules.Genesis().Cursor()
	}
	search, to := ruleSearch{n: n}, n.ledger.Certified()
	decode := func(line []byte) (chain.Header, error) {
		if n.ledger.Final().Height >= to.Height { // Otherwise a peer could stay excused by trickling headers.
			return chain.Header{}, errors.New("the certified block has become final here")
		}
		return decodeAnyVersion(line)
	}
	err := n.safely(func() (err error) {
		if search.state, err = n.ledger.StateAt(from.Hash); err != nil {
			return err
		}
		return n.walkHeaders(ctx, id, []chain.Hash{from.Hash}, to, decode, search.visit)
	})
	if err != nil || search.broken == nil {
		n.log.Debug("a peer shows no final block under other rules", "peer", id, "error", err)
		return
	}
	if o.proof.CompareAndSwap(nil, &search.broken) {
		n.log.Error("this node needs an upgrade, because the validators follow rules that it does not know", "error", search.broken)
		n.notify()
	}
}

// decodeAnyVersion reads a header, and checks only its form and hash, which no version changes.
func decodeAnyVersion(line []byte) (h chain.Header, err error) {
	if err := canonical.Unmarshal(line, &h); err != nil {
		return h, err
	}
	if h.ComputeHash() != h.Hash {
		return h, fmt.Errorf("header %d does not have the hash %s", h.Height, h.Hash)
	}
	return h, nil
}

// ruleSearch looks for the first of a chain's blocks that breaks a rule. It judges only what the hashes cover, so
// a peer cannot cause a finding by damaging a signature.
type ruleSearch struct {
	n       *Network
	state   chain.State // after the last good header
	missing bool        // an earlier block is not stored
	broken  error
}

func (s *ruleSearch) visit(h *chain.Header) {
	if s.broken != nil {
		return
	}
	if err := s.verify(h); errors.Is(err, chain.ErrInvalid) || errors.Is(err, chain.ErrInvalidState) {
		s.broken = fmt.Errorf("final block %d: %w", h.Height, err)
		return
	}
	s.state = s.state.Extend(h)
}

func (s *ruleSearch) verify(h *chain.Header) error {
	if h.Version != chain.Version {
		return chain.Invalid(chain.RuleVersion, chain.Version, h.Version)
	}
	if err := s.state.VerifyLink(h); err != nil || s.missing {
		return err
	}
	if stored, err := s.n.ledger.Has(h.Hash); err != nil || stored {
		return err
	}
	s.missing = true
	if _, err := s.n.rules.DecodeHeader(h.Canonical()); err != nil || s.n.rules.Engine.VerifySeal(h) != nil {
		return nil // the ledger would remember the header with this seal
	}
	return s.n.ledger.CheckHeader(h) // it knows if the block has failed in execution
}
