package chain

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"unicode/utf8"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Schedule is the Engine of consensus "authority" and "stake": validators take turns to
// produce the blocks (protocol §12.3). Whose turn a slot is depends on the parent's state, so
// VerifyProducer checks that.
type Schedule struct{}

// VerifySeal checks that h has nonce 0 and a signature of its miner.
func (Schedule) VerifySeal(h *Header) error {
	if h.Nonce != 0 {
		return Invalid(RuleSeal, "nonce 0", h.Nonce)
	}
	if verifySignature(h.Miner, h.Hash[:], h.Signature) != nil {
		return Invalid(RuleSeal, "a signature of "+string(h.Miner)+" over the hash", h.Signature)
	}
	return nil
}

// longestNote is how long a note can be in canonical form, so that the largest transaction
// fits into the block beside the signature, which takes 103 bytes more than there are.
const longestNote = 6*MaxNoteBytes + len(`""`) - 103

// Prepare sets the difficulty, and shortens a note that is too long. The timestamp of h has to
// be one of NextSlot.
func (Schedule) Prepare(_ *State, h *Header) {
	h.Difficulty = 1
	for len(canonical.AppendString(nil, h.Data)) > longestNote {
		_, size := utf8.DecodeLastRuneInString(h.Data)
		h.Data = h.Data[:len(h.Data)-size]
	}
}

// VerifyHeader checks that h begins with a slot. Its timestamp is later than the parent's.
func (Schedule) VerifyHeader(s *State, h *Header) error {
	return cmp.Or(s.rules.Params.verifySlotStart(h), verifyScheduledDifficulty(h))
}

func (p *Params) verifySlotStart(h *Header) error {
	if h.Timestamp != p.SlotStart(p.Slot(h.Timestamp)) {
		return Invalid(RuleTimestamp, fmt.Sprintf("the beginning of a slot of %d ms", p.BlockIntervalMS), h.Timestamp)
	}
	return nil
}

func verifyScheduledDifficulty(h *Header) error {
	if h.Difficulty != 1 {
		return Invalid(RuleDifficulty, 1, h.Difficulty)
	}
	return nil
}

// Work returns 1: the chain with the most blocks has the most work.
func (Schedule) Work(*Header) uint64 { return 1 }

// Sign seals h with the Ed25519 seed of 32 bytes of its miner: it sets nonce, hash and
// signature.
func (h *Header) Sign(seed []byte) {
	h.Nonce = 0
	h.Hash = h.ComputeHash()
	h.Signature = Signature(ed25519.Sign(ed25519.NewKeyFromSeed(seed), h.Hash[:]))
}

// Slot returns the slot of a time, which is not before genesis, in Unix ms.
func (p Params) Slot(timestampMS uint64) uint64 {
	return (max(timestampMS, p.Timestamp) - p.Timestamp) / p.BlockIntervalMS
}

// SlotStart returns when a slot begins, in Unix ms.
func (p Params) SlotStart(slot uint64) uint64 { return p.Timestamp + slot*p.BlockIntervalMS }

// maxSlotSearch limits how many slots NextSlot looks at.
const maxSlotSearch = 1 << 20

// NextSlot returns the beginning of the first slot of a validator that begins after a time,
// in Unix ms. ok is false if it has none in the next million slots.
func (p Params) NextSlot(v Validators, me Address, afterMS uint64) (timestamp uint64, ok bool) {
	low, high, total := uint64(0), v[me], v.Total()
	for a, power := range v {
		if a < me {
			low += power
		}
	}
	high += low
	first := p.Slot(afterMS) + 1
	for slot := first; slot < first+maxSlotSearch && high > low; slot++ {
		if x := slotPosition(slot, total); low <= x && x < high {
			return p.SlotStart(slot), true
		}
	}
	return 0, false
}

// slotPosition returns the place of a slot among the powers of all validators, from 0 to total − 1.
func slotPosition(slot, total uint64) uint64 {
	const golden = 0x9E3779B97F4A7C15 // 2^64 / φ: multiples of it are spread evenly
	x, _ := bits.Mul64(slot*golden, total)
	return x
}

// VerifyProducer checks that h was made by the validator whose turn it is, on a chain with
// a schedule under SlotRules. v are the validators after the parent. The error matches ErrInvalid.
func (r *Rules) VerifyProducer(v Validators, h *Header) error {
	var c checker
	r.verifyProducer(&c, SlotRules, v, h)
	return c.err
}

func (r *Rules) verifyProducer(c *checker, version uint64, v Validators, h *Header) bool {
	if version == PairRules {
		return r.verifyPairProducer(c, v, h)
	}
	return !r.Params.HasSchedule() || c.equal(RuleProducer, h.Miner, v.Owner(r.Params.Slot(h.Timestamp)))
}

// checkSchedule is VerifyProducer for the execution of a block, as one of the rules of its state.
func (r *Rules) checkSchedule(b *Block, parent Accounts) error {
	validators, err := ReadValidators(parent)
	if err != nil {
		return err
	}
	version, err := r.ReadRulesVersion(parent)
	if err != nil {
		return err
	}
	c := checker{kind: ErrInvalidState}
	r.verifyProducer(&c, version, validators, &b.Header)
	return c.err
}

// Owner returns the validator whose turn slot s is (protocol §12.3). v must not be empty.
func (v Validators) Owner(s uint64) Address {
	x := slotPosition(s, v.Total())
	var sum uint64
	for _, a := range slices.Sorted(maps.Keys(v)) {
		if sum += v[a]; sum > x {
			return a
		}
	}
	panic("chain: Owner of a slot without validators")
}
