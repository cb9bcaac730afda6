package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

const (
	// proofTime is how long the nodes have to prove their histories, unless a proof is arriving slowly.
	proofTime = 10 * time.Second
	// remindAfter is the time between two reports of the same dispute.
	remindAfter = 10 * time.Minute
)

// ErrBadProof means that a node's proof of its history does not verify.
var ErrBadProof = errors.New("it cannot prove its last final block")

// verdict is the result of comparing one node, the subject, with the others.
type verdict struct {
	dispute *Dispute // nil if the nodes agree
	instead []voter  // the nodes that may be used in place of the subject
	why     error    // why the subject must not be used, or nil
}

// compare applies rule 5 to a node of a chain with validators. It costs a status of each node while they
// agree, and asks for roll calls and proofs only if one of them claims another history.
func (s *Selector) compare(subject answer, callsWait bool) verdict {
	if len(s.dissenters(subject, callsWait)) == 0 {
		return verdict{}
	}
	ctx, cancel := apitransport.WithTimeout(context.Background(), proofTime)
	defer cancel()
	voters, invalid := s.voters(ctx, subject)
	dispute, winners := decide(voters, func(a, b voter) bool { return s.haveOneHistory(ctx, a, b) })
	if len(winners) == 0 && invalid == nil { // Only proofs can stop the client.
		proved := slices.DeleteFunc(voters, func(v voter) bool { return !v.isProved })
		dispute, winners = decide(proved, func(a, b voter) bool { return s.haveOneHistory(ctx, a, b) })
		if dispute == nil {
			return verdict{}
		}
	}
	switch {
	case slices.ContainsFunc(winners, func(w voter) bool { return w.node == subject.node }):
		return verdict{dispute: dispute}
	case invalid != nil && (dispute == nil || len(winners) > 0):
		return verdict{why: invalid, instead: winners}
	}
	return verdict{dispute: dispute, why: dispute, instead: winners}
}

// dissenters returns the nodes that claim another history than the subject. While calls wait, it stops asking
// once more than half of the list agrees, and gives the others only headStart unless the subject has a recovery.
func (s *Selector) dissenters(subject answer, callsWait bool) (nodes []int) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type opinion struct {
		node   int
		agrees bool
		err    error
	}
	opinions := make(chan opinion, s.cfg.Nodes)
	for node := range s.cfg.Nodes {
		if node != subject.node {
			go func() {
				agrees, err := s.agreesWith(ctx, subject, node)
				opinions <- opinion{node, agrees, err}
			}()
		}
	}
	var deadline <-chan time.Time
	if callsWait && subject.report.Recoveries == "" {
		deadline = time.After(headStart)
	}
	for open, agreeing := s.cfg.Nodes-1, 1; open > 0; open-- {
		if callsWait && 2*agreeing > s.cfg.Nodes {
			return nil
		}
		select {
		case <-deadline:
			return nodes
		case o := <-opinions:
			if o.err == nil && o.agrees {
				agreeing++
			} else if o.err == nil {
				nodes = append(nodes, o.node)
			}
		}
	}
	slices.Sort(nodes)
	return nodes
}

// agreesWith reports whether a node claims the history of the subject, or a part of it.
func (s *Selector) agreesWith(ctx context.Context, subject answer, node int) (bool, error) {
	report, err := s.cfg.Identify(ctx, node)
	switch {
	case err != nil:
		return false, err
	case report.Genesis != subject.report.Genesis:
		return false, ErrOtherChain
	case report.hasOtherRecoveries(subject.report):
		return false, nil
	case report.Settled.Height < subject.report.Settled.Height:
		return s.hasBlock(ctx, subject, report.Settled)
	}
	return s.hasBlock(ctx, answer{node: node, report: report}, subject.report.Settled)
}

