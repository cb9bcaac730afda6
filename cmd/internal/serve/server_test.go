package serve

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const testToken = "0123456789abcdef0123456789abcdef"

// world is a sole validator, and a Server in front of it.
type world struct {
	t      *testing.T
	rules  *chain.Rules
	node   *client.Client
	key    keys.Key
	cfg    Config
	server *Server
	url    string
	origin node.Config // of the validator
	blank  vfs.FS      // its data directory before the first block
	outbox string      // or "" for one in memory
	stop   func()

	// between, if set, gets the Server's requests to the node.
	between atomic.Pointer[func(w http.ResponseWriter, r *http.Request, node http.Handler)]
}

func newWorld(t *testing.T, change func(*chain.Params, *Config)) *world {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone = vfs.NewMem(), "/data", true, true
	address, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{address: 1}, 1, 100
	p.Timestamp -= p.Timestamp % p.BlockIntervalMS
	w := &world{t: t, key: keys.Generate(), cfg: Config{Dir: t.TempDir(), Disk: datadir.OSFiles(), Token: testToken, MaxFileBytes: 1 << 20, Timeout: 5 * time.Minute}}
	if change != nil {
		change(p, &w.cfg)
	}
	w.origin, w.blank = cfg, keyOnly(cfg.FS.(*vfs.MemFS))
	n := nodetest.Start(t, cfg)
	handler := api.New(n.Node, api.Config{})
	front := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if between := w.between.Load(); between != nil {
			(*between)(out, r, handler)
		} else {
			handler.ServeHTTP(out, r)
		}
	}))
	t.Cleanup(func() { front.CloseClientConnections(); front.Close() })
	w.rules, w.node, w.cfg.Node = n.Rules(), handler.Client(), client.New(front.URL)
	w.start()
	return w
}

// start starts the Server with the journal of earlier ones, but without their outbox unless that is a directory.
func (w *world) start(routes ...Route) {
	w.cfg.Sender = client.NewSender(w.cfg.Node, w.key.Private(), client.SenderConfig{Dir: w.outbox})
	server, err := Open(w.t.Context(), w.cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, route := range routes {
		server.Handle(route)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ctx, l) }()
	w.server, w.url, w.stop = server, "http://"+l.Addr().String(), sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ended, server.Close()); err != nil {
			w.t.Error(err)
		}
	})
	w.t.Cleanup(w.stop)
}

type answer struct {
	status int
	header http.Header
	body   string
}

// call sends a request with the token. headers are names and values, and an empty value removes one.
func (w *world) call(method, path, body string, headers ...string) answer {
	r := httptest.NewRequest(method, w.url+path, strings.NewReader(body))
	r.RequestURI, r.Close = "", true
	r.Header.Set("Authorization", "Bearer "+testToken)
	for i := 0; i < len(headers); i += 2 {
		if r.Header.Set(headers[i], headers[i+1]); headers[i+1] == "" {
			r.Header.Del(headers[i])
		} else if headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return answer{body: err.Error()}
	}
	defer response.Body.Close()
	raw, _ := io.ReadAll(response.Body)
	return answer{response.StatusCode, response.Header, string(raw)}
}

func (w *world) post(key, body string) answer {
	return w.call(http.MethodPost, "/v1/records", body, "Idempotency-Key", key)
}

// valid returns the transaction of an answer, which the genesis must prove.
func (w *world) valid(a answer) *chain.Transaction {
	w.t.Helper()
	var r chain.Receipt
	if v := record.Verify([]byte(a.body), record.Options{Genesis: w.rules}); a.status != http.StatusOK || v.Result != "VALID" || json.Unmarshal([]byte(a.body), &r) != nil {
		w.t.Errorf("want a valid receipt, got %s, status %d: %s", v.Result, a.status, a.body)
	}
	return chain.NewTransaction(r.Transaction)
}

func (w *world) wantProblem(a answer, status int, code string) {
	w.t.Helper()
	var p client.Problem
	if err := json.Unmarshal([]byte(a.body), &p); err != nil || a.status != status || p.Code != code {
		w.t.Errorf("want status %d and code %q, got %d: %s", status, code, a.status, a.body)
	}
	if again := status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable; again != (a.header.Get("Retry-After") != "") {
		w.t.Errorf("status %d: got Retry-After %q", status, a.header.Get("Retry-After"))
	}
}

