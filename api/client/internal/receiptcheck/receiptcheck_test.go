package receiptcheck

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func seed(key byte) []byte { return bytes.Repeat([]byte{key}, ed25519.SeedSize) }

func address(key byte) chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(seed(key))[ed25519.SeedSize:])
}

func only(key byte) chain.Validators { return chain.Validators{address(key): 1} }

func rulesOf(t testing.TB, validator byte) *chain.Rules {
	rules, err := chain.NewRules(chain.Params{
		ChainID: "test", Consensus: "pow", BlockIntervalMS: 1000, InitialDifficulty: 2, MaxBlockBytes: 16_384, MaxDataBytes: 2048, Validators: only(validator),
	})
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// certificate is the decision of a lone validator, after which next is the validator.
func certificate(rules *chain.Rules, seq uint64, validator, next byte) chain.Certificate {
	c := chain.Certificate{Block: chain.Hash{1}, Height: seq, Next: only(next).Hash(), Seq: seq}
	vote := chain.NewVote(address(validator), seq, 0, chain.Finalize, c.Candidate())
	vote.Sign(rules.Genesis().Hash, only(validator).Hash(), seed(validator))
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	return c
}

// receipt has the parts that a Verifier reads, after each validator up to last has handed over to the next.
func receipt(rules *chain.Rules, last byte) *chain.Receipt {
	proof := &chain.Proof{Certificate: certificate(rules, uint64(last), last, last), Handovers: []chain.Handover{}}
	for key := byte(1); key < last; key++ {
		proof.Handovers = append(proof.Handovers, chain.Handover{Certificate: new(certificate(rules, uint64(key), key, key+1)), Validators: only(key + 1)})
	}
	return &chain.Receipt{Finality: proof, Transaction: *rules.Sign(chain.Transaction{Data: "x"}, seed(99))}
}

func TestRememberedProofsLetNoSpoiledReceiptPass(t *testing.T) {
	rules := rulesOf(t, 1)
	v := New(rules)
	for name, spoil := range map[string]func(*chain.Receipt){
		"round":               func(r *chain.Receipt) { r.Finality.Certificate.Round++ },
		"handover":            func(r *chain.Receipt) { r.Finality.Handovers[0].Certificate.Round++ },
		"missing handover":    func(r *chain.Receipt) { r.Finality.Handovers = r.Finality.Handovers[:1] },
		"former validator":    func(r *chain.Receipt) { r.Finality.Certificate = certificate(rules, 9, 1, 1) },
		"earlier decision":    func(r *chain.Receipt) { r.Finality.Certificate = certificate(rules, 2, 3, 3) },
		"signed header":       func(r *chain.Receipt) { r.Tip.Signature[0] = 1 },
		"invented validators": func(r *chain.Receipt) { r.Finality = receipt(rulesOf(t, 2), 3).Finality },
	} {
		r := receipt(rules, 3)
		if err := v.Verify(r); err != nil {
			t.Fatal(err)
		}
		spoil(r)
		if rules.VerifyFinality(r) == nil || v.Verify(r) == nil || v.Verify(r) == nil {
			t.Errorf("%s: want an error", name)
		}
	}
}

func TestReceiptIsNotValidUnderAnInventedGenesis(t *testing.T) {
	invented := rulesOf(t, 2)
	r := receipt(rulesOf(t, 1), 1)
	r.Finality.Certificate = certificate(invented, 1, 2, 2)
	if err := New(invented).Verify(r); invented.VerifyFinality(r) != nil || !errors.Is(err, ErrOtherChain) {
		t.Errorf("want the transaction's signature to expose the genesis, got %v", err)
	}
}

func TestRecoveryPasses(t *testing.T) {
	rules := rulesOf(t, 1)
	r := receipt(rules, 2)
	r.Finality.Handovers[0] = chain.Handover{Recovery: &chain.Recovery{Height: 1, Seq: 1, Validators: only(2)}}
	if err := New(rules).Verify(r); err != nil {
		t.Error(err)
	}
}

// TestProofsAreVerifiedOnce changes the validators of the genesis, so that whatever is verified again fails.
func TestProofsAreVerifiedOnce(t *testing.T) {
	rules := rulesOf(t, 1)
	v, r := New(rules), receipt(rules, 3)
	if err := v.Verify(r); err != nil {
		t.Fatal(err)
	}
	rules.Params.Validators = only(7)
	r.Finality.Certificate = certificate(rules, 4, 3, 3)
	if err := v.Verify(r); err != nil {
		t.Errorf("want the handovers to be remembered, got %v", err)
	}
	v.handovers.Purge()
	if err := v.Verify(r); err != nil {
		t.Errorf("want the certificate to be remembered, got %v", err)
	}
	if New(rules).Verify(r) == nil {
		t.Error("want a new Verifier to fail")
	}
}

func TestReceiptHasToProveItsWriterUnlessTheProtocolLeavesThatOut(t *testing.T) {
	params := rulesOf(t, 1).Params
	params.Organisations = map[string]chain.Address{"north": address(2)}
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		key     byte
		to      chain.Address
		isValid bool
	}{"a writer": {3, "", false}, "an administrator of the genesis": {2, "", true}, "an order": {1, chain.SystemAddress, true}} {
		r := receipt(rules, 1)
		r.Transaction = *rules.Sign(chain.Transaction{To: c.to, Data: "x"}, seed(c.key))
		if err := New(rules).Verify(r); (err == nil) != c.isValid {
			t.Errorf("%s without the field writer: got %v", name, err)
		}
	}
}
