package chain

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The versions of the rules of consensus. Every chain begins with SlotRules, and changes them only by an
// order that a quorum of its validators has signed (protocol §12.13).
const (
	// SlotRules allow one block in each slot, where validators take turns.
	SlotRules uint64 = 1
	// PairRules also let validators produce pairs of blocks without waiting for a slot.
	PairRules uint64 = 2
)

// CheckAdoption returns nil if the validators of this chain can adopt a version of the rules, and
// otherwise the reason why they cannot.
func (p Params) CheckAdoption(version uint64) error {
	switch {
	case version != PairRules:
		return fmt.Errorf("this program can adopt only rules %d, not rules %d", PairRules, version)
	case p.Consensus == "stake":
		return errors.New("rules 2 need proof of authority, because proof of stake counts its epochs in blocks")
	case p.Consensus != "authority":
		return errors.New("rules 2 need proof of authority, but this chain's blocks are mined")
	case p.Reward != 0:
		return fmt.Errorf("rules 2 need a block reward of 0, because quicker blocks would create more coins, but this chain pays %d", p.Reward)
	}
	return nil
}

// allowsPairs is CheckAdoption for PairRules, without the reason.
func (p *Params) allowsPairs() bool { return p.Consensus == "authority" && p.Reward == 0 }

// ReadRulesVersion returns the version of the rules for the children of some block, given the accounts
// after it. It reads nothing else of the system account.
func (r *Rules) ReadRulesVersion(accounts Accounts) (uint64, error) {
	if !r.Params.allowsPairs() {
		return SlotRules, nil
	}
	a, err := accounts(SystemAddress)
	if err != nil {
		return 0, fmt.Errorf("read the version of the rules: %w", err)
	}
	// The field stands just before "slashed". No names that users choose follow it.
	before := a.Data[:max(strings.LastIndex(a.Data, `,"slashed":`), 0)]
	name := strings.TrimRight(before, "0123456789")
	if !strings.HasSuffix(name, `,"rules":`) {
		return SlotRules, nil
	}
	return strconv.ParseUint(before[len(name):], 10, 64)
}

// AdoptionBytes returns what each of the present validators signs with Ed25519 to adopt a version of the
// rules. A signature counts only on this chain, and only while the validators are the same.
func (r *Rules) AdoptionBytes(version uint64, v Validators) []byte {
	return mustMarshal(struct {
		Chain      Hash   `json:"chain"`
		Rules      uint64 `json:"rules"`
		Validators Hash   `json:"validators"`
	}{r.genesis.Hash, version, v.Hash()})
}

// AdoptOrder returns the data of the order with which a validator puts a version of the rules in force.
// The signatures are over AdoptionBytes, and their signers have to be a quorum.
func AdoptOrder(version uint64, signatures map[Address]Signature) string {
	return string(mustMarshal(adoption{version, signatures}))
}

// IsAdoption reports whether t has the recipient and the beginning of an AdoptOrder. It need not be valid.
func (t *Transaction) IsAdoption() bool {
	return t.To == SystemAddress && strings.HasPrefix(t.Data, `{"rules":`)
}

// adoption is the order that changes the rules.
type adoption struct {
	Rules      uint64                `json:"rules"`
	Signatures map[Address]Signature `json:"signatures"`
}

// checkAdoption applies the conditions of an adoption that depend on the system account. The signatures come last,
// so that only a validator can make a node check them.
func (r *Rules) checkAdoption(c *checker, system *SystemAccount, from Address, a *adoption) bool {
	v := system.Validators
	var power uint64
	for signer := range a.Signatures {
		power += v[signer]
	}
	ok := c.holds(RuleSystemAccount, v[from] > 0, "a validator as sender: only they adopt rules", from) &&
		c.holds(RuleSystemAccount, a.Rules > system.Rules, "later rules than those in force", a.Rules) &&
		c.holds(RuleSystemAccount, v.HasQuorum(power), "signatures with more than two thirds of the voting power", fmt.Sprintf("%d of %d", power, v.Total()))
	signed := r.AdoptionBytes(a.Rules, v)
	for _, signer := range slices.Sorted(maps.Keys(a.Signatures)) {
		ok = ok && c.holds(RuleSystemAccount, v[signer] > 0, "signatures of validators only", signer) &&
			c.holds(RuleSystemAccount, verifySignature(signer, signed, a.Signatures[signer]) == nil, "signatures for this chain, these rules and the present validators", signer)
	}
	return ok
}
