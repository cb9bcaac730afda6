package p2p

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// withValidators is a ledger on which some peers have a vote.
type withValidators struct {
	*memory
	validators chain.Validators
}

func (l withValidators) Final() chain.Final {
	return chain.Final{Validators: l.validators}
}

func TestAuthorSendsItsBlockToValidatorsOutsideItsMesh(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "test")
		l := withValidators{newMemory(rules), chain.Validators{}}
		var validators []*testNode
		for range 14 { // a mesh has at most 12
			v := start(t, newMemory(rules), nil)
			validators = append(validators, v)
			l.validators[chain.Address(v.host.ID().String())] = 1
		}
		author := start(t, l.memory, l)
		author.dial(t, validators...)
		time.Sleep(4500 * time.Millisecond) // between two heartbeats, which would announce the block
		if len(author.Mesh()) == len(validators) {
			t.Fatal("want validators outside the mesh")
		}
		b := author.mine(t, 1, "")
		if err := author.PublishBlock(t.Context(), b); err != nil {
			t.Fatal(err)
		}
		for _, v := range validators {
			awaitWithin(t, 10*time.Millisecond, "the block", func() bool { return v.memory.Tip().Tip.Hash == b.Hash })
		}
	})
}
