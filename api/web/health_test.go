package web_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// withFields serves a node's API, and adds the fields that add returns to the JSON object at a path. It is for answers
// that a real node cannot give on demand.
func (n *liveNode) withFields(prefix string, add func(status int) map[string]any) (url string) {
	node := newAPI(n.Node)
	return newServer(n.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, prefix) || r.URL.Path == "/v1/events" {
			node.ServeHTTP(w, r)
			return
		}
		r.Header.Del("Accept-Encoding")
		answer := httptest.NewRecorder()
		node.ServeHTTP(answer, r)
		body := answer.Body.Bytes()
		var object map[string]any
		if fields := add(answer.Code); fields != nil && json.Unmarshal(body, &object) == nil {
			maps.Copy(object, fields)
			body, _ = json.Marshal(object) // it was JSON
		}
		w.Header().Set("Content-Type", answer.Header().Get("Content-Type"))
		w.WriteHeader(answer.Code)
		_, _ = w.Write(body)
	})).URL
}

// openDetails shows the diagnosis below the sentence about the node's health.
func (b *tab) openDetails() {
	b.t.Helper()
	b.await(`((details) => details && (details.open = true))(document.querySelector("#health details"))`)
}

// healthCodes returns the codes that the page shows under Details, sorted.
func (b *tab) healthCodes() []string {
	b.t.Helper()
	b.openDetails()
	return eval[[]string](b, `[...document.querySelectorAll("#health [data-code]")].filter((e) => e.checkVisibility()).map((e) => e.dataset.code).sort()`)
}

func TestPageShowsEveryWarningAndFailedCheckWhateverItsCode(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	lost := client.Check{Name: "identity", Code: "validator_key_lost", Detail: "node.key is missing", Fix: "restore it"}
	open := client.Check{Name: "members", Code: "member_open", Detail: "a member serves everybody"}
	future := client.Check{Name: "weather", Code: "of_a_later_release", Detail: "it rains", Fix: "close the window"}
	for _, c := range []struct {
		problems, warnings []client.Check
		verdict            string
	}{
		{nil, []client.Check{lost}, "Recording works, but this node needs its operator’s attention."},
		{nil, []client.Check{open, future, lost}, "Recording works, but this node needs its operator’s attention."},
		{[]client.Check{future}, []client.Check{open}, "Records may be delayed, because this node has a problem."},
	} {
		b.open(n.withFields("/v1/status", func(int) map[string]any { return map[string]any{"problems": c.problems, "warnings": c.warnings} }))
		var want []string
		for _, check := range slices.Concat(c.problems, c.warnings) {
			want = append(want, check.Code)
		}
		slices.Sort(want)
		if got := b.healthCodes(); !slices.Equal(got, want) {
			t.Fatalf("want the codes %q, got %q", want, got)
		}
		for _, check := range slices.Concat(c.problems, c.warnings) {
			b.awaitText(`[data-code="`+check.Code+`"]`, check.Detail)
		}
		if got := eval[string](b, `document.querySelector("#health b").innerText`); got != c.verdict {
			t.Errorf("with %q: want %q, got %q", want, c.verdict, got)
		}
	}
	b.awaitText("#health .fix", "Close the window.")
	b.checkWords("warnings")
}

func TestPageSaysNotYetWhileItsNodeIsBehind(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newNode(t, params(), "lp2pnode/1.0 one")
	var behind atomic.Value
	behind.Store("")
	url := n.withFields("/v1/", func(status int) map[string]any {
		if status != http.StatusNotFound {
			return nil
		}
		return map[string]any{"behind_code": behind.Load()}
	})
	b.open(url + "/#/block/1")
	b.awaitText("main .error", "there is no block of height 1")

	behind.Store("catching_up")
	unknown := chain.Hash{1}.String()
	for _, hash := range []string{"#/block/" + unknown, "#/receipt/" + unknown, "#/block/1"} {
		b.view(hash)
		if text := eval[string](b, `document.querySelector("main").innerText`); !strings.Contains(text, "does not have it yet") {
			t.Fatalf("%s says %q", hash, text)
		}
	}
	n.mine(4, "", 1)
	b.awaitText("h1", "Block 1") // without a reload

	b.open(n.withFields("/v1/transactions/", func(int) map[string]any { return map[string]any{"behind_code": behind.Load()} }) + "/#/tx/" + unknown)
	b.awaitText("main .state", "not yet")
	behind.Store("")
	b.awaitText("main .lead", "is unknown to this node")
}
