package sim

import (
	"crypto/ed25519"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// rulesMode says under which rules of consensus a simulation runs.
type rulesMode string

const (
	slotRules rulesMode = "rules-1"
	pairRules rulesMode = "rules-2"  // adopted before the test begins
	adopting  rulesMode = "adopting" // adopted in the middle of the test
)

var rulesModes = []rulesMode{slotRules, pairRules, adopting}

// modesFor returns the rules under which a test runs a seed: one version after the other, and all in the tier long.
func modesFor(seed int) []rulesMode {
	if tier.Size(false, true, true) {
		return rulesModes
	}
	return rulesModes[seed%len(rulesModes):][:1]
}

// qualify lets a chain with proof of authority adopt rules 2, unless it stays under rules 1.
func (m rulesMode) qualify(cfg *Config) {
	if m == pairRules || m == adopting {
		cfg.Chain.Reward = 0
	}
}

// adoptionOrder returns the order of a validator that adopts rules 2, signed by all validators that run as nodes.
func (s *Sim) adoptionOrder(from *Node) *chain.Transaction {
	_, validators, err := from.Ledger().Finality().Validators()
	must(0, err)
	signed, signatures := s.rules.AdoptionBytes(chain.PairRules, validators), map[chain.Address]chain.Signature{}
	for _, n := range s.Nodes {
		if validators[n.address()] > 0 {
			signatures[n.address()] = chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(n.seed()), signed))
		}
	}
	nonce := must(from.Ledger().Account(from.address())).NextNonce
	return s.rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: chain.AdoptOrder(chain.PairRules, signatures), Nonce: nonce}, from.seed())
}

// sendAdoption submits that order, and returns its id.
func (s *Sim) sendAdoption(from *Node) chain.Hash {
	order := s.adoptionOrder(from)
	must(0, from.Node.SubmitTransaction(s.t.Context(), order))
	return order.ID()
}

// adopt puts rules 2 in force, and waits until the order has a receipt. The chain must have no block reward.
func (s *Sim) adopt(from *Node) {
	s.t.Helper()
	s.awaitReceipt(from, s.sendAdoption(from), time.Minute)
	if !hasPairs(from) {
		s.t.Fatalf("%s has a receipt of the order, but is not under rules 2", from)
	}
}

func hasPairs(n *Node) bool { return n.Ledger().RulesVersion() == chain.PairRules }
