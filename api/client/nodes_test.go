package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// byLocalhost returns a second address of a node, by which a transport tells two entries of a list apart.
func byLocalhost(url string) string { return strings.Replace(url, "127.0.0.1", "localhost", 1) }

// choosingFirst holds back the probes of other nodes until a client has chosen the node at url. On a busy machine, that
// node's probe may outlast its head start.
func choosingFirst(url string, next http.RoundTripper) http.RoundTripper {
	const probe = 3 // requests with which a client chooses its first node
	var requests atomic.Int64
	chosen := make(chan struct{})
	return transportFunc(func(r *http.Request) (*http.Response, error) {
		if "http://"+r.URL.Host == url {
			if requests.Add(1) == probe+1 {
				close(chosen)
			}
		} else if r.URL.Path == "/v1/records" {
			select {
			case <-chosen:
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		}
		return next.RoundTrip(r)
	})
}

func TestEachTokenGoesOnlyToItsNode(t *testing.T) {
	n := newTestNode(t)
	var urls []string
	var firstIsDown atomic.Bool
	for i, secret := range []string{"first", "second"} {
		handler := api.New(n.Node, api.Config{Auth: api.AuthToken, Token: secret})
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); got != "" && got != "Bearer "+secret {
				t.Errorf("node %d got %q", i, got)
			}
			if i == 0 && firstIsDown.Load() {
				panic(http.ErrAbortHandler)
			}
			handler.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}
	c := client.New(strings.Join(urls, ","))
	c.HTTP.Transport = choosingFirst(urls[0], http.DefaultTransport)
	c.Token = "first, second"
	var changes []client.Diagnosis
	c.OnWarning(func(d client.Diagnosis) { changes = append(changes, d) })
	send(t, client.NewSender(c, senderKey, client.SenderConfig{}), noWait, "a")
	firstIsDown.Store(true)
	if _, err := c.Status(t.Context()); err != nil {
		t.Fatal(err)
	}
	if f := c.Failover(); f.Nodes != 2 || f.InUse != 1 || f.Changes != 1 || f.Last.Code != client.CodeUnreachable || c.URL() != urls[1] {
		t.Errorf("got %+v at %s", f, c.URL())
	}
	if len(changes) != 1 || changes[0].Code != client.CodeNodeChanged || !strings.Contains(changes[0].Detail, urls[0]) {
		t.Errorf("want one warning about the change, got %v", changes)
	}
	if _, err := c.Bans(t.Context()); err == nil || !strings.Contains(err.Error(), "one particular node") {
		t.Errorf("want an admin call to be refused, got %v", err)
	}
	firstIsDown.Store(false)
	c, changes = client.New(strings.Join(urls, ",")), nil
	c.Token = "first,"
	c.OnWarning(func(d client.Diagnosis) { changes = append(changes, d) })
	if _, err := c.Status(t.Context()); err != nil || len(changes) != 1 || changes[0].Code != client.CodeNodeUnusable {
		t.Errorf("want a warning that the second node lacks its token, got %v and %v", changes, err)
	}
	c = client.New(strings.Join(urls, ","))
	c.Token = "first"
	if _, err := c.Status(t.Context()); err == nil || client.MayPass(err) || !strings.Contains(err.Error(), "a token for each of the 2 nodes") {
		t.Errorf("want one token for two nodes to be refused, got %v", err)
	}
}

func TestErrorOfAListHasNoPassword(t *testing.T) {
	c := client.New("http://ann:secret@a.invalid,http://bob:se,cret@b.invalid")
	c.HTTP.Transport = transportFunc(func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF })
	_, err := c.Status(t.Context())
	if !client.MayPass(err) || !strings.Contains(err.Error(), "b.invalid") || strings.Contains(err.Error(), "cret") {
		t.Errorf("got %v", err)
	}
	c = client.New("ann:secret@a.invalid,bob:secret@b.invalid")
	c.HTTP.Transport = transportFunc(func(r *http.Request) (*http.Response, error) { return nil, fmt.Errorf("sent %s", r.URL.User) })
	if _, err := c.Status(t.Context()); client.MayPass(err) || strings.Contains(err.Error(), "cret") {
		t.Errorf("want two passwords without schemes to be refused, got %v", err)
	}
}

