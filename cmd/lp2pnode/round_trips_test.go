package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node"
)

// distantNode is the transport to a node outside a bubble of virtual time. Each request takes
// roundTrip, and the node takes no time: it answers a submission after the blocks that settle it.
type distantNode struct {
	requests  chan *http.Request
	responses chan *http.Response

	mu    sync.Mutex
	paths []string // guarded by mu
}

const roundTrip = 100 * time.Millisecond

func (n *distantNode) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(roundTrip)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paths = append(n.paths, r.URL.Path)
	n.requests <- r.Clone(context.Background()) // the context belongs to the bubble
	return <-n.responses, nil
}

func (n *distantNode) serve(d *desk) {
	handler := api.New(d.node, api.Config{})
	for r := range n.requests {
		w := httptest.NewRecorder()
		if r.Body == nil {
			r.Body = http.NoBody
		}
		if r.URL.Path != "/v1/events" { // a stream would stop the clock
			handler.ServeHTTP(w, r)
		}
		if r.Method == http.MethodPost {
			d.mine(6)
		}
		n.responses <- w.Result()
	}
}

// TestReceiptTakesSixRoundTrips leaves one of the seven that a distant node may cost for connecting.
func TestReceiptTakesSixRoundTrips(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	n := &distantNode{requests: make(chan *http.Request), responses: make(chan *http.Response)}
	go n.serve(d)
	defer close(n.requests)
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	apiTransport = func() http.RoundTripper { return n }
	for _, name := range []string{"first", "second"} { // the second finds an outbox and a history
		file := filepath.Join(d.dir, name)
		write(t, file, name)
		synctest.Test(t, func(t *testing.T) {
			n.paths = nil
			start := time.Now()
			code, out, errs := execute(t, d.env, "record", file, "--receipt", file+".json")
			trips, paths := time.Since(start)/roundTrip, strings.Join(n.paths, "\n")
			if code != exitSuccess || trips > 6 || len(n.paths) > 13 || strings.Count(paths, "genesis") != 1 {
				t.Errorf("%s: exit %d after %d round trips, %s%s\n%s", name, code, trips, out, errs, paths)
			}
		})
	}
}
