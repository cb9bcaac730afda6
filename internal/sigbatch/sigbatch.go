// Package sigbatch checks the signatures of many headers or certificates together, which takes a fraction of the time
// because few validators make them all. A sum only ever accepts: if it fails, package chain checks one by one, so the
// errors are those of that package, and name the right header or certificate.
package sigbatch

import (
	"crypto/rand"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sigsum"
)

// Size is about how many signatures are worth collecting. Larger sums gain little.
const Size = 256

// Bytes is about how many bytes of blocks are worth collecting for one check.
const Bytes = 256 << 10

// usualSigners is for how many validators a sum reserves memory.
const usualSigners = 16

// Unsigned returns rules whose decoders check everything except the signature of a header. The caller has to check
// that with Seals before it keeps the header.
func Unsigned(rules *chain.Rules) *chain.Rules {
	if !rules.Params.HasSchedule() {
		return rules
	}
	unsigned := *rules
	unsigned.Engine = unsignedEngine{rules.Engine}
	return &unsigned
}

type unsignedEngine struct{ chain.Engine }

func (e unsignedEngine) VerifySeal(h *chain.Header) error {
	if h.Nonce != 0 {
		return e.Engine.VerifySeal(h)
	}
	return nil
}

// Seals checks the signatures of headers, and remembers the last valid ones. It is safe for concurrent use.
type Seals struct {
	Unsigned *chain.Rules // decode the headers for Check

	rules *chain.Rules
	valid []atomic.Pointer[seal] // by height, as a ring
}

// seal is a valid signature. The hash of a header covers its signer but not its signature, so both have to be the same.
type seal struct {
	hash      chain.Hash
	signature chain.Signature
}

// NewSeals returns Seals that remember the headers of so many heights, which has to be at least 1.
func NewSeals(rules *chain.Rules, heights int) *Seals {
	return &Seals{Unsigned: Unsigned(rules), rules: rules, valid: make([]atomic.Pointer[seal], heights)}
}

// Check returns how many of the first headers have valid signatures, and the error of chain.Rules.DecodeHeader for the
// next one. The headers must come from s.Unsigned, which has checked their hashes.
func (s *Seals) Check(headers []*chain.Header) (valid int, err error) {
	var open []*chain.Header
	for _, h := range headers {
		if !s.isChecked(h) {
			open = append(open, h)
		}
	}
	if len(open) > 1 && allSealed(open) {
		for _, h := range open {
			s.remember(h)
		}
		return len(headers), nil
	}
	for i, h := range headers {
		if s.isChecked(h) {
			continue
		}
		if _, err := s.rules.DecodeHeader(h.Canonical()); err != nil {
			return i, err
		}
		s.remember(h)
	}
	return len(headers), nil
}

func (s *Seals) isChecked(h *chain.Header) bool {
	if h.Signature == (chain.Signature{}) { // The decoder allows that only for genesis and for mined blocks.
		return true
	}
	known := s.slot(h).Load()
	return known != nil && *known == seal{h.Hash, h.Signature}
}

func (s *Seals) remember(h *chain.Header) { s.slot(h).Store(&seal{h.Hash, h.Signature}) }

func (s *Seals) slot(h *chain.Header) *atomic.Pointer[seal] {
	return &s.valid[h.Height%uint64(len(s.valid))]
}

func allSealed(headers []*chain.Header) bool {
	sum := sigsum.New[chain.Address](len(headers), usualSigners, rand.Reader)
	for _, h := range headers {
		if !sum.Add(h.Miner, (*[64]byte)(&h.Signature), h.Hash[:]) {
			return false
		}
	}
	return sum.IsZero()
}

// Decision is a certificate with the validators who made it. Those may differ from one decision of a list to the next.
type Decision struct {
	Certificate *chain.Certificate
	Voters      chain.Validators
}

// CheckDecisions returns how many of the first decisions are valid, and the error of chain.Certificate.Verify for the
// next one.
func CheckDecisions(genesis chain.Hash, decisions []Decision) (valid int, err error) {
	for valid < len(decisions) {
		group, signatures := firstGroup(decisions[valid:])
		if allCertified(genesis, group, signatures) {
			valid += len(group)
			continue
		}
		for _, d := range group {
			if err := d.Certificate.Verify(genesis, d.Voters); err != nil {
				return valid, err
			}
			valid++
		}
	}
	return valid, nil
}

// firstGroup returns the decisions for one sum, and the number of their signatures.
func firstGroup(decisions []Decision) (group []Decision, signatures int) {
	for i, d := range decisions {
		signatures += len(d.Certificate.Signatures)
		if signatures >= Size {
			return decisions[:i+1], signatures
		}
	}
	return decisions, signatures
}

func allCertified(genesis chain.Hash, decisions []Decision, signatures int) bool {
	sum := sigsum.New[chain.Address](signatures, usualSigners, rand.Reader)
	for _, d := range decisions {
		c := d.Certificate
		if c.Seq == 0 || !d.Voters.HasQuorum(c.Power(d.Voters)) {
			return false
		}
		vote := chain.NewVote("", c.Seq, c.Round, chain.Finalize, c.Candidate())
		signed := vote.SignedBytes(genesis, d.Voters.Hash())
		for from, signature := range c.Signatures {
			if d.Voters[from] == 0 || !sum.Add(from, (*[64]byte)(&signature), signed) {
				return false
			}
		}
	}
	return sum.IsZero()
}