// wantRecords checks how many transactions the key has, in the chain or in the pool.
func (w *world) wantRecords(want uint64) {
	w.t.Helper()
	if a, err := w.node.Account(w.t.Context(), w.key.Address()); err != nil || a.NextNonce != want {
		w.t.Errorf("want %d records, got %+v, %v", want, a, err)
	}
}

// cutSubmissions breaks the connection of each submission, after the node has got it or before.
func (w *world) cutSubmissions(deliver bool) (seen *atomic.Bool) {
	seen = new(atomic.Bool)
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost && deliver && !seen.Load() {
			node.ServeHTTP(httptest.NewRecorder(), r)
		}
		if r.Method == http.MethodPost || seen.Load() {
			seen.Store(true)
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(out, r)
	}))
	return seen
}

func TestEachFormGetsItsRecord(t *testing.T) {
	w := newWorld(t, nil)
	file := fmt.Sprintf(`{"name":"a b.pdf","sha256":"%x","size":3}`, sha256.Sum256([]byte("abc")))
	about := `{"file":` + file + `,"subject":"lot 7","type":"lp2p.subject"}`
	var all sync.WaitGroup
	for i, c := range []struct{ query, body, want string }{
		{"", `{"text":"<20.5 °C>\u2028\n"}`, "<20.5 °C>\u2028\n"},
		{"", `{"text":"ok","subject":" lot 8"}`, `{"subject":"lot 8","text":"ok","type":"lp2p.subject"}`},
		{"", `{"file":` + file + `}`, file},
		{"", `{"file":` + file + `,"subject":"lot 7"}`, about},
		{"?name=a+b.pdf", "abc", file},
		{"?name=a%20b.pdf&subject=lot+7", "abc", about},
	} {
		all.Go(func() {
			if tx := w.valid(w.call(http.MethodPost, "/v1/records"+c.query, c.body, "Idempotency-Key", fmt.Sprint(i))); tx.Data != c.want || tx.To != "" {
				t.Errorf("%s %s: want %s, got %s", c.query, c.body, c.want, tx.Raw())
			}
		})
	}
	all.Wait()
	w.wantRecords(6)
}

func TestOneRequestKeyIsOneRecord(t *testing.T) {
	w := newWorld(t, nil)
	const count, repeats, body = 11, 3, `{"text":"the same"}`
	var ids [count][repeats]chain.Hash
	var all sync.WaitGroup
	for i := range count * repeats {
		all.Go(func() { ids[i%count][i/count] = w.valid(w.post(fmt.Sprint(i%count), body)).ID() })
	}
	all.Wait()
	w.stop()
	w.start()
	distinct := map[chain.Hash]bool{}
	for key, got := range ids {
		id := w.valid(w.post(fmt.Sprintf(`"%d"`, key), "{ \"text\": \"the \\u0073ame\" }")).ID()
		if distinct[id] = true; got != [repeats]chain.Hash{id, id, id} {
			t.Errorf("key %d has the records %v and %v", key, got, id)
		}
	}
	w.wantProblem(w.post("0", `{"text":"another"}`), http.StatusUnprocessableEntity, "key_reused")
	if w.wantRecords(count); len(distinct) != count {
		t.Errorf("want %d records, got %d", count, len(distinct))
	}
}

func TestRestartFinishesARecordWhoseOutcomeIsUnknown(t *testing.T) {
	tier.Need(t, tier.Faults)
	for name, c := range map[string]struct{ delivered, nonceTaken bool }{"delivered": {true, false}, "lost": {false, false}, "lost, and its nonce taken": {false, true}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, nil)
			seen, answered := w.cutSubmissions(c.delivered), make(chan answer)
			go func() { answered <- w.post("k", `{"text":"one"}`) }()
			nodetest.Await(t, "the submission", seen.Load)
			w.wantProblem(w.post("k", `{"text":"two"}`), http.StatusUnprocessableEntity, "key_reused")
			w.stop()
			w.wantProblem(<-answered, http.StatusServiceUnavailable, "not_final")
			w.between.Store(nil)
			nonce := uint64(0)
			if c.nonceTaken {
				if _, err := client.NewSender(w.node, w.key.Private(), client.SenderConfig{}).Record(t.Context(), "one"); err != nil {
					t.Fatal(err)
				}
				nonce++
			}
			w.start()
			nodetest.Await(t, "the record, without a request", func() bool {
				finished, _ := w.server.recorder.journal.lookUp(sha256.Sum256([]byte("k")))
				return finished.ID != chain.Hash{}
			})
			if tx := w.valid(w.post("k", `{"text":"one"}`)); tx.Nonce != nonce {
				t.Errorf("want nonce %d, got %s", nonce, tx.Raw())
			}
			w.wantRecords(nonce + 1)
		})
	}
}

