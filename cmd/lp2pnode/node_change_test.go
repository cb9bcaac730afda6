package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// changingNodes is a ledger with one validator, and two copies from an earlier time. One copy knows that
// it may be behind, and the other does not.
type changingNodes struct {
	*desk
	current http.Handler
	api     *client.Client // of the validator
	others  string         // the addresses of the copies, and then that of the validator
	rests   bool           // the validator makes no empty blocks after its second start

	choosing atomic.Pointer[chan struct{}] // open until the client of a sweep has chosen its first node
}

// afterChoice holds back the probes of a node while the first one of a sweep is being chosen. On a busy
// machine, that node's probe may outlast its head start, and a client would then begin at a copy.
func (c *changingNodes) afterChoice(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if choosing := c.choosing.Load(); choosing != nil && r.URL.Path == "/v1/records" {
			select {
			case <-*choosing:
			case <-r.Context().Done():
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// newChangingNodes calls before on the ledger, makes the copies, and starts the validator again.
func newChangingNodes(t *testing.T, before func(*changingNodes)) *changingNodes {
	c := &changingNodes{desk: &desk{t: t, dir: t.TempDir(), env: []string{"LP2P_DATA_DIR=" + t.TempDir()}}}
	_, address, _ := execute(t, c.env, "key", "new", "default", "--no-passphrase", "--json")
	_, address, _ = strings.Cut(address, `"address": "`)
	address, _, _ = strings.Cut(address, `"`)
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Mine, cfg.MineAlone = t.TempDir(), true, true
	validator, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{validator: 1}, 1, 100
	p.Allocations = map[chain.Address]uint64{chain.Address(address): 1_000_000}
	write(t, filepath.Join(c.dir, "genesis.json"), string(p.Canonical()))

	listen := func(handler http.Handler) *httptest.Server {
		server := httptest.NewServer(c.afterChoice(handler))
		t.Cleanup(server.Close)
		return server
	}
	first := nodetest.Start(t, cfg)
	server := listen(api.New(first.Node, api.Config{}))
	c.api = client.New(server.URL)
	before(c)
	server.Close()
	first.Stop()
	for _, knows := range []bool{true, false} {
		old := cfg
		old.DataDir, old.Mine = t.TempDir(), !knows
		if err := os.CopyFS(old.DataDir, os.DirFS(cfg.DataDir)); err != nil {
			t.Fatal(err)
		}
		c.others += "," + listen(api.New(nodetest.Open(t, old), api.Config{})).URL
	}
	cfg.MineEmpty = cfg.MineEmpty && !c.rests
	c.node = nodetest.Start(t, cfg).Node
	c.current = api.New(c.node, api.Config{})
	server = listen(c.current)
	c.api = client.New(server.URL)
	c.others += "," + server.URL
	return c
}

// atValidator runs a command that has to succeed at the validator alone.
func (c *changingNodes) atValidator(line string) {
	c.t.Helper()
	c.want(line+" --api "+c.api.URL(), exitSuccess, "")
}

// sweep calls try with a list of nodes whose first one fails at its nth request, for each n. That node
// acts on the request, but drops the connection instead of answering. The copies follow in the list.
func (c *changingNodes) sweep(try func(n int, list string)) {
	const probe = 3 // requests with which a client chooses its first node
	for n, failed := 1, true; failed && !c.t.Failed(); n++ {
		var requests atomic.Int64
		choosing := make(chan struct{})
		c.choosing.Store(&choosing)
		failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			number := int(requests.Add(1)) - probe
			if number == 1 {
				close(choosing)
			}
			switch {
			case number < n:
				c.current.ServeHTTP(w, r)
				return
			case number == n && r.Method == http.MethodPost:
				c.current.ServeHTTP(httptest.NewRecorder(), r)
			}
			panic(http.ErrAbortHandler)
		}))
		try(n, failing.URL+c.others)
		c.choosing.Store(nil)
		failing.CloseClientConnections()
		failing.Close()
		failed = int(requests.Load())-probe >= n
		if c.t.Failed() || !failed {
			c.t.Logf("the last change was at request %d", n)
		}
		if !failed && n < 3 {
			c.t.Errorf("want at least two changes, got %d", n-1)
		}
	}
}

