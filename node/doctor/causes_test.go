package doctor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

var (
	east  = chain.AddressOf(bytes.Repeat([]byte{1}, 32))
	south = chain.AddressOf(bytes.Repeat([]byte{2}, 32))
	west  = chain.AddressOf(bytes.Repeat([]byte{3}, 32))
)

// troubledNode is what the API of the validator north answers.
type troubledNode struct {
	peers     int
	codes     []string // of its failed checks
	silent    []chain.Address
	unreached []client.MissingPeer
}

// findings returns the problems and notes of doctor.
func (n troubledNode) findings(t *testing.T, byCause bool) []Result {
	t.Helper()
	rules, err := chain.NewRules(nodetest.Config().Params)
	if err != nil {
		t.Fatal(err)
	}
	var failed []client.Check
	for _, code := range n.codes {
		failed = append(failed, client.Check{Name: "check", Code: code, Detail: code})
	}
	validators := []client.Validator{{Address: east, Organisation: "east", Name: "pc7"}, {Address: south, Name: "south"}, {Address: west, Name: "west"}}
	for i, v := range validators {
		if slices.Contains(n.silent, v.Address) {
			validators[i].Missing = "no votes"
		}
	}
	answers := map[string]any{
		"/v1/status":     map[string]any{"genesis": rules.Genesis().Hash, "peers": n.peers, "final": struct{}{}, "problems": failed},
		"/v1/validators": client.Validators{Validators: validators},
		"/v1/discovery":  client.Discovery{Missing: n.unreached},
	}
	return findingsFor(t, rules, answers, byCause)
}

// findingsFor returns the problems and notes about a node whose API has these answers, by path.
func findingsFor(t *testing.T, rules *chain.Rules, answers map[string]any, byCause bool) []Result {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
	}))
	defer api.Close()
	return filter(examine(t, vfs.NewMem(), func(c *Config) {
		c.API = api.Listener.Addr().String()
		c.Node.Params = rules.Params
		c.ByCause = byCause
	}), Result.isFinding)
}

func TestPeopleGetOneLineForEachCauseAndProgramsEveryCheck(t *testing.T) {
	addresses := map[chain.Address]string{east: "E", west: "W"}
	off := func(id chain.Address) client.MissingPeer {
		return client.MissingPeer{ID: string(id), Source: "validator", Error: "no answer at " + addresses[id], Fix: "start it"}
	}
	rejects := func(id chain.Address) client.MissingPeer {
		return client.MissingPeer{ID: string(id), Source: "validator", Error: "it rejects this node", Fix: "join again"}
	}
	const (
		alone   = "note: as a result, this node has no peers and is cut off"
		stalled = "note: as a result, blocks cannot become final here; lp2pnode help recovery says what to do if validators are permanently lost"
	)
	for name, row := range map[string]struct {
		node troubledNode
		want []string
	}{
		"two validators are off": {
			troubledNode{1, []string{"validators_missing"}, []chain.Address{east, west}, []client.MissingPeer{off(east), off(west)}},
			[]string{"problem: east and west are not connected (east: no answer at E)", stalled},
		},
		"the node was removed": {
			troubledNode{0, []string{"no_peers", "cut_off"}, nil, []client.MissingPeer{rejects(east), rejects(south), rejects(west)}},
			[]string{"problem: east, south and west are not connected (east: it rejects this node)", alone},
		},
		"each has its own cause": {
			troubledNode{1, nil, []chain.Address{east, south}, []client.MissingPeer{off(east), rejects(west)}},
			[]string{"problem: east is not connected: no answer at E", "note: west is not connected: it rejects this node", "problem: south is missing: no votes"},
		},
		"its votes come through others": {
			troubledNode{2, nil, nil, []client.MissingPeer{off(west)}},
			[]string{"note: west is not connected: no answer at W"},
		},
		"a deeper cause comes first": {
			troubledNode{0, []string{"no_peers", "disk_low", "signer_failing"}, nil, []client.MissingPeer{off(west)}},
			[]string{"problem: check: signer_failing", "problem: west is not connected: no answer at W", alone, "problem: check: disk_low"},
		},
		"strangers do not explain a lost quorum": {
			troubledNode{3, []string{"cut_off"}, nil, []client.MissingPeer{rejects("X"), rejects("Y")}},
			[]string{"note: X and Y are not connected (X: it rejects this node)", "problem: check: cut_off"},
		},
		"no cause is known": {troubledNode{0, []string{"no_peers"}, nil, nil}, []string{"problem: check: no_peers"}},
	} {
		t.Run(name, func(t *testing.T) {
			forPeople := row.node.findings(t, true)
			var got []string
			for _, r := range forPeople {
				got = append(got, fmt.Sprintf("%s: %s", map[bool]string{true: "note", false: "problem"}[r.OK], r.Found))
			}
			if !slices.Equal(got, row.want) {
				t.Errorf("want %q, got %q", row.want, got)
			}
			all := row.node.findings(t, false)
			if want := len(row.node.codes) + len(row.node.silent) + len(row.node.unreached); len(all) != want {
				t.Errorf("want %d results for programs, got %+v", want, all)
			}
			if slices.ContainsFunc(all, Result.isProblem) != slices.ContainsFunc(forPeople, Result.isProblem) {
				t.Errorf("the exit status differs between %+v and %+v", all, forPeople)
			}
		})
	}
}

