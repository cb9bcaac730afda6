package ballot

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

func address(name string) chain.Address {
	key := sha256.Sum256([]byte(name))
	return chain.AddressOf(key[:])
}

func TestCountWaitsOnlyWhileAVoteIsOutOfSight(t *testing.T) {
	b := chain.Ballot{Validator: address("new"), Power: 1}
	var four []client.Validator
	for _, name := range []string{"a", "b", "c", "me"} {
		four = append(four, client.Validator{Address: address(name), Power: 1})
	}
	open := client.Validators{Validators: four, Proposals: []client.Proposal{{Voter: address("a"), Ballot: b}, {Voter: address("b"), Ballot: b}}}
	unseen := client.Validators{Validators: four, Final: chain.Cursor{Height: 8}}
	discarded := client.Validators{Validators: four, Final: chain.Cursor{Height: 9}}
	decided := client.Validators{Validators: append(four[:4:4], client.Validator{Address: address("new"), Power: 1})}
	for name, c := range map[string]struct {
		answers   []client.Validators
		pending   uint64
		power     uint64
		isDecided bool
	}{
		"in the mempool": {[]client.Validators{open}, 1, 3, false},
		"deciding":       {[]client.Validators{unseen, unseen, decided}, 0, 1, true},
		"discarded":      {[]client.Validators{unseen, discarded}, 0, 1, false},
	} {
		var asked atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var answer any = client.Status{ChainID: "test", Genesis: chain.Hash{1}, Height: 9}
			if strings.HasSuffix(r.URL.Path, "/validators") {
				answer = c.answers[min(int(asked.Add(1)), len(c.answers))-1]
			} else if strings.Contains(r.URL.Path, "/accounts/") {
				answer = client.Account{NextNonce: c.pending}
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answer)
		}))
		v, err := AwaitCount(t.Context(), client.New(server.URL), address("me"), b)
		server.Close()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		tally := job.Count(b, v, nil, address("me"))
		if tally.Power != c.power || tally.Decided != c.isDecided || int(asked.Load()) != len(c.answers) {
			t.Errorf("%s: got %+v after %d requests", name, tally, asked.Load())
		}
	}
}

func TestOnlyAValidatorVotesToEnd(t *testing.T) {
	v := &client.Validators{Validators: []client.Validator{{Address: address("me"), Power: 3}}}
	if b, err := ToEnd(v, address("me")); err != nil || b != (chain.Ballot{Validator: ending.Address, Power: 2}) {
		t.Errorf("got %+v, %v", b, err)
	}
}

func TestNominationWaitsForTheValidatorsThatHaveNotMadeIt(t *testing.T) {
	v := &client.Validators{}
	for _, name := range []string{"a", "b", "c", "me"} {
		v.Validators = append(v.Validators, client.Validator{Address: address(name), Name: name, Power: 1})
	}
	nominees := map[chain.Address]chain.Address{address("a"): address("b"), address("gone"): address("c")}
	for self, isWaiting := range map[string]bool{"me": true, "a": false, "stranger": false} {
		votes := OnOwner(address(self), v, nominees)
		if len(votes) != 1 || votes[0].Waiting != isWaiting || !strings.HasSuffix(votes[0].Detail, "1 of 3 needed votes, from a; 2 missing") {
			t.Errorf("%s: got %+v", self, votes)
		}
	}
}
