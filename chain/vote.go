package chain

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

const (
	// MaxValidators limits how many validators a chain has at a time.
	MaxValidators = 100
	// MaxPower limits the voting power and the bond of a validator.
	MaxPower = 1 << 40
)

// Validators are the voting powers of those who make blocks final (protocol §12.2).
// They are not changed after they were checked.
type Validators map[Address]uint64

// Check returns an error that names the first entry outside the limits.
func (v Validators) Check() error {
	if len(v) == 0 || len(v) > MaxValidators {
		return fmt.Errorf("want 1 to %d validators, got %d", MaxValidators, len(v))
	}
	for _, a := range slices.Sorted(maps.Keys(v)) {
		if _, err := a.Key(); err != nil {
			return err
		}
		if a == SystemAddress {
			return fmt.Errorf("%s is the system account, which nobody has the key of: remove it", a)
		}
		if power := v[a]; power == 0 || power > MaxPower {
			return fmt.Errorf("validator %s: want a power of 1 to %d, got %d", a, uint64(MaxPower), power)
		}
	}
	return nil
}

// Hash returns SHA-256 of the canonical JSON, which names the set in votes.
func (v Validators) Hash() Hash { return sha256.Sum256(mustMarshal(v)) }

// Total returns the sum of all powers.
func (v Validators) Total() (sum uint64) {
	for _, power := range v {
		sum += power
	}
	return sum
}

// HasQuorum reports whether a power is more than two thirds of the total.
func (v Validators) HasQuorum(power uint64) bool { return power >= Quorum(v.Total()) }

// Quorum returns the least power that is more than two thirds of a total.
func Quorum(total uint64) uint64 { return 2*total/3 + 1 }

// MaxVoteBytes limits a canonical vote (protocol §12.7).
const MaxVoteBytes = 1024

// VoteStep is what a validator says in a round of a decision (protocol §12.4).
type VoteStep string

// The steps.
const (
	Notarize VoteStep = "notarize" // I have executed this block and would make it final
	Finalize VoteStep = "finalize" // a quorum has notarized this block
	Skip     VoteStep = "skip"     // this round should end without a decision
)

// Candidate is the block that a vote is for, and the hash of the validators after it.
// It is zero in a skip.
type Candidate struct {
	Block  Hash
	Height uint64
	Next   Hash
}

// Vote is one statement of a validator (protocol §12.4).
type Vote struct {
	Block     Hash      `json:"block"`
	From      Address   `json:"from"`
	Height    uint64    `json:"height"`
	Next      Hash      `json:"next"`
	Round     uint64    `json:"round"`
	Seq       uint64    `json:"seq"`
	Signature Signature `json:"signature"`
	Step      VoteStep  `json:"step"`
}

// NewVote returns an unsigned vote.
func NewVote(from Address, seq, round uint64, step VoteStep, c Candidate) Vote {
	return Vote{Block: c.Block, From: from, Height: c.Height, Next: c.Next, Round: round, Seq: seq, Step: step}
}

// DecodeVote reads a canonical vote and checks its form, but not its signature.
func DecodeVote(raw []byte) (v Vote, err error) {
	if len(raw) > MaxVoteBytes {
		return v, Invalid(RuleSize, fmt.Sprintf("a vote of at most %d bytes", MaxVoteBytes), len(raw))
	}
	if err := canonical.Unmarshal(raw, &v); err != nil {
		return v, Invalid(RuleForm, "a canonical vote", err)
	}
	return v, v.checkForm()
}

func (v *Vote) checkForm() error {
	known := v.Step == Notarize || v.Step == Finalize || v.Step == Skip
	switch {
	case !known:
		return Invalid(RuleForm, "step notarize, finalize or skip", v.Step)
	case v.From == "" || v.Seq == 0:
		return Invalid(RuleForm, "a sender and a seq of at least 1", fmt.Sprintf("%q, %d", v.From, v.Seq))
	case v.Step == Skip && v.Candidate() != (Candidate{}):
		return Invalid(RuleForm, "a skip without a block", v.Block)
	}
	return nil
}

// Canonical returns the vote's canonical JSON.
func (v *Vote) Canonical() []byte { return mustMarshal(v) }