// wantTransactions compares the number of a key's transactions in the chain and the pool.
func (c *changingNodes) wantTransactions(key chain.Address, count int) {
	c.t.Helper()
	if a, err := c.api.Account(c.t.Context(), key); err != nil || a.NextNonce != uint64(count) {
		c.t.Errorf("want %d transactions, got %+v and %v", count, a, err)
	}
}

func (c *changingNodes) writer() (key chain.Address) {
	for key = range c.node.Rules().Params.Allocations {
	}
	return key
}

// TestResultsStayRightIfTheNodeChangesAtAnyRequest fails if a client may change to a node that lags.
func TestResultsStayRightIfTheNodeChangesAtAnyRequest(t *testing.T) {
	tier.Need(t, tier.Slow)
	for name, test := range map[string]func(*testing.T){
		"record": changeInRecord, "send": changeInSend, "verify": changeInVerify, "gapless": changeInGaplessAudit,
		"feed": changeInFeed, "log": changeInLog, "gateway": changeInRepeatedRequest, "application": changeInApplication,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// withTwoRecords returns nodes whose copies have only the first of two versions.
func withTwoRecords(t *testing.T) *changingNodes {
	c := newChangingNodes(t, func(c *changingNodes) { c.atValidator("record --text first --subject report --receipt @first") })
	c.atValidator("record --text second --subject report --receipt @second")
	return c
}

func changeInRecord(t *testing.T) {
	c := withTwoRecords(t)
	c.sweep(func(n int, list string) {
		write(t, filepath.Join(c.dir, "file"), fmt.Sprint(n))
		c.want(fmt.Sprintf("record @file --receipt @r%d --api %s", n, list), exitSuccess, "")
		c.want(fmt.Sprintf("verify @r%d --file @file --genesis @genesis.json --api off", n), exitSuccess, "^VALID")
		c.wantTransactions(c.writer(), 2+n)
	})
}

func changeInSend(t *testing.T) {
	c, receiver := withTwoRecords(t), keys.Generate().Address()
	c.sweep(func(n int, list string) {
		c.want(fmt.Sprintf("send %s 1 --wait --api %s", receiver, list), exitSuccess, "")
		if a, err := c.api.Account(t.Context(), receiver); err != nil || a.Balance != uint64(n) {
			t.Errorf("want %d payments, got %+v and %v", n, a, err)
		}
		c.wantTransactions(c.writer(), 2+n)
	})
}

func changeInVerify(t *testing.T) {
	c := withTwoRecords(t)
	c.sweep(func(_ int, list string) {
		c.want("verify @first --current --api "+list, exitFailure, "NOT VALID.*has replaced it")
	})
}

func changeInGaplessAudit(t *testing.T) {
	c := withTwoRecords(t)
	c.sweep(func(n int, list string) {
		c.want(fmt.Sprintf("records --from default --gapless --receipts @export%d --api %s", n, list), exitSuccess, "")
		c.want(fmt.Sprintf("verify @export%d --gapless --from %s --genesis @genesis.json", n, c.writer()), exitSuccess, "^VALID.*nonces 0 to 1")
	})
	c.sweep(func(_ int, list string) {
		c.want(fmt.Sprintf("verify @export1 --gapless --from %s --genesis @genesis.json --api %s", c.writer(), list), exitSuccess, "VALID.*has the same blocks")
	})
}

func changeInFeed(t *testing.T) {
	c := withTwoRecords(t)
	c.sweep(func(_ int, list string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var out strings.Builder
		code := run(ctx, strings.Fields("records --follow --json --limit 2 --api "+list), c.env, strings.NewReader(""), &out, io.Discard)
		if lines := strings.Split(out.String(), "\n"); code != exitSuccess || len(lines) != 3 || !strings.Contains(lines[0], "first") || !strings.Contains(lines[1], "second") {
			t.Errorf("want both records once, got status %d and %s", code, &out)
		}
	})
}

func changeInLog(t *testing.T) {
	c, lines := withTwoRecords(t), ""
	c.sweep(func(n int, list string) {
		lines += fmt.Sprintln("line", n)
		write(t, filepath.Join(c.dir, "app.log"), lines)
		c.want("record @app.log --lines --receipt @app.receipts --api "+list, exitSuccess, "")
		c.want("verify @app.receipts --file @app.log --genesis @genesis.json --api off", exitSuccess, "^VALID")
		c.wantTransactions(c.writer(), 2+n)
	})
}

// changeInRepeatedRequest repeats a request whose record the copies lack. A gateway that took it for lost would record it again.
func changeInRepeatedRequest(t *testing.T) {
	c, key, dir := newChangingNodes(t, func(*changingNodes) {}), keys.Generate(), t.TempDir()
	request := func(list string) {
		node := client.New(list)
		sender := client.NewSender(node, key.Private(), client.SenderConfig{Dir: dir})
		gateway, err := serve.Open(t.Context(), serve.Config{Disk: datadir.OSFiles(), Node: node, Sender: sender, Dir: dir, Token: "token", Timeout: time.Minute, MaxFileBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer gateway.Close()
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var serving sync.WaitGroup
		defer serving.Wait()
		defer stop()
		serving.Go(func() { _ = gateway.Serve(ctx, listener) })
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+listener.Addr().String()+"/v1/records", strings.NewReader(`{"text":"a"}`))
		r.Header = http.Header{"Authorization": {"Bearer token"}, "Idempotency-Key": {"one"}}
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if verdict := record.Verify(body, record.Options{Genesis: c.node.Rules()}); verdict.Result != record.Valid {
			t.Errorf("want a valid receipt, got %s", body)
		}
		c.wantTransactions(key.Address(), 1)
	}
	request(c.api.URL())
	c.sweep(func(_ int, list string) { request(list) })
}

func changeInApplication(t *testing.T) {
	// Each try replays the chain. On a slow machine, empty blocks would add requests faster than the sweep reaches them.
	c, key := newChangingNodes(t, func(c *changingNodes) { c.rests = true }), keys.Generate()
	count := func(s app.State, _ app.Transaction) (string, error) {
		before, _ := s.Get("count")
		s.Set("count", before+"|")
		return fmt.Sprint(len(before) + 1), nil
	}
	submit := func(number int, list string) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var log strings.Builder // The handler has a lock.
		a, err := app.Open(ctx, client.New(list), app.Config{Name: "counter", Apply: count, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		ended := make(chan error, 1)
		go func() { ended <- a.Run(ctx) }()
		if outcome, err := a.Submit(ctx, key.Private(), "add"); err != nil || outcome.Result != fmt.Sprint(number) {
			t.Errorf("want the count %d, got %+v and %v", number, outcome, err)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if number == 2 && !strings.Contains(log.String(), "changed from the node at") { // It has changed at its first request.
			t.Errorf("want the change in the log, got %q", &log)
		}
		c.wantTransactions(key.Address(), number)
	}
	submit(1, c.api.URL())
	c.sweep(func(n int, list string) { submit(1+n, list) })
}

func TestRecordWithABadCertificateIsUndecidedAndCanBeRepeated(t *testing.T) {
	tier.Need(t, tier.Slow)
	c := newChangingNodes(t, func(*changingNodes) {})
	spoiler := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/receipt") {
			c.current.ServeHTTP(w, r)
			return
		}
		honest := httptest.NewRecorder()
		c.current.ServeHTTP(honest, r)
		w.Header().Set("Content-Type", honest.Header().Get("Content-Type"))
		w.WriteHeader(honest.Code)
		fmt.Fprint(w, strings.ReplaceAll(honest.Body.String(), `"round":`, `"round":7`))
	}))
	defer spoiler.Close()
	for i, output := range []string{"--receipt @a.json", "--proof @b.html"} {
		write(t, filepath.Join(c.dir, "file"), output)
		c.want("record @file "+output+" --api "+spoiler.URL, exitFailure, "not known yet.*is not valid.*name another node")
		c.want("record --resume all --wait --api "+c.api.URL(), exitSuccess, "recorded")
		c.want("record @file "+output+" --api "+c.api.URL(), exitSuccess, "wrote")
		c.wantTransactions(c.writer(), 1+i)
	}
}
