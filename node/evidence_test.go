package node

import (
	"crypto/ed25519"
	"encoding/json/v2"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// FuzzEvidenceFile checks that no damage to the file accuses another validator.
func FuzzEvidenceFile(f *testing.F) {
	rules, err := chain.NewRules(LANParams())
	if err != nil {
		f.Fatal(err)
	}
	d, seed := &Directory{cfg: settings{rules: rules}}, make([]byte, ed25519.SeedSize)
	liar := chain.AddressOf(ed25519.NewKeyFromSeed(seed)[ed25519.SeedSize:])
	var want finalizer.Evidence
	for i := range want.Votes {
		want.Votes[i] = chain.NewVote(liar, 1, 0, chain.Notarize, chain.Candidate{Height: uint64(i + 1)})
		want.Votes[i].Sign(rules.Genesis().Hash, want.Validators, seed)
	}
	whole, _ := json.Marshal([]finalizer.Evidence{want})
	if list, err := d.decodeEvidence(whole); len(list) != 1 {
		f.Fatalf("want the evidence in %s, got %v", whole, err)
	}
	f.Add(whole)
	f.Add([]byte(`[null,{}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		list, _ := d.decodeEvidence(raw)
		for _, e := range list {
			if e.Votes[0].From != liar {
				t.Errorf("%q accuses %q", raw, e.Votes[0].From)
			}
		}
	})
}
