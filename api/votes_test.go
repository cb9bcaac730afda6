package api

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestPlaceholdersReplaceVotesAndAreNotListed(t *testing.T) {
	n := newConsortium(t)
	_, c := serve(t, n)
	_, voter := keyOf(validatorKey)
	nonce := uint64(0)
	cast := func(orders ...string) ballot.Votes {
		t.Helper()
		for _, order := range orders {
			n.add(t, n.sign(validatorKey, chain.Transaction{Nonce: nonce, To: chain.RegisterAddress, Data: order}))
			nonce++
		}
		n.mine(t, testAddress)
		v, errValidators := c.Validators(t.Context())
		all, errOrganisations := c.Organisations(t.Context())
		if errValidators != nil || errOrganisations != nil {
			t.Fatal(errValidators, errOrganisations)
		}
		own := ballot.Of(voter, v, all)
		if listed := len(v.Proposals) + len(all.Proposals); listed != len(own.Goals(v, all)) {
			t.Errorf("the node lists %+v and %+v, but the open votes are %+v", v.Proposals, all.Proposals, own)
		}
		return own
	}
	want := ballot.Votes{Organisation: chain.OrganisationBallot{Organisation: "north"}, Validator: chain.Ballot{Validator: testAddress}}
	b := ballot.ValidatorPlaceholder(voter)
	for range 2 { // a vote can be cast again, and withdrawn again
		if got := cast(chain.RemoveOrganisationOrder("north"), chain.ProposeOrder(testAddress, 0)); got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		got := cast(chain.AdministratorOrder(ballot.OrganisationPlaceholder(n.Rules(), voter)), chain.ProposeOrder(b.Validator, b.Power))
		if got != (ballot.Votes{}) {
			t.Fatalf("the votes %+v are still open", got)
		}
	}
	if ballot.PlaceholderName(testAddress) == ballot.PlaceholderName(voter) || ballot.ValidatorPlaceholder(testAddress) == b {
		t.Error("two withdrawals would count as votes for the same change")
	}
}

func TestAgeOfAnOpenVoteIsThatOfItsOrder(t *testing.T) {
	n := newConsortium(t)
	_, c := serve(t, n)
	_, voter := keyOf(validatorKey)
	own := ballot.Votes{Organisation: chain.OrganisationBallot{Organisation: "north"}, Validator: chain.Ballot{Validator: testAddress}}
	var cast []time.Time
	for nonce, order := range []string{chain.RemoveOrganisationOrder("north"), chain.ProposeOrder(testAddress, 0)} {
		nodetest.Await(t, "a later timestamp", func() bool { return uint64(time.Now().UnixMilli()) > n.ledger.Tip().Tip.Timestamp })
		n.add(t, n.sign(validatorKey, chain.Transaction{Nonce: uint64(nonce), To: chain.RegisterAddress, Data: order}))
		cast = append(cast, time.UnixMilli(int64(n.mine(t, testAddress).Timestamp)))
	}
	for limit, want := range map[time.Time]ballot.Votes{cast[0]: {}, cast[1]: {Organisation: own.Organisation}, cast[1].Add(time.Millisecond): own} {
		if got, err := own.CastBefore(t.Context(), c, voter, limit); err != nil || got != want {
			t.Errorf("before %s: got %+v, %v; want %+v", limit, got, err, want)
		}
	}
}