// A deterministic signer gives equal texts with one nonce the same bytes.
func TestTwoKeysDoNotShareOneTransaction(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	same := client.Transaction{Transaction: w.rules.Sign(chain.Transaction{Data: "equal"}, w.key.Private().Seed())}
	j, digest := w.server.recorder.journal, sha256.Sum256([]byte("equal"))
	j.mu.Lock()
	err := j.commit(entry{Request: sha256.Sum256([]byte("a")), Digest: digest, Transaction: same}, entry{Request: sha256.Sum256([]byte("b")), Digest: digest, Transaction: same})
	j.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	w.stop()
	w.start()
	if a, b := w.valid(w.post("a", `{"text":"equal"}`)), w.valid(w.post("b", `{"text":"equal"}`)); a.ID() == b.ID() {
		t.Error("both keys have one record")
	}
	w.wantRecords(2)
}

func TestNothingLeavesWithoutTheJournal(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	j := w.server.recorder.journal
	swap := func(f *os.File) (old *os.File) {
		j.mu.Lock()
		defer j.mu.Unlock()
		old, j.file.File = j.file.File, f
		return old
	}
	readOnly, err := os.Open(j.file.Path)
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	writable, answered := swap(readOnly), make(chan answer)
	go func() { answered <- w.post("k", `{"text":"one"}`) }()
	nodetest.Await(t, "the failure", func() bool { _, err := j.state(); return err != nil })
	if a := w.call(http.MethodGet, "/readyz", ""); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, `"journal","ok":false`) {
		t.Errorf("want the check journal to fail, got %+v", a)
	}
	w.wantRecords(0)
	swap(writable)
	w.valid(<-answered)
	w.wantRecords(1)
}

func TestWithoutAQuorumTheAnswerIs503(t *testing.T) {
	w := newWorld(t, func(p *chain.Params, cfg *Config) {
		p.Validators[keys.Generate().Address()], cfg.Timeout = 1, 100*time.Millisecond
	})
	for range 2 {
		w.wantProblem(w.post("k", `{"text":"one"}`), http.StatusServiceUnavailable, "not_final")
	}
	if a := w.call(http.MethodGet, "/readyz", ""); a.status != http.StatusServiceUnavailable || !strings.Contains(a.body, `"records","ok":false`) {
		t.Errorf("want the check records to fail, got %+v", a)
	}
	if a := w.call(http.MethodGet, "/metrics", ""); !strings.Contains(a.body, "lp2pnode_serve_waiting_records 1\n") {
		t.Errorf("want one waiting record, got %s", a.body)
	}
}

func TestKeyThatMayNotWriteIsRefusedAndFreesTheRequestKey(t *testing.T) {
	w := newWorld(t, func(p *chain.Params, _ *Config) {
		p.Organisations = map[string]chain.Address{"north": keys.Generate().Address()}
	})
	w.wantProblem(w.post("k", `{"text":"one"}`), http.StatusForbidden, "refused")
	w.stop()
	w.start()
	w.wantProblem(w.post("k", `{"text":"two"}`), http.StatusForbidden, "refused")
}