// Candidate returns what the vote is for.
func (v *Vote) Candidate() Candidate { return Candidate{v.Block, v.Height, v.Next} }

// SignedBytes returns what the signature covers. validators is the hash of the set that
// makes the decision. All who agree sign the same bytes.
func (v *Vote) SignedBytes(genesis, validators Hash) []byte {
	return mustMarshal(struct {
		Block      Hash     `json:"block"`
		Chain      Hash     `json:"chain"`
		Height     uint64   `json:"height"`
		Next       Hash     `json:"next"`
		Round      uint64   `json:"round"`
		Seq        uint64   `json:"seq"`
		Step       VoteStep `json:"step"`
		Validators Hash     `json:"validators"`
	}{v.Block, genesis, v.Height, v.Next, v.Round, v.Seq, v.Step, validators})
}

// Sign signs the vote with an Ed25519 seed of 32 bytes. From must be the seed's address.
func (v *Vote) Sign(genesis, validators Hash, seed []byte) {
	v.Signature = Signature(ed25519.Sign(ed25519.NewKeyFromSeed(seed), v.SignedBytes(genesis, validators)))
}

// Verify checks the signature of a vote whose form is right.
func (v *Vote) Verify(genesis, validators Hash) error {
	return verifySignature(v.From, v.SignedBytes(genesis, validators), v.Signature)
}

func verifySignature(from Address, signed []byte, s Signature) error {
	key, err := from.Key()
	if err != nil || !ed25519.VerifyWithOptions(key, signed, s[:], zip215) {
		return Invalid(RuleSignature, "the signature of "+string(from), s)
	}
	return nil
}

// Contradicts reports whether two valid votes prove that their sender lied (protocol §12.4).
func (v *Vote) Contradicts(o *Vote) bool {
	if v.From != o.From || v.Seq != o.Seq || v.Round != o.Round {
		return false
	}
	return v.Step == o.Step && v.Candidate() != o.Candidate() ||
		v.Step == Finalize && o.Step == Skip || v.Step == Skip && o.Step == Finalize
}

// Certificate proves that a block is final: it has the signatures of finalize votes with a
// quorum (protocol §12.5).
type Certificate struct {
	Block      Hash                  `json:"block"`
	Height     uint64                `json:"height"`
	Next       Hash                  `json:"next"`
	Round      uint64                `json:"round"`
	Seq        uint64                `json:"seq"`
	Signatures map[Address]Signature `json:"signatures"`
}

// Candidate returns the final block.
func (c *Certificate) Candidate() Candidate { return Candidate{c.Block, c.Height, c.Next} }

// Power returns the voting power that the signers have among these validators.
func (c *Certificate) Power(v Validators) (power uint64) {
	for from := range c.Signatures {
		power += v[from]
	}
	return power
}

// Verify checks a certificate with the validators of its decision.
func (c *Certificate) Verify(genesis Hash, v Validators) error {
	return c.VerifyStep(Finalize, genesis, v)
}

// VerifyStep checks a quorum of votes with another step than finalize, which answers to
// peers write in the same form (protocol §12.7).
func (c *Certificate) VerifyStep(step VoteStep, genesis Hash, v Validators) error {
	if c.Seq == 0 {
		return Invalid(RuleForm, "a seq of at least 1", c.Seq)
	}
	vote := NewVote("", c.Seq, c.Round, step, c.Candidate())
	signed := vote.SignedBytes(genesis, v.Hash())
	batch := ed25519.NewBatchVerifierWithCapacity(len(c.Signatures))
	var power uint64
	for from, s := range c.Signatures {
		key, err := from.Key()
		if err != nil || v[from] == 0 {
			return Invalid(RuleSignature, "signatures of validators of the decision", from)
		}
		power += v[from]
		batch.AddWithOptions(key, signed, s[:], zip215)
	}
	if !v.HasQuorum(power) {
		return Invalid(RuleSignature, "signatures with more than two thirds of the voting power", fmt.Sprintf("%d of %d", power, v.Total()))
	}
	if all, _ := batch.Verify(rand.Reader); !all {
		return Invalid(RuleSignature, "valid signatures in the certificate", fmt.Sprintf("an invalid one for block %d", c.Height))
	}
	return nil
}

