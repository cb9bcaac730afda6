package chain_test

import (
	"encoding/json/jsontext"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// voteVectors are the parts of testdata/finality.json about votes and proofs.
type voteVectors struct {
	Votes []struct {
		GenesisHash            chain.Hash `json:"genesis_hash"`
		Validators             chain.Validators
		Canonical, Signed, Why string
		Valid                  bool
	}
	Contradictions []struct {
		Votes       [2]string
		Contradicts bool
	}
	Proofs []struct {
		Chain   string
		Proof   jsontext.Value
		Start   *chain.ProofStart
		Trusted []chain.Hash
		Valid   bool
		Why     string
	}
	Chains []finalityChain
}

func TestVectorVotesAreChecked(t *testing.T) {
	for _, v := range readFinalityVectors[voteVectors](t).Votes {
		vote, err := chain.DecodeVote([]byte(v.Canonical))
		if err == nil {
			err = vote.Verify(v.GenesisHash, v.Validators.Hash())
		}
		if valid := err == nil && v.Validators[vote.From] > 0; valid != v.Valid {
			t.Errorf("%s: want valid %v, got: %v", v.Why, v.Valid, err)
		}
		if !v.Valid {
			continue
		}
		if got := string(vote.SignedBytes(v.GenesisHash, v.Validators.Hash())); got != v.Signed {
			t.Errorf("%s: signed bytes\n%s\nwant\n%s", v.Why, got, v.Signed)
		}
		if got := string(vote.Canonical()); got != v.Canonical {
			t.Errorf("%s: canonical\n%s\nwant\n%s", v.Why, got, v.Canonical)
		}
	}
}

func TestVectorContradictionsAreFound(t *testing.T) {
	for i, v := range readFinalityVectors[voteVectors](t).Contradictions {
		a, errA := chain.DecodeVote([]byte(v.Votes[0]))
		b, errB := chain.DecodeVote([]byte(v.Votes[1]))
		if errA != nil || errB != nil {
			t.Fatal(errA, errB)
		}
		if a.Contradicts(&b) != v.Contradicts || b.Contradicts(&a) != v.Contradicts {
			t.Errorf("pair %d: want a contradiction: %v\n%s\n%s", i, v.Contradicts, v.Votes[0], v.Votes[1])
		}
	}
}

func TestVectorProofsAreChecked(t *testing.T) {
	vectors := readFinalityVectors[voteVectors](t)
	params := map[string]chain.Params{}
	for _, c := range vectors.Chains {
		p, err := chain.ParseParams(c.Genesis)
		if err != nil {
			t.Fatal(err)
		}
		params[c.Name] = p
	}
	for _, v := range vectors.Proofs {
		p := params[v.Chain]
		start := chain.ProofStart{Validators: p.Validators}
		if v.Start != nil {
			start = *v.Start
		}
		var proof chain.Proof
		err := v.Proof.Canonicalize()
		if err == nil {
			err = canonical.Unmarshal(v.Proof, &proof)
		}
		if err == nil {
			_, err = proof.Verify(newRules(t, p).Genesis().Hash, start, v.Trusted...)
		}
		if (err == nil) != v.Valid {
			t.Errorf("%s: %s: want valid %v, got: %v", v.Chain, v.Why, v.Valid, err)
		}
	}
}
