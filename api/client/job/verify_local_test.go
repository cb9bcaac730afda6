package job_test

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

const exampleDir = "../../../chain/record/testdata/example/"

// example is the receipt in exampleDir, which its genesis file proves.
type example struct {
	t       *testing.T
	rules   *chain.Rules
	other   *chain.Rules // of another chain
	receipt *chain.Receipt
}

func newExample(t *testing.T) example {
	e := example{t: t, rules: readGenesis(exampleDir + "genesis.json")}
	raw, err := os.ReadFile(exampleDir + "report.json")
	if err != nil {
		t.Fatal(err)
	}
	if e.receipt, err = record.ParseReceipt(raw); err != nil {
		t.Fatal(err)
	}
	params := e.rules.Params
	params.ChainID = "another"
	if e.other, err = chain.NewRules(params); err != nil {
		t.Fatal(err)
	}
	return e
}

// nodeState is what a node says about the example. The zero value is a node that is up to date, and has the record as a current one.
type nodeState struct {
	isStolen, isBehind, isOfOtherChain bool

	namesPredecessor bool         // the example's chain
	recoveries       []chain.Hash // that it has adopted
	refuses          string       // the beginning of the paths that get status 401
}

func (e example) node(s nodeState) *client.Client {
	rules, tip := e.rules, e.receipt.Tip
	entry := client.RecordEntry{Block: e.receipt.Header.Hash, Standing: record.Standing{Status: record.Current}}
	if s.isStolen {
		entry.Standing.Status = record.Stolen
	}
	page := client.RecordPage{Records: []client.RecordEntry{entry}}
	if s.isBehind {
		page.Behind = "it has no peers"
	}
	if s.isOfOtherChain {
		rules = e.other
		page.Records = nil
	}
	records, err := json.Marshal(page)
	if err != nil {
		e.t.Fatal(err)
	}
	adopted, _ := json.Marshal(s.recoveries)
	answers := map[string]string{
		"/v1/genesis":      string(rules.Params.Canonical()),
		"/v1/status":       fmt.Sprintf(`{"genesis":"%s","height":%d,"final":{"height":%[2]d},"recoveries":%s}`, rules.Genesis().Hash, tip.Height, adopted),
		"/v1/headers":      fmt.Sprintf("[%s]", tip.Canonical()),
		"/v1/records":      string(records),
		"/v1/predecessors": "[]",
	}
	if s.namesPredecessor {
		answers["/v1/predecessors"] = fmt.Sprintf("[%s]", e.rules.Params.Canonical())
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.refuses != "" && strings.HasPrefix(r.URL.Path, s.refuses) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	e.t.Cleanup(server.Close)
	return client.New(server.URL)
}

func (e example) want(name string, o job.VerifyOptions, result record.Result, code record.Code) *record.BatchVerdict {
	e.t.Helper()
	o.Path = exampleDir + "report.txt"
	v, err := job.Verify(e.t.Context(), exampleDir+"report.json", o)
	if err != nil {
		e.t.Fatal(err)
	}
	if v.Result != result || v.Code != code {
		e.t.Errorf("%s: want %s with %s, got %s: %s\n%s", name, result, code, v.Code, v, v.Basis)
	}
	return v
}

func (e example) anchors() map[string]record.Options {
	return map[string]record.Options{
		"genesis":             {Genesis: e.rules},
		"last block":          {Trust: &e.receipt.Tip.Hash},
		"block of the record": {Trust: &e.receipt.Header.Hash},
	}
}

func TestRequiredNodeWithoutAnAnswerLeavesTheReceiptUnproved(t *testing.T) {
	e := newExample(t)
	for name, state := range map[string]nodeState{
		"refuses all":                      {refuses: "/"},
		"refuses the status of the record": {refuses: "/v1/records"},
		"of another chain":                 {isOfOtherChain: true},
	} {
		for anchor, trust := range e.anchors() {
			o := job.VerifyOptions{Options: trust, Client: e.node(state), MayKeepOtherChain: true}
			if v := e.want(name+", "+anchor, o, record.NotProved, record.CodeNodeSilent); !strings.Contains(v.Basis, "--api off") {
				t.Errorf("%s: the basis does not name the way on: %s", name, v.Basis)
			}
			o.IfNeeded = true
			e.want(name+", at hand", o, record.Valid, record.CodeValid)
		}
	}
	other := e.node(nodeState{isOfOtherChain: true})
	e.want("the only anchor", job.VerifyOptions{Client: other, MayKeepOtherChain: true}, record.NotValid, record.CodeUnsigned)
	e.want("chosen for the receipt", job.VerifyOptions{Client: other, Trust: &e.receipt.Tip.Hash}, record.NotValid, record.CodeUnsigned)
	e.want("a needed one at hand", job.VerifyOptions{Client: e.node(nodeState{refuses: "/v1/records"}), IfNeeded: true}, record.Valid, record.CodeValid)
}

func TestNodeOfALaterLedgerNeedNotAnswerForAnEarlierOne(t *testing.T) {
	e := newExample(t)
	o := job.VerifyOptions{Genesis: e.other, Predecessors: []*chain.Rules{e.rules}, Client: e.node(nodeState{isOfOtherChain: true})}
	e.want("the caller names the predecessor", o, record.Valid, record.CodePredecessor)
	o = job.VerifyOptions{Genesis: e.rules, Client: e.node(nodeState{isOfOtherChain: true, namesPredecessor: true})}
	e.want("the node names it", o, record.Valid, record.CodeValid)
}

func TestLocalNodeIsAskedIfItIsUpToDateOnTheChain(t *testing.T) {
	e := newExample(t)
	recovery := []chain.Hash{{1}}
	unfit := []*client.Client{
		e.node(nodeState{refuses: "/"}), e.node(nodeState{refuses: "/v1/status"}), e.node(nodeState{refuses: "/v1/records"}),
		e.node(nodeState{isBehind: true}), e.node(nodeState{isOfOtherChain: true, recoveries: recovery}),
	}
	for anchor, trust := range e.anchors() {
		with := func(states ...nodeState) job.VerifyOptions {
			o := job.VerifyOptions{Options: trust, IfNeeded: true, LocalNodes: slices.Clone(unfit)}
			for _, s := range states {
				o.LocalNodes = append(o.LocalNodes, e.node(s))
			}
			return o
		}
		offline := e.want(anchor, job.VerifyOptions{Options: trust}, record.Valid, record.CodeValid)
		if v := e.want(anchor+", no fit node", with(), record.Valid, record.CodeValid); v.Basis != offline.Basis || v.Notice != offline.Notice {
			t.Errorf("%s: want the offline verdict, got %s %s", anchor, v.Basis, v.Notice)
		}
		if v := e.want(anchor+", current", with(nodeState{}), record.Valid, record.CodeValid); v.Status != record.Current {
			t.Errorf("%s: got the status %s", anchor, v.Status)
		}
		e.want(anchor+", stolen", with(nodeState{isStolen: true}), record.NotValid, record.CodeStolen)
		e.want(anchor+", stolen and behind", with(nodeState{isStolen: true, isBehind: true}), record.NotValid, record.CodeStolen)
		e.want(anchor+", an unnamed recovery", with(nodeState{recoveries: recovery}), record.NotProved, record.CodeUntrustedRecovery)
		lacking := with(nodeState{})
		lacking.Recoveries = recovery
		if v := e.want(anchor+", lacks a recovery", lacking, record.Valid, record.CodeValid); v.Status != record.Unknown {
			t.Errorf("%s: a node of another history gives the status %s", anchor, v.Status)
		}
	}
	nodes := []*client.Client{e.node(nodeState{isOfOtherChain: true}), e.node(nodeState{})}
	o := job.VerifyOptions{Genesis: e.other, Predecessors: []*chain.Rules{e.rules}, Recoveries: recovery, LocalNodes: nodes}
	if v := e.want("a predecessor", o, record.Valid, record.CodePredecessor); v.Status != record.Current {
		t.Errorf("the node of the predecessor was not asked: %s", v.Notice)
	}
}

func TestChosenLocalNodeBecomesTheRequiredOne(t *testing.T) {
	e := newExample(t)
	fit, behind := e.node(nodeState{}), e.node(nodeState{isBehind: true, isStolen: true})
	o := job.VerifyOptions{Genesis: e.rules, IfNeeded: true, LocalNodes: []*client.Client{behind, e.node(nodeState{isOfOtherChain: true}), fit}}
	if o.ChooseLocalNode(t.Context()); o.Client != fit || o.IfNeeded || o.LocalNodes != nil {
		t.Errorf("with a fit node, got %+v", o)
	}
	o = job.VerifyOptions{Genesis: e.rules, IfNeeded: true, LocalNodes: []*client.Client{behind}}
	if o.ChooseLocalNode(t.Context()); o.Client != nil || !o.IfNeeded || o.LocalNodes != nil {
		t.Errorf("without one, got %+v", o)
	}
}

func TestLocalNodeThatRefusesItsTokenIsNotPassedOver(t *testing.T) {
	e := newExample(t)
	unfit := e.node(nodeState{isOfOtherChain: true})
	unfit.Token = "accepted"
	for _, path := range []string{"/", "/v1/status", "/v1/records"} {
		refusing := e.node(nodeState{refuses: path})
		refusing.Token = "revoked"
		o := job.VerifyOptions{Genesis: e.rules, IfNeeded: true, LocalNodes: []*client.Client{unfit, refusing}}
		if v := e.want(path, o, record.NotProved, record.CodeNodeSilent); !strings.Contains(v.Summary, "token") {
			t.Errorf("%s: the verdict does not mention the token: %s", path, v)
		}
		o.LocalNodes = append(o.LocalNodes, e.node(nodeState{}))
		e.want(path+", beside a fit node", o, record.Valid, record.CodeValid)
	}
}

func TestNodeWhoseChainIsRefusedProvesNothing(t *testing.T) {
	e := newExample(t)
	only := func(rules *chain.Rules) func(chain.Hash) error {
		return func(genesis chain.Hash) error {
			if genesis != rules.Genesis().Hash {
				return errors.New("it is not the demanded chain")
			}
			return nil
		}
	}
	for _, ifNeeded := range []bool{false, true} {
		o := job.VerifyOptions{Client: e.node(nodeState{}), IfNeeded: ifNeeded, CheckChain: only(e.rules)}
		e.want("the demanded chain", o, record.Valid, record.CodeValid)
		o.CheckChain = only(e.other)
		if v := e.want("another chain", o, record.NotProved, record.CodeNoTrust); !strings.Contains(v.Basis, "not the demanded chain") {
			t.Errorf("the basis lacks the reason: %s", v.Basis)
		}
		o.Predecessors = []*chain.Rules{e.rules}
		o.Current = true
		e.want("a predecessor", o, record.Valid, record.CodePredecessor)
		o = job.VerifyOptions{Client: e.node(nodeState{isOfOtherChain: true}), IfNeeded: ifNeeded, CheckChain: only(e.rules)}
		e.want("a genuine receipt", o, record.NotProved, record.CodeNoTrust)
	}
}