// Recovery replaces a decision that can no longer be made, because a third of the power is
// gone for good. People agree on it outside of the chain (protocol §12.9).
type Recovery struct {
	Block      Hash       `json:"block"`
	Height     uint64     `json:"height"`
	Seq        uint64     `json:"seq"`
	Validators Validators `json:"validators"`
}

// Hash returns SHA-256 of the canonical JSON, by which verifiers accept a recovery.
func (r *Recovery) Hash() Hash { return sha256.Sum256(mustMarshal(r)) }

// Handover is a decision after which the validators differ: its certificate and who they are
// then, or a recovery.
type Handover struct {
	Certificate *Certificate `json:"certificate,omitzero"`
	Recovery    *Recovery    `json:"recovery,omitzero"`
	Validators  Validators   `json:"validators,omitzero"` // nil with a recovery, which has them
}

// Block returns the final block.
func (h *Handover) Block() Cursor {
	if h.Recovery != nil {
		return Cursor{h.Recovery.Height, h.Recovery.Block}
	}
	return Cursor{h.Certificate.Height, h.Certificate.Block}
}

// After returns what holds from the decision on.
func (h *Handover) After() ProofStart {
	if h.Recovery != nil {
		return ProofStart{h.Recovery.Seq, h.Recovery.Validators}
	}
	return ProofStart{h.Certificate.Seq, h.Validators}
}

// Proof shows to anybody who has the genesis file that a block is final (protocol §12.5).
type Proof struct {
	Certificate Certificate `json:"certificate"`
	Handovers   []Handover  `json:"handovers"`
}

// Block returns the block that the proof shows to be final.
func (p *Proof) Block() Cursor { return Cursor{p.Certificate.Height, p.Certificate.Block} }

// ProofStart is what a verifier knows already: the validators, and the decision after which
// they took over. After genesis Seq is 0.
type ProofStart struct {
	Seq        uint64
	Validators Validators
}

// Verify checks a proof from a start on, and returns the start of the next one. It accepts
// only recoveries whose hashes are trusted.
func (p *Proof) Verify(genesis Hash, from ProofStart, trusted ...Hash) (ProofStart, error) {
	for i := range p.Handovers {
		var err error
		if from, err = p.Handovers[i].Verify(genesis, from, trusted...); err != nil {
			return from, fmt.Errorf("handover %d: %w", i, err)
		}
	}
	if p.Certificate.Seq <= from.Seq {
		return from, Invalid(RuleForm, fmt.Sprintf("a certificate with a seq above %d", from.Seq), p.Certificate.Seq)
	}
	return from, p.Certificate.Verify(genesis, from.Validators)
}

// Verify checks a handover with what holds before it, and returns what holds after it.
func (h *Handover) Verify(genesis Hash, from ProofStart, trusted ...Hash) (next ProofStart, err error) {
	switch {
	case h.Recovery != nil && h.Certificate == nil && h.Validators == nil:
		next = ProofStart{h.Recovery.Seq, h.Recovery.Validators}
		if !slices.Contains(trusted, h.Recovery.Hash()) {
			return from, Invalid(RuleProof, "a recovery that you trust", h.Recovery.Hash())
		}
	case h.Recovery == nil && h.Certificate != nil:
		next = ProofStart{h.Certificate.Seq, h.Validators}
		if err := h.Certificate.Verify(genesis, from.Validators); err != nil {
			return from, err
		}
		if got := next.Validators.Hash(); got != h.Certificate.Next || got == from.Validators.Hash() {
			return from, Invalid(RuleProof, "new validators with the hash "+h.Certificate.Next.String(), got)
		}
	default:
		return from, Invalid(RuleForm, "a certificate with validators, or a recovery", "neither")
	}
	if next.Seq <= from.Seq {
		return from, Invalid(RuleForm, fmt.Sprintf("a seq above %d", from.Seq), next.Seq)
	}
	if err := next.Validators.Check(); err != nil {
		return from, Invalid(RuleForm, "validators", err)
	}
	return next, nil
}

func mustMarshal(v any) []byte {
	raw, err := canonical.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("chain: %T with text that is not UTF-8: %v", v, err))
	}
	return raw
}