func TestNodeThatGivesNoValidReceiptIsLeft(t *testing.T) {
	tier.Need(t, tier.Slow)
	wantLeft(t, client.CodeBadProof, spoiling(changeRound))
	wantLeft(t, client.CodeRefused, transportFunc(func(r *http.Request) (*http.Response, error) {
		if !strings.HasSuffix(r.URL.Path, "/receipt") {
			return http.DefaultTransport.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprint(w, `{"status":500}`)
		return w.Result(), nil
	}))
}

// wantLeft records with a list whose first node is behind a faulty transport.
func wantLeft(t *testing.T, reason client.Code, faulty http.RoundTripper) {
	url, rules := runValidator(t)
	c := client.New(url + "," + byLocalhost(url))
	c.HTTP.Transport = choosingFirst(url, transportFunc(func(r *http.Request) (*http.Response, error) {
		if r.URL.Hostname() == "localhost" {
			return http.DefaultTransport.RoundTrip(r)
		}
		return faulty.RoundTrip(r)
	}))
	r, err := client.NewSender(c, senderKey, client.SenderConfig{}).Record(t.Context(), "a")
	if err != nil || rules.VerifyFinality(r) != nil || r.Transaction.Nonce != 0 {
		t.Fatalf("want a valid receipt of the first signature, got %+v and %v", r, err)
	}
	if f := c.Failover(); f.Changes != 1 || f.Last.Code != reason {
		t.Errorf("got %+v", f)
	}
}

// TestOutboxSurvivesAChangeAtEachRequest lists a lagging node after the one that fails. A new status from
// one node and an old account from the next would look like a chain that was started again.
func TestOutboxSurvivesAChangeAtEachRequest(t *testing.T) {
	current, lagging := newTestNode(t), newTestNode(t)
	current.mine(1, lagging)
	cfg := client.SenderConfig{Dir: t.TempDir()}
	send(t, current.sender(cfg), current.mining(func(chain.Hash) {}), "settled")
	current.mine(2)
	send(t, current.sender(cfg), noWait, "undecided")
	for last, failed := 3, true; failed; last++ { // The first three requests choose the node.
		var mu sync.Mutex
		requests := 0
		c := client.New(strings.Join([]string{byLocalhost(current.api.URL()), lagging.api.URL(), current.api.URL()}, ","))
		c.HTTP.Transport = choosingFirst(byLocalhost(current.api.URL()), transportFunc(func(r *http.Request) (*http.Response, error) {
			mu.Lock()
			defer mu.Unlock()
			if r.URL.Hostname() == "localhost" {
				requests++
				if requests > last {
					return nil, io.ErrUnexpectedEOF
				}
			}
			return http.DefaultTransport.RoundTrip(r)
		}))
		sent := send(t, client.NewSender(c, senderKey, cfg), noWait, fmt.Sprint("after ", last))
		if !hasText(t, cfg.Dir, "undecided") || t.Failed() || sent[0].Transaction.Nonce != uint64(last-1) {
			t.Fatalf("a change after %d requests has cleared the outbox, or reused a nonce: %+v", last, sent[0].Transaction)
		}
		failed = c.Failover().Changes > 0
		if !failed && last < 6 {
			t.Fatalf("want a change after each of at least six requests, got %d", last)
		}
	}
}

// hasText reports whether a file below a directory contains a text.
func hasText(t *testing.T, dir, text string) bool {
	paths, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	for _, path := range paths {
		content, errRead := os.ReadFile(path)
		err = errors.Join(err, errRead)
		if strings.Contains(string(content), text) {
			return true
		}
	}
	t.Log(err)
	return false
}
