package finalizer

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlySignedContradictionsAreEvidence(t *testing.T) {
	key, genesis, validators := seedSigner(make([]byte, 32)), chain.Hash{1}, chain.Hash{2}
	vote := func(block byte) chain.Vote {
		v := chain.NewVote(key.Address(), 1, 0, chain.Notarize, chain.Candidate{Block: chain.Hash{block}, Height: 1})
		key.SignVote(&v, genesis, validators)
		return v
	}
	edited := vote(1)
	edited.Height++
	for name, row := range map[string]struct {
		Evidence
		want bool
	}{
		"two blocks":       {Evidence{validators, [2]chain.Vote{vote(1), vote(2)}}, true},
		"one vote twice":   {Evidence{validators, [2]chain.Vote{vote(1), vote(1)}}, false},
		"an edited vote":   {Evidence{validators, [2]chain.Vote{vote(1), edited}}, false},
		"other validators": {Evidence{chain.Hash{3}, [2]chain.Vote{vote(1), vote(2)}}, false},
		"no sender":        {Evidence{validators, [2]chain.Vote{{Height: 1}, {Height: 2}}}, false},
	} {
		if got := row.Proves(genesis); got != row.want {
			t.Errorf("%s: want %t, got %t", name, row.want, got)
		}
	}
}
