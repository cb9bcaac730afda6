package follower_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/internal/follower"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// scriptedSeries is the sender and the node of a series with three rotated logs, or with three links.
type scriptedSeries struct {
	*logtest.Validator
	node     *client.Client
	path     string
	receipts []*chain.Receipt
	states   []string // what the node says about the block of each receipt; a>b is first a and then b
	asked    string   // the numbers of the receipts about which the node was asked
	renewed  string   // the numbers of those whose renewal was tried

	later   []string       // the states after a wait for the node, or nil if the test leaves that wait out
	present *chain.Receipt // of the present log
}

func newScriptedSeries(t *testing.T, kind string) *scriptedSeries {
	logtest.WithoutSyncs(t)
	s := &scriptedSeries{Validator: logtest.NewValidator(), path: filepath.Join(t.TempDir(), "r.jsonl")}
	for i := range 3 {
		var r *chain.Receipt
		if kind == "logs" {
			r = must(archive.RecordLines(t.Context(), s.Validator, strings.NewReader("a\n"), loglink.DatedName(s.path, time.Unix(int64(i), 0)), archive.Options{})).Receipt
		} else {
			start := loglink.Start{First: chain.Hash{1}, Number: uint64(i + 2), Reason: loglink.Lost}
			r = must(s.Validator.RecordOnce(t.Context(), start.String()))
			logtest.AppendTo(s.path+loglink.Suffix, string(r.Canonical())+"\n")
		}
		s.receipts = append(s.receipts, r)
	}
	s.node = client.New("node.invalid")
	s.node.HTTP.Transport = s
	return s
}

func (s *scriptedSeries) Client() *client.Client { return s.node }

func (s *scriptedSeries) RecordOnce(_ context.Context, data string) (*chain.Receipt, error) {
	r := s.Issued[data]
	s.renewed += fmt.Sprint(r.Transaction.Nonce)
	switch s.states[r.Transaction.Nonce] {
	case "behind":
		return nil, &client.Problem{Status: http.StatusServiceUnavailable, Code: string(client.CodeBehind)}
	case "refused":
		return nil, client.ErrRevoked
	}
	return r, nil
}

func (s *scriptedSeries) RenewReceipt(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error) {
	if s.later != nil {
		s.states, s.later, s.asked = s.later, nil, s.asked+" waits "
		if state := s.states[held.Transaction.Nonce]; state == "lagging" || state == "alone" {
			return nil, &client.Problem{Status: http.StatusServiceUnavailable, Code: string(client.CodeBehind)}
		}
		return nil, nil
	}
	_, err := s.RecordOnce(ctx, held.Transaction.Data)
	return held, err
}

