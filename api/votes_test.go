package api

import (
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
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
			n.add(t, n.sign(validatorKey, chain.Transaction{Nonce: nonce, To: chain.SystemAddress, Data: order}))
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
		n.add(t, n.sign(validatorKey, chain.Transaction{Nonce: uint64(nonce), To: chain.SystemAddress, Data: order}))
		cast = append(cast, time.UnixMilli(int64(n.mine(t, testAddress).Timestamp)))
	}
	for limit, want := range map[time.Time]ballot.Votes{cast[0]: {}, cast[1]: {Organisation: own.Organisation}, cast[1].Add(time.Millisecond): own} {
		if got, err := own.CastBefore(t.Context(), c, voter, limit); err != nil || got != want {
			t.Errorf("before %s: got %+v, %v; want %+v", limit, got, err, want)
		}
	}
}

// council is a node that follows four validators with the keys 11 to 14. They finalize nothing.
type council struct {
	*testNode
	url    string
	api    *client.Client
	nonces map[byte]uint64
}

func newCouncil(t *testing.T) *council {
	t.Helper()
	cfg := toyConfig()
	cfg.Params.MaxDataBytes = 2048
	cfg.Params.Validators = chain.Validators{}
	for _, address := range addressesOf(11, 12, 13, 14) {
		cfg.Params.Validators[address] = 1
	}
	_, administrator := keyOf(northKey)
	cfg.Params.Organisations = map[string]chain.Address{"north": administrator}
	c := &council{testNode: openNode(t, cfg), nonces: map[byte]uint64{}}
	c.url, c.api = serve(t, c.testNode)
	return c
}

func addressesOf(seeds ...byte) (addresses []chain.Address) {
	for _, seed := range seeds {
		_, address := keyOf(seed)
		addresses = append(addresses, address)
	}
	slices.Sort(addresses)
	return addresses
}

// cast mines one block in which each of the keys sends an order.
func (c *council) cast(t *testing.T, order string, seeds ...byte) uint64 {
	t.Helper()
	for _, seed := range seeds {
		c.add(t, c.sign(seed, chain.Transaction{Nonce: c.nonces[seed], To: chain.SystemAddress, Data: order}))
		c.nonces[seed]++
	}
	return c.mine(t, testAddress).Height
}

// wantVotes compares the votes of the status, without their sentences, and the metrics of votes that are not 0.
func (c *council) wantVotes(t *testing.T, want []client.Vote, metrics ...string) {
	t.Helper()
	status, err := c.api.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i, vote := range status.Votes {
		if strings.Contains(vote.Detail, "not final yet") != (vote.DecidedAt > 0) {
			t.Errorf("the sentence of %+v does not fit its state", vote)
		}
		status.Votes[i].Detail = ""
	}
	if !reflect.DeepEqual(status.Votes, want) {
		t.Errorf("got the votes\n%+v, want\n%+v", status.Votes, want)
	}
	_, body := call(t, http.MethodGet, c.url+metricsPath)
	if got := regexp.MustCompile(`(?m)^lp2pnode_votes_\w+\{.*\} [1-9]$`).FindAllString(string(body), -1); !slices.Equal(got, metrics) {
		t.Errorf("got the metrics %q, want %q", got, metrics)
	}
}

func TestVoteToEndIsShownUntilItIsFinalOrReverted(t *testing.T) {
	c := newCouncil(t)
	c.wantVotes(t, nil)
	order := chain.ProposeOrder(ending.Address, 2)
	vote := client.Vote{Kind: "end", Goal: "end the ledger", Validator: ending.Address, Power: 2, Voters: addressesOf(11, 12)}
	c.cast(t, order, 11, 12)
	c.wantVotes(t, []client.Vote{vote}, `lp2pnode_votes_open{kind="end"} 1`)

	fork := c.ledger.Tip()
	decided := vote
	decided.DecidedAt = c.cast(t, order, 13)
	decided.Voters = addressesOf(11, 12, 13)
	c.mine(t, testAddress)
	c.wantVotes(t, []client.Vote{decided}, `lp2pnode_votes_decided{kind="end"} 1`)

	c.grow(t, fork, "heavier", 3)
	c.wantVotes(t, []client.Vote{vote}, `lp2pnode_votes_open{kind="end"} 1`)
}

func TestValidatorsNameTheGenesisBlockBeforeTheFirstDecision(t *testing.T) {
	c := newCouncil(t)
	v, err := c.api.Validators(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if want := c.Rules().Genesis().Cursor(); v.Final != want {
		t.Errorf("got the final block %+v, want %+v", v.Final, want)
	}
}

func TestVotesCountAmongTheValidatorsOfTheTip(t *testing.T) {
	c := newCouncil(t)
	_, fifth := keyOf(15)
	c.cast(t, chain.RemoveOrganisationOrder("north"), 11, 14)
	c.cast(t, chain.AdministratorOrder(c.request("south", strangerKey)), 14) // It replaces the vote on north.
	removed := c.cast(t, chain.RemoveOrganisationOrder("north"), 12, 13)
	added := c.cast(t, chain.ProposeOrder(fifth, 1), 12, 13, 14)
	b := chain.Ballot{Validator: testAddress, Power: 1}
	c.cast(t, chain.ProposeOrder(b.Validator, b.Power), 11, 15)
	c.wantVotes(t, []client.Vote{
		{Kind: "organisation", Goal: "remove north", Organisation: "north", Voters: addressesOf(11, 12, 13), DecidedAt: removed},
		{Kind: "validator", Goal: "add " + string(fifth) + " as a validator", Validator: fifth, Power: 1, Voters: addressesOf(12, 13, 14), DecidedAt: added},
		{Kind: "validator", Goal: "add " + string(testAddress) + " as a validator", Validator: testAddress, Power: 1, Voters: addressesOf(11, 15)},
	}, `lp2pnode_votes_decided{kind="organisation"} 1`, `lp2pnode_votes_decided{kind="validator"} 1`, `lp2pnode_votes_open{kind="validator"} 1`)

	v, errValidators := c.api.Validators(t.Context())
	all, errOrganisations := c.api.Organisations(t.Context())
	if errValidators != nil || errOrganisations != nil {
		t.Fatal(errValidators, errOrganisations)
	}
	if len(v.Validators) != 4 || len(v.AtTip().Validators) != 5 || v.EndPower != 3 {
		t.Errorf("want the four final validators, and the power that ends a ledger of five, got %+v", v)
	}
	if got := job.Count(b, v, nil); got.Power != 2 || got.Needed != 4 {
		t.Errorf("want 2 of 4 votes, got %s", got)
	}
	if got := job.Count(chain.Ballot{Validator: fifth, Power: 1}, v, nil); got.Decided || got.DecidedAt != added {
		t.Errorf("want the new validator to wait for block %d, got %+v", added, got)
	}
	if got := job.Count(chain.Ballot{Validator: fifth}, v, nil); got.Decided || got.DecidedAt != 0 {
		t.Errorf("want its removal undecided, got %+v", got)
	}
	if got := job.Count(chain.OrganisationBallot{Organisation: "north"}, v, all); !got.Decided || got.DecidedAt != removed {
		t.Errorf("want north removed in block %d, got %+v", removed, got)
	}
}
