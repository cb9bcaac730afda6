package sigbatch

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func seed(number int) []byte { return bytes.Repeat([]byte{byte(number + 1)}, ed25519.SeedSize) }

func address(number int) chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(seed(number))[ed25519.SeedSize:])
}

// countingEngine counts the signatures that are checked one by one.
type countingEngine struct {
	chain.Engine
	seals int
}

func (e *countingEngine) VerifySeal(h *chain.Header) error {
	e.seals++
	return e.Engine.VerifySeal(h)
}

func signedHeaders(t *testing.T, count int) (rules *chain.Rules, headers []*chain.Header) {
	rules, err := chain.NewRules(chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 200, ChainID: "test", Consensus: "authority", InitialDifficulty: 1,
		MaxBlockBytes: 20_000, MaxDataBytes: 10_000, Validators: chain.Validators{address(0): 1, address(1): 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	state := rules.GenesisState()
	for i := range count {
		h := state.NextHeader(address(i%2), "", uint64(200*(i+1)))
		h.Sign(seed(i % 2))
		headers = append(headers, &h)
		state = state.Extend(&h)
	}
	return rules, headers
}

func TestSpoiltSealIsFoundAtEachPosition(t *testing.T) {
	rules, headers := signedHeaders(t, 8)
	knowing := NewSeals(rules, 8)
	if valid, err := knowing.Check(append(headers, &rules.Genesis().Header)); valid != 9 || err != nil {
		t.Fatalf("%d headers are valid: %v", valid, err)
	}
	for at, h := range headers {
		for _, part := range []int{0, 40, 63} {
			h.Signature[part] ^= 0x80
			_, want := rules.DecodeHeader(h.Canonical())
			for _, seals := range []*Seals{NewSeals(rules, 8), knowing} { // The second one has seen this hash with a valid signature.
				if valid, err := seals.Check(headers); valid != at || err == nil || err.Error() != want.Error() {
					t.Errorf("byte %d of signature %d is spoilt, but %d are valid: %v", part, at, valid, err)
				}
			}
			h.Signature[part] ^= 0x80
		}
	}
}

func TestValidSealsAreCheckedOnceAndTogether(t *testing.T) {
	rules, headers := signedHeaders(t, 8)
	engine := &countingEngine{Engine: rules.Engine}
	rules.Engine = engine
	seals := NewSeals(rules, 8)
	for _, list := range [][]*chain.Header{headers, headers[3:4]} {
		if _, err := seals.Check(list); err != nil || engine.seals > 0 {
			t.Errorf("%d signatures were checked by themselves: %v", engine.seals, err)
		}
	}
}

func TestUnsignedRulesStillRefuseANonce(t *testing.T) {
	rules, headers := signedHeaders(t, 1)
	h := headers[0]
	h.Nonce = 1
	h.Hash = h.ComputeHash()
	h.Signature = chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(seed(0)), h.Hash[:]))
	if _, err := Unsigned(rules).DecodeHeader(h.Canonical()); !errors.Is(err, chain.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}

func decision(seq uint64, voters chain.Validators, signers ...int) Decision {
	c := &chain.Certificate{Height: seq, Next: voters.Hash(), Seq: seq, Signatures: map[chain.Address]chain.Signature{}}
	for _, signer := range signers {
		vote := chain.NewVote(address(signer), seq, 0, chain.Finalize, c.Candidate())
		vote.Sign(chain.Hash{}, voters.Hash(), seed(signer))
		c.Signatures[vote.From] = vote.Signature
	}
	return Decision{c, voters}
}

func TestWrongDecisionIsFoundAtEachPosition(t *testing.T) {
	before := chain.Validators{address(0): 1, address(1): 1, address(2): 1, address(3): 1}
	after := chain.Validators{address(1): 1, address(2): 1, address(3): 1, address(4): 1}
	decisions := []Decision{decision(1, before, 0, 1, 2), decision(2, before, 1, 2, 3), decision(4, after, 1, 2, 3), decision(5, after, 2, 3, 4)}
	if !allCertified(chain.Hash{}, decisions, 12) {
		t.Fatal("the sum refuses valid decisions")
	}
	spoilt := decision(9, after, 1, 2, 3)
	spoilt.Certificate.Signatures[address(2)] = spoilt.Certificate.Signatures[address(1)]
	for name, wrong := range map[string]Decision{
		"a wrong signature":  spoilt,
		"no quorum":          decision(9, after, 1, 2),
		"no signature":       decision(9, after),
		"a former validator": decision(9, after, 0, 1, 2, 3),
		"the former set":     {decision(9, before, 1, 2, 3).Certificate, after},
		"seq 0":              decision(0, after, 1, 2, 3),
	} {
		for at, right := range decisions {
			decisions[at] = wrong
			if valid, err := CheckDecisions(chain.Hash{}, decisions); valid != at || !errors.Is(err, chain.ErrInvalid) {
				t.Errorf("%s at %d: %d are valid: %v", name, at, valid, err)
			}
			decisions[at] = right
		}
	}
	var many []Decision
	for range Size / 2 {
		many = append(many, decisions[0])
	}
	if valid, err := CheckDecisions(chain.Hash{}, append(many, spoilt)); valid != len(many) || err == nil {
		t.Errorf("in the second sum: %d are valid: %v", valid, err)
	}
}
