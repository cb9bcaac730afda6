package adoption

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// State is what a node has answered about a version of the rules.
type State string

// The states.
const (
	Signed      State = "signed"      // it is a validator whose operator consents
	Able        State = "able"        // its program knows the rules
	Adopted     State = "adopted"     // the rules are in force there
	TooOld      State = "too_old"     // its program does not know the rules
	Unreachable State = "unreachable" // it is not connected, or has not answered
)

// Node is a validator or a peer in a Survey.
type Node struct {
	Address chain.Address
	Power   uint64 // 0 if it is no validator
	State   State
	Quorum  bool // it has signed, and does not insist on the signatures of all validators

	signature chain.Signature
}

// Survey is how far an adoption is at one moment.
type Survey struct {
	Version uint64 // that is to be adopted
	InForce uint64 // at this node's tip
	Nodes   []Node // this node, all validators and the peers that were asked, sorted by address

	validators   chain.Validators
	maxDataBytes uint64
}

// survey asks the connected validators, and with all set also the other peers.
func (c *Collector) survey(ctx context.Context, version uint64, all bool) (*Survey, error) {
	v, err := c.cfg.Chain.Validators()
	if err != nil {
		return nil, err
	}
	nodes := map[chain.Address]*Node{}
	for a, power := range v {
		nodes[a] = &Node{Address: a, Power: power, State: Unreachable}
	}
	var asking sync.WaitGroup
	for _, id := range c.cfg.Peers() {
		a := chain.Address(id.String())
		if !all && v[a] == 0 {
			continue
		}
		n := &Node{Address: a, Power: v[a], State: Unreachable}
		nodes[a] = n
		asking.Go(func() { c.askNode(ctx, id, n, version, v) })
	}
	asking.Wait()
	own := answer{Consent: c.own.Load(), InForce: c.cfg.Chain.RulesVersion(), Known: chain.PairRules}
	self := &Node{Address: c.cfg.Key.Address(), Power: v[c.cfg.Key.Address()]}
	self.note(own, c.cfg.Rules, version, v)
	nodes[self.Address] = self
	s := &Survey{Version: version, InForce: own.InForce, validators: v, maxDataBytes: c.cfg.Rules.Params.MaxDataBytes}
	for _, a := range slices.Sorted(maps.Keys(nodes)) {
		s.Nodes = append(s.Nodes, *nodes[a])
	}
	return s, nil
}

func (c *Collector) askNode(ctx context.Context, id peer.ID, n *Node, version uint64, v chain.Validators) {
	if a, err := ask(ctx, c.cfg.Host, id); err == nil {
		n.note(a, c.cfg.Rules, version, v)
	}
}

// note sets the state of a node from its answer.
func (n *Node) note(a answer, rules *chain.Rules, version uint64, v chain.Validators) {
	switch {
	case a.Known < version:
		n.State = TooOld
	case a.InForce >= version:
		n.State = Adopted
	case a.Consent.holds(rules, version, v, n.Address):
		n.State, n.Quorum, n.signature = Signed, a.Consent.Quorum, a.Consent.Signature
	default:
		n.State = Able
	}
}

// Order returns the data of the order, or "" while signatures are missing. It needs all validators, or a
// quorum of those whose operators have each agreed to do without the others.
func (s *Survey) Order() string {
	signers := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return n.State != Signed })
	if len(signers) < len(s.validators) {
		signers = slices.DeleteFunc(signers, func(n Node) bool { return !n.Quorum })
	}
	return s.orderOf(signers)
}

// orderOf returns the order of those signers with the most power that fit a transaction, or "" if these are
// no quorum.
func (s *Survey) orderOf(signers []Node) (order string) {
	slices.SortStableFunc(signers, func(a, b Node) int { return cmp.Compare(b.Power, a.Power) })
	signatures := map[chain.Address]chain.Signature{}
	var power uint64
	for _, n := range signers {
		signatures[n.Address] = n.signature
		longer := chain.AdoptOrder(s.Version, signatures)
		if uint64(len(longer)) > s.maxDataBytes {
			break
		}
		order, power = longer, power+n.Power
	}
	if !s.validators.HasQuorum(power) {
		return ""
	}
	return order
}

// fits reports whether an order would fit a transaction if all validators signed it.
func (s *Survey) fits() bool {
	return s.orderOf(slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return n.Power == 0 })) != ""
}

// validatorsIn returns the validators that are in a state.
func (s *Survey) validatorsIn(state State) (found []chain.Address) {
	for _, n := range s.Nodes {
		if n.Power > 0 && n.State == state {
			found = append(found, n.Address)
		}
	}
	return found
}

// hasAbstainer reports whether a validator is known not to consent.
func (s *Survey) hasAbstainer() bool {
	return len(s.validatorsIn(TooOld)) > 0 || len(s.validatorsIn(Able)) > 0
}