func (s *scriptedSeries) RoundTrip(r *http.Request) (*http.Response, error) {
	if id, ok := strings.CutPrefix(r.URL.Path, "/v1/transactions/"); ok {
		return s.unknownTransaction(id)
	}
	i := must(strconv.Atoi(r.FormValue("from")))/2 - 1
	if !strings.HasSuffix(s.asked, strconv.Itoa(i)) {
		s.asked += strconv.Itoa(i)
	}
	state, later, changes := strings.Cut(s.states[i], ">")
	if changes {
		s.states[i] = later
	}
	w, h, view := httptest.NewRecorder(), s.receipts[i].Tip, chainview.View{Height: 100, Settled: chain.Cursor{Height: 100}}
	if state != "valid" {
		h.Timestamp++
		h.Hash = h.ComputeHash()
	}
	headers, behind := []json.RawMessage{h.Canonical()}, ""
	switch state {
	case "disputed", "failing":
		code := map[string]client.Code{"disputed": client.CodeDisagreement, "failing": "internal"}[state]
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"status":503,"code":%q,"detail":"no answer"}`, code)
		return w.Result(), nil
	case "lagging":
		headers, behind = headers[:0], "catching_up"
	case "unsettled":
		view.Settled.Height = 1
	}
	view.Write(w.Header().Set)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(client.BehindCodeHeader, behind)
	err := json.NewEncoder(w).Encode(headers)
	return w.Result(), err
}

// unknownTransaction answers that the node lacks a transaction. In the state "alone", it cannot be sure of that.
func (s *scriptedSeries) unknownTransaction(id string) (*http.Response, error) {
	i := slices.IndexFunc(s.receipts, func(r *chain.Receipt) bool { return chain.NewTransaction(r.Transaction).ID().String() == id })
	w, status := httptest.NewRecorder(), map[string]string{"id": id, "state": "unknown"}
	if s.states[i] == "alone" {
		status["behind"], status["behind_code"] = "it has no peers", "no_peers"
	}
	chainview.View{Height: 100}.Write(w.Header().Set)
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(status)
	return w.Result(), err
}

// start says what a follower does when it starts at a node with these answers.
func (s *scriptedSeries) start(t *testing.T, states string) string {
	s.states, s.asked, s.renewed = strings.Fields(states), "", ""
	warnings, err := follower.RenewSeries(client.KeepTrying(t.Context(), 0, nil), s, s.path, s.later != nil, s.present)
	did := "asks " + s.asked
	if s.renewed != "" {
		did += ", renews " + s.renewed
	}
	if len(warnings) > 0 {
		did += ", warns"
	}
	if err != nil {
		did += ", fails"
	}
	return did
}

func TestLaterReceiptsHideNoLostOne(t *testing.T) {
	for _, kind := range []string{"logs", "links"} {
		t.Run(kind, func(t *testing.T) {
			s := newScriptedSeries(t, kind)
			for _, step := range [][2]string{
				{"lost lost valid", "asks 2"},
				{"valid failing lost", "asks 21, fails"},
				{"valid unsettled lost", "asks 210, renews 12"},
				{"lost valid valid", "asks 21"},
				{"valid lost valid", "asks 2"},
				{"behind lost lost", "asks 210, renews 0, warns"},
				{"refused valid valid", "asks 210, renews 0, fails"},
				{"lost valid disputed", "asks 2, warns"},
				{"lost valid valid", "asks 210, renews 0"},
				{"valid valid valid", "asks 210"},
				{"valid valid lagging>lagging>valid", "asks 2"},
				{"valid lost lagging>lagging>lost", "asks 210, renews 12"},
				{"valid valid valid", "asks 21"},
				{"lost lagging lost", "asks 2121, renews 22, warns"},
				{"lost lost valid", "asks 210, renews 01"},
			} {
				if did := s.start(t, step[0]); did != step[1] {
					t.Fatalf("with the answers %q, want %q, got %q", step[0], step[1], did)
				}
			}
		})
	}
}

// The renewal of a log would wait for such a node at each rotation. That of a link needs no answer from it.
func TestNodeWithoutPeersDelaysNoRotation(t *testing.T) {
	logs := newScriptedSeries(t, "logs")
	want(t, logs.start(t, "valid alone alone"), "asks 2, warns")
	want(t, logs.start(t, "valid lost lost"), "asks 210, renews 12")
	want(t, newScriptedSeries(t, "links").start(t, "valid alone alone"), "asks 210, renews 12")
}

// Whatever is not renewed here would follow the start of the present log, which verifiers refuse.
func TestSeriesKeepsItsOrderWhileTheNodeIsBehind(t *testing.T) {
	for _, kind := range []string{"logs", "links"} {
		for _, c := range []struct {
			first, later string
			isPresent    bool // the last receipt is that of the present log
			did          string
		}{
			{"valid valid valid", "valid valid valid", false, "asks 2"},
			{"valid valid disputed", "valid valid disputed", false, "asks 2"},
			{"valid valid failing", "valid valid valid", false, "asks 2, fails"},
			{"valid alone alone", "valid lost lost", false, "asks 2 waits 210, renews 12"},
			{"valid alone alone", "valid alone alone", false, "asks 2 waits , fails"},
			{"valid lagging lagging", "valid lost lost", false, "asks 2 waits 210, renews 12"},
			{"valid lagging lagging", "valid valid valid", false, "asks 2 waits 2"},
			{"valid lagging lagging", "valid lagging lagging", false, "asks 2 waits 2"},
			{"valid lagging lagging", "valid lagging lagging", true, "asks 2 waits , fails"},
		} {
			s := newScriptedSeries(t, kind)
			s.later = strings.Fields(c.later)
			if c.isPresent {
				s.present = s.receipts[2]
			}
			if did := s.start(t, c.first); did != c.did {
				t.Errorf("%s, %+v: got %q", kind, c, did)
			}
		}
	}
}

func TestLogsOfAnotherKeyDelayNoLog(t *testing.T) {
	s := newScriptedSeries(t, "logs")
	other := logtest.NewNotary("a", 2)
	other.Genesis = s.Genesis
	s.Notary, s.later = other, strings.Fields("alone alone alone")
	want(t, s.start(t, "alone alone alone"), "asks ")
}

func TestReceiptsOfAnotherChainAreNotLost(t *testing.T) {
	s := newScriptedSeries(t, "logs")
	s.Notary = logtest.NewNotary("another", 1)
	for _, state := range []string{"lost", "unsettled", "disputed"} {
		want(t, s.start(t, "lost lost "+state), "asks 2")
	}
}