func TestRequestWithoutTheTokenRecordsNothing(t *testing.T) {
	w := newWorld(t, nil)
	for _, c := range []struct {
		status      int
		code, query string
		headers     []string
	}{
		{401, "unauthorized", "", []string{"Authorization", ""}},
		{401, "unauthorized", "", []string{"Authorization", "Bearer "}},
		{401, "unauthorized", "", []string{"Authorization", "Bearer " + testToken[1:]}},
		{401, "unauthorized", "?token=" + testToken, []string{"Authorization", ""}},
		{403, "other_origin", "", []string{"Authorization", "", "Origin", "https://other.example", "Content-Type", "text/plain"}},
		{403, "other_origin", "", []string{"Sec-Fetch-Site", "cross-site"}},
		{403, "unknown_host", "", []string{"Host", "other.example", "Origin", "http://other.example"}},
	} {
		w.wantProblem(w.call(http.MethodPost, "/v1/records"+c.query, `{"text":"one"}`, append(c.headers, "Idempotency-Key", "k")...), c.status, c.code)
	}
	preflight := w.call(http.MethodOptions, "/v1/records", "", "Origin", "https://other.example", "Access-Control-Request-Method", "POST")
	if w.wantProblem(preflight, http.StatusMethodNotAllowed, ""); preflight.header.Get("Access-Control-Allow-Origin") != "" {
		t.Error("another origin is allowed")
	}
	if keys, _ := w.server.recorder.journal.state(); keys != 0 {
		t.Errorf("the journal has %d keys", keys)
	}
	w.wantRecords(0)
}

func TestRoutesHaveTheirOwnTokenAndOneRate(t *testing.T) {
	w := newWorld(t, nil)
	w.stop()
	w.cfg.Rate = 1
	w.start(Route{Pattern: "POST /other", Token: "other", TokenInURL: true, Operation: "{}", Handler: http.HandlerFunc(livez)})
	w.server.limit.SetLimit(1e-6) // a slow machine gets no second request
	w.wantProblem(w.call(http.MethodPost, "/other", ""), http.StatusUnauthorized, "unauthorized")
	w.wantProblem(w.call(http.MethodPost, "/v1/records", "", "Authorization", "Bearer other"), http.StatusUnauthorized, "unauthorized")
	if a := w.call(http.MethodPost, "/other?token=other", "", "Authorization", ""); a.status != http.StatusOK {
		t.Errorf("refused requests have used the rate: %+v", a)
	}
	w.wantProblem(w.post("k", `{"text":"one"}`), http.StatusTooManyRequests, "rate_limited")
	if a := w.call(http.MethodGet, "/metrics", ""); !strings.Contains(a.body, `lp2pnode_serve_requests_total{route="/v1/records",status="429"} 1`) {
		t.Errorf("want the refusal in the metrics, got %s", a.body)
	}
}

func TestJournalIsForOneServer(t *testing.T) {
	w := newWorld(t, nil)
	if _, err := Open(t.Context(), w.cfg); err == nil || !strings.Contains(err.Error(), "another lp2pnode serve") || strings.Contains(err.Error(), "wait until") {
		t.Errorf("want a refusal, got %v", err)
	}
	if files, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "*")); len(files) != 2 {
		t.Errorf("want one journal and its tables, got %v", files)
	}
}

func TestReceiptsFromABlockEqualThoseOfTheChain(t *testing.T) {
	var txs []*chain.Transaction
	for size := range uint64(20) {
		txs = append(txs, chain.NewTransaction(chain.Transaction{Nonce: size, Data: `{"a":1,"transaction":2,"tx_proof":[]}`}))
		b := chain.NewBlock(chain.Header{TxCount: size + 1, Data: txs[0].Data}, txs)
		tree := newBlockTree(b)
		other, _ := chain.NewReceipt(b, 0, chain.Header{}, nil)
		if size%2 == 0 {
			other.Writer = &chain.WriterProof{Transaction: *txs[0], TxProof: []chain.Hash{{1}}}
		}
		for i, tx := range txs {
			want, _ := chain.NewReceipt(b, uint64(i), chain.Header{}, nil)
			want.Writer = other.Writer
			if got, err := tree.receipt(tx.ID(), uint64(i), encodeReceipt(other)); err != nil || string(got.appendTo(nil)) != string(want.Canonical()) {
				t.Fatalf("transaction %d of %d: want %s, got %+v, %v", i, len(txs), want.Canonical(), got, err)
			}
			if _, err := tree.receipt(tx.ID(), uint64(i+1), encodeReceipt(other)); err == nil {
				t.Fatal("a wrong place has a receipt")
			}
		}
	}
}
