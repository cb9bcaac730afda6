package api

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// nodeWithData returns a node whose chain has one transaction for each text.
func nodeWithData(t *testing.T, data ...string) *testNode {
	t.Helper()
	cfg := toyConfig()
	cfg.Mine = true
	cfg.Params.MaxDataBytes = cfg.Params.MaxBlockBytes
	n := openNode(t, cfg)
	for nonce, text := range data {
		n.add(t, n.sign(1, chain.Transaction{Nonce: uint64(nonce), Data: text}))
	}
	n.mine(t, testAddress)
	return n
}

// countingClient returns a client of a node, and the number of its requests.
func countingClient(t *testing.T, n *testNode) (*client.Client, *atomic.Int32) {
	var requests atomic.Int32
	s := New(n.Node, Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return client.New(server.URL), &requests
}

// textOf returns the text or the file name of a record.
func textOf(r client.RecordEntry) string {
	if r.File != nil {
		return r.File.Name
	}
	return r.Text
}

func TestLongTextsAreMarkedByTheRouteAndWholeInTheClient(t *testing.T) {
	exact, long := strings.Repeat("x", 1024), strings.Repeat("x", 1025)
	split := strings.Repeat("x", 1021) + "😀" // the limit is inside its last character
	want := []string{"tea", exact, long, split, long, long, long}
	var data []string
	for _, r := range []record.Record{
		{Text: "tea"},
		{Text: exact},
		{Text: long},
		{Text: split},
		{Subject: "a", Text: long},
		{Subject: "a", Text: long, Withdrawn: true},
		{File: &record.File{Name: long, SHA256: chain.Hash{1}}},
	} {
		encoded, err := r.Encode()
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, encoded)
	}
	n := nodeWithData(t, data...)
	c, _ := countingClient(t, n)
	page, err := c.FindRecords(t.Context(), client.RecordQuery{All: true, Truncate: true})
	if err != nil || len(page.Records) != len(want) {
		t.Fatalf("got %+v, %v", page, err)
	}
	for i, r := range page.Records {
		if got := textOf(r); len(got) > 1024 || !strings.HasPrefix(want[i], got) || r.Truncated != (got != want[i]) {
			t.Errorf("record %d: got %d of %d bytes, marked: %t", i, len(got), len(want[i]), r.Truncated)
		}
	}
	c, requests := countingClient(t, n)
	page, err = c.FindRecords(t.Context(), client.RecordQuery{All: true})
	if err != nil {
		t.Fatal(err)
	}
	marked := slices.ContainsFunc(page.Records, func(r client.RecordEntry) bool { return r.Truncated })
	if got := convert(page.Records, textOf); !slices.Equal(got, want) || marked || requests.Load() != 2 {
		t.Errorf("got %v bytes in %d requests, marked: %t", convert(got, func(s string) int { return len(s) }), requests.Load(), marked)
	}
}

func TestPageOfShortTextsTakesOneRequest(t *testing.T) {
	n := nodeWithData(t, "tea", strings.Repeat("x", 1020))
	c, requests := countingClient(t, n)
	if page, err := c.FindRecords(t.Context(), client.RecordQuery{All: true}); err != nil || len(page.Records) != 2 || requests.Load() != 1 {
		t.Errorf("got %d requests, %v", requests.Load(), err)
	}
}

func TestLongMentionsAreMarkedByTheRouteAndWholeInTheClient(t *testing.T) {
	hash := chain.Hash(sha256.Sum256([]byte("tea")))
	want := []string{fmt.Sprintf("%-1024s", hash), fmt.Sprintf("%-1025s", hash), "tea"}
	n := nodeWithData(t, want...)
	c, _ := countingClient(t, n)
	var listed []mention
	raw, err := c.Raw(t.Context(), "/v1/records/"+hash.String(), nil)
	err = errors.Join(err, json.Unmarshal(raw, &listed))
	if marks := convert(listed, func(m mention) bool { return m.Truncated }); err != nil || !slices.Equal(marks, []bool{false, true, false}) {
		t.Errorf("want only the second one marked, got %v, %v", marks, err)
	}
	c, requests := countingClient(t, n)
	for m, err := range c.MentionsFrom(t.Context(), hash, testAddress) {
		t.Errorf("got the mention of another sender: %s, %v", m.From, err)
	}
	if requests.Load() != 1 {
		t.Errorf("the long data of another sender has cost %d requests", requests.Load()-1)
	}
	var got []string
	for m, err := range c.Mentions(t.Context(), hash) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, m.Data)
	}
	if !slices.Equal(got, want) {
		t.Errorf("Mentions gives %q", got)
	}
	records, err := c.Records(t.Context(), hash, 10)
	if got := convert(records, func(r client.Record) string { return r.Data }); err != nil || !slices.Equal(got, want) {
		t.Errorf("Records gives %q, %v", got, err)
	}
}

func TestDescriptionHasTheMarkOfTruncatedTexts(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, _ := describe(t, url)
	for _, name := range []string{"Record", "RecordEntry"} {
		if properties, _ := d.Components.Schemas[name]["properties"].(map[string]any); properties["truncated"] == nil {
			t.Errorf("%s lacks the field truncated", name)
		}
	}
}
