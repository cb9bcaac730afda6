package node

import (
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

const (
	// limitsMaxAge is how long the node keeps what it has read about the limits of the chain.
	limitsMaxAge = time.Minute
	// handoversPerRead bounds the memory for measuring the proof of finality.
	handoversPerRead = 100
)

// limitFacts returns how much is used of each limit that this node's operator has to watch.
func (n *Node) limitFacts() []health.Limit {
	limits := n.usage.limits.current(n)
	if a := n.admission; a.ownsGroup() {
		limits = append(limits, health.Limit{Name: health.LimitMembers, Used: uint64(len(a.members.Document().Members)), Max: members.MaxMembers})
	}
	return append(limits, health.Limit{Name: health.LimitTokens, Used: uint64(len(token.SetOf(n).All())), Max: token.MaxEntries})
}

func (s scrape) limits(n *Node) {
	used := s.series(gauge, "lp2pnode_limit_used_ratio", "The part of a limit that is used, from 0 to 1.", "limit")
	for _, l := range n.limitFacts() {
		used(l.Ratio(), l.Name)
	}
}

// chainLimits has the limits that have to be read from the store. It is safe for concurrent use.
type chainLimits struct {
	mu         sync.Mutex // guards all below
	measured   time.Time
	limits     []health.Limit
	nextSeq    uint64 // of the first handover that proofBytes lacks
	proofBytes uint64
}

// current leaves out what it cannot read, because the check of the store reports that.
func (c *chainLimits) current(n *Node) []health.Limit {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.measured) < limitsMaxAge {
		return slices.Clone(c.limits)
	}
	c.measured = time.Now()
	c.limits = nil
	params := &n.cfg.Params
	if params.Validators != nil && c.measureProof(n) == nil {
		c.limits = append(c.limits, health.Limit{Name: health.LimitProof, Used: c.proofBytes, Max: chain.MaxReceiptBytes})
	}
	if params.Organisations != nil {
		if r, err := chain.ReadSystemAccount(n.store.Account); err == nil {
			c.limits = append(c.limits, health.Limit{Name: health.LimitOrganisations, Used: uint64(len(r.Organisations)), Max: chain.MaxOrganisations})
		}
	}
	if n.miner != nil && params.RewardAt(n.ledger.Tip().Tip.Height+1) > 0 {
		if payee, err := n.store.Account(n.payee); err == nil {
			c.limits = append(c.limits, health.Limit{Name: health.LimitBalance, Used: payee.Balance, Max: canonical.MaxInteger})
		}
	}
	return slices.Clone(c.limits)
}

// measureProof adds the new handovers to proofBytes. A receipt contains all since genesis (protocol §12.8).
func (c *chainLimits) measureProof(n *Node) error {
	for {
		handovers, err := n.store.Finality().Handovers(c.nextSeq, handoversPerRead)
		if err != nil || len(handovers) == 0 {
			return err
		}
		for _, h := range handovers {
			raw, err := canonical.Marshal(h)
			if err != nil {
				return err
			}
			c.proofBytes += uint64(len(raw) + len(","))
			c.nextSeq = h.After().Seq + 1
		}
	}
}
