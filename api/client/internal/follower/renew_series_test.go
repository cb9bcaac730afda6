package follower_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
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

func TestInterruptedRenewalOfLinksGoesOn(t *testing.T) {
	v, path := logtest.NewValidator(), filepath.Join(t.TempDir(), "links")
	first := loglink.Start{First: chain.Hash{1}, Number: 1, Reason: loglink.First}
	latest := loglink.Start{First: chain.Hash{3}, Number: 2, Previous: chain.Hash{2}, Reason: loglink.Rotated}
	links := []string{first.String(), loglink.End{Last: latest.Previous}.String(), latest.String()}
	add := func(link string) *chain.Receipt {
		r := must(v.RecordOnce(t.Context(), link))
		logtest.AppendTo(path, string(r.Canonical())+"\n")
		return r
	}
	givenUp := map[chain.Hash]bool{}
	for _, link := range links {
		givenUp[add(link).Tip.Hash] = true
	}
	clear(v.Issued)
	isLost := func(r *chain.Receipt) (bool, error) { return givenUp[r.Tip.Hash], nil }
	countLost := func() int { return len(must(follower.LostLinks(path, v.Address(), latest, isLost))) }
	for renewed, link := range links {
		want(t, countLost(), len(links)-renewed)
		add(link)
	}
	want(t, countLost(), 0)
}

func TestReceiptOfAnEarlierBatchInTheLastLineRenewsNoLaterOne(t *testing.T) {
	logtest.WithoutSyncs(t)
	n, path := logtest.NewNotary("a", 1), filepath.Join(t.TempDir(), "r")
	first := must(archive.RecordLines(t.Context(), n, strings.NewReader("a\n"), path, archive.Options{})).Receipt
	last := must(archive.RecordLines(t.Context(), n, strings.NewReader("b\n"), path, archive.Options{})).Receipt
	wantError(t, follower.OpenEnded(t.Context(), path, n.Address(), last.Transaction.Data), nil)
	logtest.AppendTo(path, string(first.Canonical())+"\n")
	logtest.WantPart(t, fmt.Sprint(follower.OpenEnded(t.Context(), path, n.Address(), first.Transaction.Data)), "not the receipt of its last batch")
}

// askedValidator is a sender with a node.
type askedValidator struct {
	*logtest.Validator
	node *client.Client
}

func (v askedValidator) Client() *client.Client { return v.node }

// answerAbout answers the question for the block of a receipt as a node does at which it is valid, lost, unsettled or disputed.
func answerAbout(w http.ResponseWriter, h chain.Header, state string) {
	view := chainview.View{Height: 100, Settled: chain.Cursor{Height: 100}}
	switch state {
	case "disputed":
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"status":503,"code":%q,"detail":"the nodes disagree"}`, client.CodeDisagreement)
		return
	case "unsettled":
		view.Settled.Height = h.Height - 1
	}
	if state != "valid" {
		h.Timestamp++
		h.Hash = h.ComputeHash()
	}
	view.Write(w.Header().Set)
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(chainview.KnownBehindHeader, "no")
	_ = json.NewEncoder(w).Encode([]json.RawMessage{h.Canonical()})
}

func TestRenewalHidesNoLogAboutWhichTheNodeIsUncertain(t *testing.T) {
	for _, c := range []struct {
		states  string // of the rotated logs, the oldest first
		foreign bool   // the node has another chain
		lost    int
		waits   client.Code
	}{
		{states: "lost lost", lost: 2},
		{states: "unsettled valid lost", lost: 1},
		{states: "unsettled lost", waits: client.CodeBehind},
		{states: "lost unsettled", waits: client.CodeBehind},
		{states: "disputed lost", waits: client.CodeDisagreement},
		{states: "lost disputed"},
		{states: "lost", foreign: true},
		{states: "unsettled", foreign: true},
	} {
		t.Run(fmt.Sprint(c.states, " ", c.foreign), func(t *testing.T) {
			v, path, answers := logtest.NewValidator(), filepath.Join(t.TempDir(), "r.jsonl"), map[string]func(http.ResponseWriter){}
			for i, state := range strings.Fields(c.states) {
				r := must(v.RecordOnce(t.Context(), strconv.Itoa(i)))
				logtest.AppendTo(loglink.DatedName(path, time.Unix(int64(i), 0)), string(r.Canonical())+"\n")
				answers[fmt.Sprint(r.Tip.Height)] = func(w http.ResponseWriter) { answerAbout(w, r.Tip, state) }
			}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { answers[r.FormValue("from")](w) }))
			defer server.Close()
			if c.foreign {
				v.Notary = logtest.NewNotary("another", 1)
			}
			lost, err := follower.CountLostLogs(client.KeepTrying(t.Context(), 0, nil), askedValidator{v, client.New(server.URL)}, path)
			if lost != c.lost || client.CodeOf(err) != c.waits || (err != nil) != (c.waits != "") {
				t.Errorf("want %d logs and the code %q, got %d and %v", c.lost, c.waits, lost, err)
			}
		})
	}
}
