package chain

import "fmt"

// Which timestamps and producers a block may have depends on the rules in force after its parent, which
// headers alone do not show. To follow a chain that may adopt PairRules, call VerifyLink in place of
// VerifyHeader, and VerifyAndExecute in place of Execute. Until the chain adopts them, both ways accept the
// same blocks.

// PairOwner returns the validator that may produce the block of a height at any time under PairRules.
// Heights 2k − 1 and 2k form pair k (protocol §12.13). v must not be empty.
func (v Validators) PairOwner(height uint64) Address { return v.Owner(height/2 + height%2) }

// VerifyLink is VerifyHeader for a chain under any version of the rules. If the chain can adopt PairRules,
// it leaves it to VerifySchedule or VerifyAndExecute whether the timestamp has to begin a slot.
func (s *State) VerifyLink(h *Header) error {
	var c checker
	s.verifyHeader(&c, h, s.rules.Params.allowsPairs())
	return c.err
}

// VerifySchedule checks that the miner of h could produce it at its timestamp, on a chain with a schedule. version and v are
// the rules and the validators after the parent. The error matches ErrInvalid.
func (r *Rules) VerifySchedule(version uint64, v Validators, h *Header) error {
	var c checker
	if version == SlotRules && r.Params.HasSchedule() {
		c.err = r.Params.verifySlotStart(h)
	}
	r.verifyProducer(&c, version, v, h)
	return c.err
}

// VerifyAndExecute is Execute for a block that has passed only VerifyLink. If its timestamp should begin a slot and
// does not, the error matches ErrInvalid.
func (r *Rules) VerifyAndExecute(b *Block, parent Accounts) (Diff, error) {
	version, err := r.ReadRulesVersion(parent)
	if err != nil {
		return nil, err
	}
	if version == SlotRules && r.Params.allowsPairs() {
		if err := r.Params.verifySlotStart(&b.Header); err != nil {
			return nil, err
		}
	}
	return r.Execute(b, parent)
}

// verifyPairProducer is the rule for producers under PairRules. The owner of a slot has two milliseconds, so that it
// can make a whole pair in place of an absent validator.
func (r *Rules) verifyPairProducer(c *checker, v Validators, h *Header) bool {
	slot, ofPair := r.Params.Slot(h.Timestamp), v.PairOwner(h.Height)
	ok := h.Miner == ofPair || h.Timestamp-r.Params.SlotStart(slot) < 2 && h.Miner == v.Owner(slot)
	if ok && !c.explain {
		return true
	}
	return c.holds(RuleProducer, ok, fmt.Sprintf("%s, which owns the pair, or the owner of a slot in its first 2 ms", ofPair), h.Miner)
}
