package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// script is a transport that answers each request for events with the next response.
type script struct {
	responses []func(r *http.Request) (*http.Response, error)
	ids       []string    // the position of each request
	times     []time.Time // of each request
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	s.ids = append(s.ids, r.URL.Query().Get("from"))
	s.times = append(s.times, time.Now())
	respond := s.responses[min(len(s.ids), len(s.responses))-1]
	return respond(r)
}

func follower(responses ...func(*http.Request) (*http.Response, error)) (*Client, *script) {
	c, s := New("http://node.test"), &script{responses: responses}
	c.HTTP.Transport = s
	return c, s
}

func connectionFails(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF }

func response(status int, kind string, body io.ReadCloser) *http.Response {
	return &http.Response{StatusCode: status, Status: http.StatusText(status), Header: http.Header{"Content-Type": {kind}}, Body: body}
}

// streamEnds responds with a stream that ends after parts.
func streamEnds(parts ...string) func(*http.Request) (*http.Response, error) {
	return func(*http.Request) (*http.Response, error) {
		return response(200, "text/event-stream", io.NopCloser(strings.NewReader(strings.Join(parts, "")))), nil
	}
}

// streamHangs responds with a stream that stays open but sends nothing after parts.
func streamHangs(parts ...string) func(*http.Request) (*http.Response, error) {
	return func(r *http.Request) (*http.Response, error) {
		body, end := io.Pipe()
		context.AfterFunc(r.Context(), func() { _ = end.CloseWithError(r.Context().Err()) })
		go func() { _, _ = io.WriteString(end, strings.Join(parts, "")) }()
		return response(200, "text/event-stream", body), nil
	}
}

func sse(kind EventKind, id string, data []byte) string {
	return fmt.Sprintf("id: %s\nevent: %s\ndata: %s\n\n", id, kind, data)
}

// branch returns n blocks on parent.
func branch(parent chain.Cursor, note string, n int) []*chain.Block {
	var blocks []*chain.Block
	for range n {
		h := chain.Header{Height: parent.Height + 1, PrevHash: parent.Hash, Miner: testAddress, Data: note, Difficulty: 1, Version: chain.Version}
		h.TxCount, h.TxRoot = chain.TxSummary(nil)
		h.Hash = h.ComputeHash()
		blocks = append(blocks, chain.NewBlock(h, nil))
		parent = h.Cursor()
	}
	return blocks
}

func blockEvent(b *chain.Block) string { return sse(EventBlock, EventID(b.Cursor()), b.Raw()) }

func revertEvent(b *chain.Block) string {
	return sse(EventRevert, EventID(chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}), b.Header.Canonical())
}

func startEvent(c chain.Cursor) string {
	return fmt.Sprintf("id: %s\nevent: start\n\n", EventID(c))
}

var root = chain.Cursor{Height: 4, Hash: chain.Hash{1}}

// collect returns the first n events, or fewer and the error.
func collect(ctx context.Context, c *Client, from chain.Cursor, n int) ([]Event, error) {
	var events []Event
	for e, err := range c.Events(ctx, from) {
		if err != nil {
			return events, err
		}
		if events = append(events, e); len(events) == n {
			return events, nil
		}
	}
	return events, nil
}

// TestEventsResume covers a stream that breaks within an event, and a start at a tip that the
// caller does not know.
func TestEventsResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := branch(root, "", 3)
		other := branch(b[0].Cursor(), "other", 3)
		c, s := follower(
			streamEnds(startEvent(root), ":\n\n", "event: later\nid: 7\n\n", blockEvent(b[0]), blockEvent(b[1])[:40]),
			connectionFails, connectionFails,
			streamEnds(startEvent(b[0].Cursor()), blockEvent(b[1]), blockEvent(b[2]), revertEvent(b[2])),
			streamEnds(startEvent(b[1].Cursor())),
			streamEnds(startEvent(b[1].Cursor()), revertEvent(b[1]), blockEvent(other[0])),
		)
		events, err := collect(t.Context(), c, chain.Cursor{}, 6)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range events {
			got = append(got, fmt.Sprint(e.Kind, " ", EventID(e.At)))
		}
		want := []string{
			"block " + EventID(b[0].Cursor()), "block " + EventID(b[1].Cursor()), "block " + EventID(b[2].Cursor()),
			"revert " + EventID(b[1].Cursor()), "revert " + EventID(b[0].Cursor()), "block " + EventID(other[0].Cursor()),
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("want %v\ngot %v", want, got)
		}
		at := EventID(b[0].Cursor())
		if want := []string{"", at, at, at, EventID(b[1].Cursor()), EventID(b[1].Cursor())}; fmt.Sprint(s.ids) != fmt.Sprint(want) {
			t.Errorf("want ids %q\ngot %q", want, s.ids)
		}
	})
}

// TestSilentStreamIsReplaced relies on a node that sends something every 15 s. The time that
// the caller needs for an event does not count.
func TestSilentStreamIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := branch(root, "", 2)
		c, s := follower(streamHangs(startEvent(root), blockEvent(b[0])), streamEnds(startEvent(b[0].Cursor()), blockEvent(b[1])))
		n := 0
		for e, err := range c.Events(t.Context(), root) {
			if err != nil {
				t.Fatal(err)
			}
			if n++; e.Block.Hash == b[1].Hash {
				break
			}
			time.Sleep(10 * maxSilence) // virtual
		}
		if waited := s.times[1].Sub(s.times[0]); n != 2 || waited < 11*maxSilence || waited > 11*maxSilence+time.Second {
			t.Errorf("got %d events, and left after %s", n, waited)
		}
	})
}

