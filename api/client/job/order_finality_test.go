package job

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

func TestOnlyAChangeThatCanHarmLosesTheQuorum(t *testing.T) {
	// The node sees no quorum even now, as on an idle chain whose validators meet at a hub.
	before := chain.Validators{"near": 1, "far": 1, "farther": 1}
	v := &client.Validators{Validators: []client.Validator{{Address: "near", Connected: true}, {Address: "far"}, {Address: "farther"}}}
	peers := []client.Peer{{ID: "new", State: client.PeerConnected}}
	for name, row := range map[string]struct {
		after chain.Validators
		want  bool
	}{
		"more power for an online validator":  {chain.Validators{"near": 2, "far": 1, "farther": 1}, true},
		"a connected newcomer":                {chain.Validators{"near": 1, "far": 1, "farther": 1, "new": 1}, true},
		"a removal that leaves a quorum":      {chain.Validators{"near": 1}, true},
		"an absent newcomer":                  {chain.Validators{"near": 1, "far": 1, "farther": 1, "absent": 1}, false},
		"the removal of the online validator": {chain.Validators{"far": 1, "farther": 1}, false},
		"a newcomer that takes a seat":        {chain.Validators{"far": 1, "farther": 1, "new": 2}, false},
	} {
		if got := keepsQuorum(v, peers, before, row.after); got != row.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestOnlyTheVoteToEndAddsAKeylessValidator(t *testing.T) {
	keyless := func(y byte) chain.Address { return chain.AddressOf(append([]byte{y}, make([]byte, 31)...)) }
	validators := chain.Validators{"north": 3, keyless(2): 1}
	for b, isRefused := range map[chain.Ballot]bool{
		{Validator: keyless(3), Power: 1}:     true,
		{Validator: ending.Address, Power: 1}: true,
		{Validator: ending.Address, Power: 2}: false,
		{Validator: keyless(2), Power: 2}:     false,
		{Validator: keyless(2)}:               false,
		{Validator: keyless(3)}:               false,
	} {
		if err := checkCandidate(validators, b); (err != nil) != isRefused {
			t.Errorf("%+v: got %v", b, err)
		}
	}
}

func TestOrderAdmitsNoKeylessOrganisation(t *testing.T) {
	rules := &chain.Rules{Params: chain.Params{Organisations: map[string]chain.Address{}}}
	order := chain.AdministratorOrder(chain.WriterRequest{Organisation: "north", Key: ending.Address})
	_, err := CheckOrder(t.Context(), nil, rules, chain.Transaction{Data: order})
	if refusal, ok := err.(*Error); !ok || refusal.Code != CodeNoKey {
		t.Errorf("want %s, got %v", CodeNoKey, err)
	}
}
