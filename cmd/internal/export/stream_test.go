package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// standIn is a node whose final blocks a test can replace between any two requests. Its chain is a
// text with one letter for each block after the genesis. An upper-case letter is a block with a record.
type standIn struct {
	mu       sync.Mutex // guards all fields
	blocks   string
	final    int
	behind   string
	pin      *client.Pin
	requests int
	padding  string            // follows the letter in the text of each record
	before   func(request int) // is called with mu held
}

func (n *standIn) header(height int) *chain.Header {
	h := &chain.Header{Height: uint64(height), Data: n.blocks[:height]}
	h.Hash = h.ComputeHash()
	return h
}

func (n *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.requests++
	if n.before != nil {
		n.before(n.requests)
	}
	var answer any
	switch r.URL.Path {
	case "/v1/status":
		answer = client.Status{Height: uint64(len(n.blocks)), Final: new(n.header(n.final).Cursor()), Pin: n.pin}
	case "/v1/headers":
		headers := []*chain.Header{}
		if height, _ := strconv.Atoi(r.FormValue("from")); height <= len(n.blocks) {
			headers = append(headers, n.header(height))
		}
		answer = headers
	case "/v1/records":
		answer = n.page(r.FormValue("after"))
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client reports it
}

// page has one block, so most pages are empty.
func (n *standIn) page(after string) client.RecordPage {
	number, _, _ := strings.Cut(after, ":")
	last, _ := strconv.Atoi(number)
	page := client.RecordPage{Height: uint64(len(n.blocks)), Behind: n.behind}
	if last >= len(n.blocks) {
		return page
	}
	page.Next = fmt.Sprint(last+1, ":0")
	if letter := n.blocks[last : last+1]; letter == strings.ToUpper(letter) {
		page.Records = []client.RecordEntry{{Height: uint64(last + 1), Block: n.header(last + 1).Hash, Text: letter + n.padding, Truncated: n.padding != ""}}
	}
	return page
}

func (n *standIn) change(blocks string, final int, behind string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocks, n.final, n.behind = blocks, final, behind
}

// reader runs single rounds of a stream, and keeps the texts.
type reader struct {
	Stream
	got string
}

func newReader(t *testing.T, n *standIn) *reader {
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	return &reader{Node: client.New(server.URL)}
}

func (r *reader) rounds(t *testing.T, rounds int) (err error) {
	for i := 0; i < rounds && err == nil; i++ {
		err = r.round(t.Context(), func(record Record) error {
			r.got += record.Text
			return nil
		})
	}
	return err
}

func TestStreamHasOnlyFinalRecords(t *testing.T) {
	n := &standIn{blocks: "AbCD", final: 2}
	r := newReader(t, n)
	if err := r.rounds(t, 2); err != nil || r.got != "A" {
		t.Fatalf("want A, got %q, %v", r.got, err)
	}
	n.change("AbEFG", 4, "")
	if err := r.rounds(t, 2); err != nil || r.got != "AEF" {
		t.Errorf("want AEF, got %q, %v", r.got, err)
	}
}

func TestRecoveryBetweenAnyTwoRequestsLeavesNoSilentGap(t *testing.T) {
	outcomes := map[string]bool{}
	for at := 1; at < 20; at++ {
		n := &standIn{blocks: "AbcDe", final: 5}
		n.before = func(request int) {
			if request == at {
				n.blocks, n.final = "AXyzWV", 6
			}
		}
		r := newReader(t, n)
		err := r.rounds(t, 25)
		if complete, refused := err == nil && r.got == "AXWV", errors.Is(err, ErrGivenUp) && r.got == "AD"; !complete && !refused {
			t.Errorf("a recovery before request %d: got %q, %v", at, r.got, err)
		}
		outcomes[r.got] = true
	}
	if len(outcomes) != 2 {
		t.Errorf("want both outcomes, got %v", outcomes)
	}
}

func TestShorterChainIsAnErrorUnlessTheNodeIsBehind(t *testing.T) {
	n := &standIn{blocks: "AbC", final: 3}
	r := newReader(t, n)
	var warnings []string
	r.Waiting = func(why string) { warnings = append(warnings, why) }
	err := r.rounds(t, 1)
	n.change("A", 1, "it is catching up")
	if err := errors.Join(err, r.rounds(t, 2*shortRounds)); err != nil || len(warnings) != 1 {
		t.Fatalf("want one warning, got %q, %v", warnings, err)
	}
	n.change("AbCD", 4, "")
	if err := r.rounds(t, 1); err != nil || r.got != "ACD" {
		t.Fatalf("want ACD, got %q, %v", r.got, err)
	}
	n.change("A", 1, "")
	if err := r.rounds(t, shortRounds); !errors.Is(err, ErrGivenUp) {
		t.Errorf("want ErrGivenUp, got %v", err)
	}
}

func TestStreamSaysOnceWhyItCannotReadARecord(t *testing.T) {
	tier.Need(t, tier.Slow)
	for name, behind := range map[string]string{"up to date": "", "behind": "it has no peers"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var attempts atomic.Int32
			routes := http.NewServeMux()
			node := &standIn{blocks: "A", final: 1, behind: behind, padding: strings.Repeat(" ", 1023)}
			routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
				if r.FormValue("whole_texts") == "" {
					node.ServeHTTP(w, r)
					return
				}
				if attempts.Add(1) == 3 {
					cancel()
				}
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusInternalServerError)
				fmt.Fprint(w, `{"status":500,"code":"store_damaged","detail":"the store is damaged"}`)
			})
			server := httptest.NewServer(routes)
			defer server.Close()
			var warnings string
			s := Stream{Node: client.New(server.URL), Waiting: func(why string) { warnings += why + "\n" }}
			err := s.Run(ctx, func(Record) error { return errors.New("got a record without its whole text") })
			if !errors.Is(err, context.Canceled) || strings.Count(warnings, "damaged") != 1 {
				t.Errorf("want one warning about the damage, got %q, %v", warnings, err)
			}
		})
	}
}

func TestIdleStreamWarnsOnceWhenItsNodeFallsBehind(t *testing.T) {
	n := &standIn{blocks: "A", final: 1}
	r := newReader(t, n)
	var warnings []string
	r.Waiting = func(why string) { warnings = append(warnings, why) }
	first := r.rounds(t, 1)
	n.change("A", 1, "it has no peers")
	if err := errors.Join(first, r.rounds(t, 3)); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "no peers") {
		t.Errorf("got %q, %v", warnings, err)
	}
}

func TestStreamDoesNotJudgeItsPositionByAChainWithoutThePin(t *testing.T) {
	n := &standIn{blocks: "AbC", final: 3}
	r := newReader(t, n)
	err := r.rounds(t, 1)
	n.pin = &client.Pin{Missing: true}
	n.change("XYZW", 4, "")
	if err := errors.Join(err, r.rounds(t, 2*shortRounds)); err != nil || r.got != "AC" {
		t.Errorf("want the stream to wait after AC, got %q, %v", r.got, err)
	}
}