// hasBlock reports whether a node has settled a block. If a hash is not known, only the height counts.
func (s *Selector) hasBlock(ctx context.Context, a answer, block chain.Cursor) (bool, error) {
	own := a.report.Settled
	switch {
	case own.Height < block.Height:
		return false, nil
	case block.Hash == chain.Hash{}:
		return true, nil
	case own.Height == block.Height && own.Hash != chain.Hash{}:
		return own.Hash == block.Hash, nil
	}
	hash, err := s.cfg.BlockAt(ctx, a.node, block.Height)
	return hash == block.Hash, err
}

// voters returns the subject and the nodes that are up to date, unless their proofs are wrong. It also
// returns why the subject is not among them, or nil.
func (s *Selector) voters(ctx context.Context, subject answer) (voters []voter, invalid error) {
	all := make([]voter, s.cfg.Nodes)
	var asking sync.WaitGroup
	for node := range all {
		asking.Go(func() { all[node] = s.askForProof(ctx, subject, node) })
	}
	asking.Wait()
	invalid = all[subject.node].err
	return slices.DeleteFunc(all, func(v voter) bool { return v.err != nil }), invalid
}

func (s *Selector) askForProof(ctx context.Context, subject answer, node int) voter {
	v := voter{answer: subject}
	if node != subject.node {
		v.answer = s.probeNode(ctx, node)
		if v.err == nil {
			v.err = whyUnfit(v.report, subject.report.Genesis)
		}
	}
	if v.err != nil {
		return v
	}
	proof, err := s.cfg.Prove(ctx, node)
	switch {
	case err == nil && proof.Genesis != subject.report.Genesis:
		v.err = fmt.Errorf("%w: %w", ErrBadProof, ErrOtherChain)
	case err == nil:
		v.proof = proof
		v.isProved = true
		v.report.Recoveries = chainview.JoinRecoveries(proof.Recoveries)
		v.report.IsPartial = false
	case errors.Is(err, ErrBadProof), errors.Is(err, ErrUntrusted):
		v.err = err
	default:
		v.proof = Proof{Block: v.report.Settled, Recoveries: v.report.Recoveries.Hashes()}
	}
	return v
}

// haveOneHistory is false only if verified headers show that. Two nodes with different recoveries have made different
// decisions, so their final blocks differ at the latest from the next one on.
func (s *Selector) haveOneHistory(ctx context.Context, a, b voter) bool {
	if a.report.hasOtherRecoveries(b.report) {
		return false
	}
	if a.proof.Block.Height > b.proof.Block.Height {
		a, b = b, a
	}
	if a.proof.Block.Height == b.proof.Block.Height {
		return a.proof.Block == b.proof.Block
	}
	if claimed, err := s.cfg.BlockAt(ctx, b.node, a.proof.Block.Height); err != nil || claimed == a.proof.Block.Hash {
		return true
	}
	ancestor, err := s.cfg.Ancestor(ctx, b.node, b.proof.Block, a.proof.Block.Height)
	return err != nil || ancestor == a.proof.Block.Hash
}

// watch compares the node in use with the others, beside the calls. Without validators, it only reports a split.
func (s *Selector) watch(at *session, subject answer) {
	var v verdict
	if subject.report.Validators {
		v = s.compare(subject, false)
	} else if others := s.dissenters(subject, false); len(others) > 0 {
		v.dispute = &Dispute{Sides: []Side{{Nodes: []int{subject.node}, Block: subject.report.Settled}, {Nodes: others}}}
	}
	if v.why != nil {
		s.review(at)
	} else {
		s.report(v.dispute)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watching = false
	if v.why == nil {
		at.compared = time.Now()
	}
}

// report passes on a dispute, unless it has done so lately for the same sides. d may be nil.
func (s *Selector) report(d *Dispute) {
	if d == nil {
		return
	}
	var sides string
	for _, side := range d.Sides {
		sides += fmt.Sprint(side.Nodes)
	}
	s.mu.Lock()
	isDue := sides != s.reportedSides || time.Since(s.reported) >= remindAfter
	if isDue {
		s.reportedSides = sides
		s.reported = time.Now()
	}
	s.mu.Unlock()
	if isDue {
		s.cfg.Disputed(d)
	}
}