func TestOnlyProgramsGetAVoteToEndTheLedgerAgain(t *testing.T) {
	vote := client.Vote{Kind: ballot.KindEnd, Waiting: true, Validator: west, Power: 9}
	for byCause, want := range map[bool]int{true: 0, false: 1} {
		c := checker{status: &client.Status{Votes: []client.Vote{vote}}, votesToEnd: []chain.Ballot{{Validator: west, Power: 9}}}
		c.cfg.ByCause = byCause
		if got := c.checkVotes(t.Context()); len(got) != want {
			t.Errorf("by cause %t: want %d results, got %+v", byCause, want, got)
		}
	}
}

func TestLostQuorumNamesTheUnconnectedValidatorsAtOnce(t *testing.T) {
	c := checker{status: &client.Status{Peers: 1}, validators: []client.Validator{
		{Address: west, Name: "west"}, {Address: south, Name: "south", Connected: true}, {Address: east, Name: "east"},
	}}
	got := c.byCause([]Result{{Code: "no_quorum"}})
	if len(got) != 2 || got[0].OK || got[0].Found != "this node is not connected to east and west" {
		t.Errorf("want the cause and its consequence, got %+v", got)
	}
	if got := c.byCause(nil); len(got) != 0 {
		t.Errorf("want no line while there is a quorum, got %+v", got)
	}
}

func TestEntriesOfAStoppedNodeShareALineIfTheyShareAFix(t *testing.T) {
	const misspelt = "no-such-host-.invalid" // No name ends in a hyphen, so no server is asked.
	problemsOf := func(byCause bool) []Result {
		return filter(examine(t, diskWith{vfs.NewMem(), 1 << 40}, func(c *Config) {
			c.Node.Bootstrap = []string{"127.0.0.1:1", misspelt, "127.0.0.1:2", "127.0.0.1:3"}
			c.ByCause = byCause
		}), Result.isProblem)
	}
	each, lines := problemsOf(false), problemsOf(true)
	if len(each) != 4 || len(lines) != 2 {
		t.Fatalf("want four problems for programs and two for people, got %+v and %+v", each, lines)
	}
	if lines[0].Found != each[0].Found+"; the same fix applies to 127.0.0.1:2 and 127.0.0.1:3" || lines[1].subject != misspelt {
		t.Errorf("got %+v", lines)
	}
}

func TestSilentEntriesHideNoOtherError(t *testing.T) {
	lines := byFix([]Result{
		failedDial("a", errors.New("no handshake")).about("a"),
		failedDial("b", context.DeadlineExceeded).about("b"),
		failedDial("c", errors.New("peer id mismatch")).about("c"),
		failedDial("d", context.DeadlineExceeded).about("d"),
	})
	want := []string{"a: no handshake", "b: no answer in time; the same fix applies to d", "c: peer id mismatch"}
	if !slices.EqualFunc(lines, want, func(r Result, found string) bool { return r.Found == found }) {
		t.Errorf("want %q, got %+v", want, lines)
	}
}

func TestPauseOfTheUserIsANoteAndNoEffectOfAbsentPeers(t *testing.T) {
	c := checker{status: &client.Status{Synced: true, MiningPaused: "at the user's request", PausedByUser: true}}
	if got := c.checkMining(t.Context()); len(got) != 1 || !got[0].OK || !got[0].Note || !strings.Contains(got[0].Fix, "miner resume") {
		t.Errorf("want a note with the way out, got %+v", got)
	}
	noBlocks := Result{Code: "no_blocks"}
	if c.isEffect(noBlocks) {
		t.Error("absent peers would hide the advice to resume")
	}
	c.status.PausedByUser = false
	if !c.isEffect(noBlocks) {
		t.Error("absent peers no longer explain a miner that waits for them")
	}
}
