package votefilter

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func FuzzPeekVote(f *testing.F) {
	vote := chain.NewVote(chain.AddressOf(make([]byte, 32)), 12, 3, chain.Notarize, chain.Candidate{Height: 4})
	f.Add(vote.Canonical())
	f.Add([]byte(`,"from":"`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		author, seq := peekVote(raw)
		if v, err := chain.DecodeVote(raw); err == nil && (v.From != author || v.Seq != seq) {
			t.Errorf("%q: got %q and %d", raw, author, seq)
		}
	})
}