// TestClientRetriesForever also checks the pauses between attempts.
func TestClientRetriesForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := func(*http.Request) (*http.Response, error) {
			body := io.NopCloser(strings.NewReader(`{"title":"Service Unavailable","status":503}`))
			return response(503, "application/problem+json", body), nil
		}
		c, s := follower(streamEnds(startEvent(root)), full, connectionFails)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := collect(ctx, c, root, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if n := len(s.times); n < 350 || n > 375 {
			t.Errorf("got %d requests in an hour", n)
		}
	})
}

func TestEventsEndWithAFinalError(t *testing.T) {
	b := branch(root, "", 2)
	problem := func(status int, detail string) func(*http.Request) (*http.Response, error) {
		return func(*http.Request) (*http.Response, error) {
			body := io.NopCloser(strings.NewReader(fmt.Sprintf(`{"title":"x","status":%d,"detail":%q}`, status, detail)))
			return response(status, "application/problem+json", body), nil
		}
	}
	page := func(*http.Request) (*http.Response, error) {
		return response(200, "text/html", io.NopCloser(strings.NewReader("<html>"))), nil
	}
	forged := bytes.Replace(b[0].Raw(), []byte(`"nonce":0`), []byte(`"nonce":1`), 1)
	stream := func(parts ...string) []func(*http.Request) (*http.Response, error) {
		return []func(*http.Request) (*http.Response, error){streamEnds(append([]string{startEvent(root)}, parts...)...)}
	}
	for _, row := range []struct {
		name    string
		answers []func(*http.Request) (*http.Response, error)
		words   string
	}{
		{"no node", []func(*http.Request) (*http.Response, error){connectionFails}, "cannot reach a node at http://node.test"},
		{"a web page", []func(*http.Request) (*http.Response, error){page}, "is not a node"},
		{"an unknown branch", []func(*http.Request) (*http.Response, error){problem(410, "take from=genesis")}, "block to resume from: take from=genesis"},
		{"an unknown branch later", []func(*http.Request) (*http.Response, error){streamEnds(startEvent(root)), connectionFails, problem(410, "gone")}, "gone"},
		{"full at once", []func(*http.Request) (*http.Response, error){problem(503, "256 of them")}, "256 of them"},
		{"another start", []func(*http.Request) (*http.Response, error){streamEnds(startEvent(b[0].Cursor()))}, "the stream starts at"},
		{"a gap", stream(blockEvent(b[1])), "does not follow"},
		{"a block twice", stream(blockEvent(b[0]), blockEvent(b[0])), "does not follow"},
		{"a revert of another block", stream(blockEvent(b[0]), revertEvent(b[1])), "is not the tip"},
		{"a forged block", stream(sse(EventBlock, EventID(b[0].Cursor()), forged)), "hashes to"},
		{"a forged position", stream(sse(EventBlock, EventID(b[1].Cursor()), b[0].Raw())), "id "},
		{"no block", stream(sse(EventBlock, EventID(b[0].Cursor()), []byte("null"))), "block"},
		{"no header", stream(blockEvent(b[0]), sse(EventRevert, EventID(root), []byte("[]"))), "not a header"},
		{"a forged transaction", stream(sse(EventTransaction, "", []byte(`{"id":"`+strings.Repeat("0", 64)+`"}`))), "another id"},
		{"no peer", stream(sse(EventPeer, "", []byte(`7`))), "peer"},
		{"several lines", stream("event: block\ndata: {\ndata: }\n\n"), "several lines"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, s := follower(row.answers...)
				_, err := collect(t.Context(), c, root, 100)
				if err == nil || !strings.Contains(err.Error(), row.words) || strings.Contains(err.Error(), "\n") {
					t.Errorf("want an error with %q, got %v", row.words, err)
				}
				if len(s.ids) != len(row.answers) {
					t.Errorf("got %d requests", len(s.ids))
				}
				if unknown := strings.Contains(row.name, "branch"); errors.Is(err, ErrUnknownBranch) != unknown {
					t.Errorf("want ErrUnknownBranch %t, got %v", unknown, err)
				}
			})
		})
	}
}

// FuzzMessage checks that an accepted event follows the tip and has a correct hash.
func FuzzMessage(f *testing.F) {
	b := branch(root, "", 1)[0]
	f.Add("block", EventID(b.Cursor()), b.Raw())
	f.Add("revert", EventID(root), b.Header.Canonical())
	f.Add("start", EventID(root), []byte(nil))
	f.Add("transaction", "", []byte(`{"id":"","transaction":null}`))
	f.Add("peer", "", []byte(`{}`))
	f.Fuzz(func(t *testing.T, kind, id string, data []byte) {
		m := &Message{Event: EventKind(kind), ID: id, Data: data}
		e, err := m.parse(root)
		switch {
		case err != nil:
		case e.Block != nil && (e.Block.PrevHash != root.Hash || e.Block.ComputeHash() != e.At.Hash):
			t.Errorf("%q was accepted", data)
		case e.Header != nil && e.Header.Cursor() != root:
			t.Errorf("%q was accepted", data)
		case e.Block == nil && e.Header == nil && e.At != root:
			t.Errorf("%s %q moved to %s", kind, id, EventID(e.At))
		}
	})
}
