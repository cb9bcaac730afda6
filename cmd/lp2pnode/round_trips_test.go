package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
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
	if r.URL.Query().Has("expect") { // the node holds it until the submission, which travels with it, is final
		time.Sleep(time.Nanosecond)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paths = append(n.paths, r.URL.Path)
	n.requests <- r.Clone(context.Background()) // the context belongs to the bubble
	return <-n.responses, nil
}

// newDistantNode returns a desk and the transport to its node. With validators, the test signs for the only one.
func newDistantNode(t *testing.T, validators bool) (*desk, *distantNode) {
	validator := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) {
		if validators {
			cfg.Params.Validators = chain.Validators{validator.Address(): 1}
		}
	})
	n := &distantNode{requests: make(chan *http.Request), responses: make(chan *http.Response)}
	t.Cleanup(func() { close(n.requests) })
	handler := api.New(d.node, api.Config{})
	go func() {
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
				if validators {
					d.finalizeTip(validator)
				}
			}
			n.responses <- w.Result()
		}
	}()
	return d, n
}

func (d *desk) finalizeTip(validator keys.Key) {
	l := d.node.Ledger()
	final, tip := l.Final(), l.Tip().Tip
	set := final.Validators.Hash()
	vote := chain.NewVote(validator.Address(), final.Seq+1, 0, chain.Finalize, chain.Candidate{Block: tip.Hash, Height: tip.Height, Next: set})
	vote.Sign(d.node.Rules().Genesis().Hash, set, validator.Private().Seed())
	c := &chain.Certificate{Block: tip.Hash, Height: tip.Height, Next: set, Seq: vote.Seq, Signatures: map[chain.Address]chain.Signature{validator.Address(): vote.Signature}}
	if err := l.Finality().Finalize(chain.Handover{Certificate: c}); err != nil {
		d.t.Error(err)
	}
}

// want checks how many round trips and requests a function takes.
func (n *distantNode) want(t *testing.T, what string, trips, requests int, f func()) {
	t.Helper()
	n.mu.Lock()
	n.paths = nil
	n.mu.Unlock()
	start := time.Now()
	f()
	n.mu.Lock()
	defer n.mu.Unlock()
	got, paths := int(time.Since(start)/roundTrip), strings.Join(n.paths, "\n")
	if got > trips || len(n.paths) > requests || strings.Count(paths, "genesis") > 1 {
		t.Errorf("%s: want %d round trips and %d requests, got %d and %d:\n%s", what, trips, requests, got, len(n.paths), paths)
	}
}

// Without validators, the command has to ask for the confirmations before it asks for the receipt.
func TestReceiptTakesThreeRoundTrips(t *testing.T) {
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	for _, c := range []struct {
		validators      bool
		trips, requests int
	}{{true, 3, 10}, {false, 5, 11}} {
		d, n := newDistantNode(t, c.validators)
		apiTransport = func() http.RoundTripper { return n }
		for _, name := range []string{"first", "second"} { // the second finds an outbox and a history
			file := filepath.Join(d.dir, name)
			write(t, file, name)
			synctest.Test(t, func(t *testing.T) {
				n.want(t, name, c.trips, c.requests, func() {
					if code, out, errs := execute(t, d.env, "record", file, "--receipt", file+".json"); code != exitSuccess {
						t.Errorf("%s: exit %d, %s%s", name, code, out, errs)
					}
				})
			})
		}
	}
}

// pipeListener accepts connections in memory, so that a server can run in virtual time.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	l <- theirs
	return ours, nil
}

func TestServeTakesTwoRoundTrips(t *testing.T) {
	d, n := newDistantNode(t, true)
	synctest.Test(t, func(t *testing.T) {
		distant := client.New("localhost")
		distant.HTTP.Transport = n
		sender := client.NewSender(distant, keys.Generate().Private(), client.SenderConfig{Dir: t.TempDir()})
		server, err := serve.Open(t.Context(), serve.Config{Disk: datadir.OSFiles(), Node: distant, Sender: sender, Dir: t.TempDir(), Token: "secret", Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		l, ended := make(pipeListener), make(chan error)
		go func() { ended <- server.Serve(ctx, l) }()
		gateway := &http.Transport{DialContext: l.dial, DisableKeepAlives: true}
		for i, path := range []string{"/v1/records", "/v1/records", "/v1/items", "/v1/items"} {
			n.want(t, path, 2, 5, func() {
				r, _ := http.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader(`{"text":"one"}`))
				r.Header = http.Header{"Authorization": {"Bearer secret"}, "Idempotency-Key": {strconv.Itoa(i)}}
				response, err := gateway.RoundTrip(r)
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				raw, _ := io.ReadAll(response.Body)
				var item struct{ Receipt json.RawMessage }
				if json.Unmarshal(raw, &item) == nil && item.Receipt != nil {
					raw = item.Receipt
				}
				if v := record.Verify(raw, record.Options{Genesis: d.node.Rules()}); v.Result != record.Valid {
					t.Errorf("%s: got %s for %s", path, v.Result, raw)
				}
			})
			time.Sleep(d.node.Rules().Params.BlockInterval()) // so that the next item is a lone one
		}
		stop()
		if err := errors.Join(<-ended, server.Close()); err != nil {
			t.Error(err)
		}
		synctest.Wait() // the Sender tidies its outbox after the last answer
	})
}
