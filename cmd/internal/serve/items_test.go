package serve

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func (w *world) postItem(body string) answer { return w.call(http.MethodPost, "/v1/items", body) }

// itemVerdict returns the verdict on an answer with the genesis alone, for a text or else a file.
func (w *world) itemVerdict(a answer, text, content string) string {
	o := record.BatchOptions{Genesis: w.rules, Text: text}
	if text == "" {
		o.Content, o.ContentPath, o.ContentName = strings.NewReader(content), "a b.pdf", "a b.pdf"
	}
	v, err := record.VerifyBatch(strings.NewReader(a.body), o)
	if err != nil || a.status != http.StatusOK {
		return fmt.Sprintf("status %d, %v: %s", a.status, err, a.body)
	}
	return string(v.Result)
}

// itemAnswer is the proof of an item.
type itemAnswer struct {
	Format  string        `json:"format"`
	Index   uint64        `json:"index"`
	Leaf    leafFields    `json:"leaf"`
	Proof   []chain.Hash  `json:"proof"`
	Receipt chain.Receipt `json:"receipt"`
}

func TestEachFormGetsTheProofOfItsItem(t *testing.T) {
	w := newWorld(t, func(p *chain.Params, _ *Config) { p.MaxBlockBytes, p.MaxDataBytes = 4<<20, 2<<20 })
	long := strings.Repeat("x", record.MaxLineBytes+1)
	var all sync.WaitGroup
	for _, c := range []struct{ query, body, text, content string }{
		{"", `{"text":"<20.5 °C>\u2028\r\n\"secret\"\n"}`, "<20.5 °C>\u2028\r\n\"secret\"\n", ""},
		{"", `{"text":"` + long + `"}`, long, ""},
		{"", fmt.Sprintf(`{"file":{"name":"a b.pdf","sha256":"%x","size":3}}`, sha256.Sum256([]byte("abc"))), "", "abc"},
		{"?name=a+b.pdf", "other content under the same name", "", "other content under the same name"},
		{"?name=a+b.pdf", "", "", ""},
	} {
		all.Go(func() {
			a := w.call(http.MethodPost, "/v1/items"+c.query, c.body)
			if got := w.itemVerdict(a, c.text, c.content); got != "VALID" {
				t.Errorf("%.80s: got %.500s", c.body, got)
			}
			if got := w.itemVerdict(a, c.text[:len(c.text)/2], c.content+"."); got != "NOT VALID" {
				t.Errorf("%.80s, compared with something else: got %.500s", c.body, got)
			}
			var p itemAnswer
			if err := canonical.Unmarshal([]byte(strings.TrimSuffix(a.body, "\n")), &p); err != nil {
				t.Errorf("%.80s: want canonical JSON, got %v", c.body, err)
			}
			if _, err := record.ParseBatch(p.Receipt.Transaction.Data); err != nil {
				t.Errorf("%.80s: the chain has more than a batch: %v", c.body, err)
			}
		})
	}
	all.Wait()
}

func TestRepeatMakesASecondItemAndServeKeepsNothing(t *testing.T) {
	w := newWorld(t, nil)
	var proofs [2]itemAnswer
	for i := range proofs {
		a := w.call(http.MethodPost, "/v1/items", `{"text":"the same"}`, "Idempotency-Key", "k")
		if err := json.Unmarshal([]byte(a.body), &proofs[i]); err != nil || w.itemVerdict(a, "the same", "") != "VALID" {
			t.Fatalf("%v: %+v", err, a)
		}
	}
	if proofs[0].Leaf.Salt == proofs[1].Leaf.Salt || proofs[0].Receipt.Transaction.Data == proofs[1].Receipt.Transaction.Data {
		t.Errorf("the chain shows that two items are equal: %+v", proofs)
	}
	files, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "*"))
	tables, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "*", "*"))
	if kept, err := os.ReadFile(files[0]); err != nil || len(files) != 2 || len(tables) > 0 || string(kept) != journalHeader {
		t.Errorf("want only an empty journal without tables, got %v and %v with %q, %v", files, tables, kept, err)
	}
	w.valid(w.post("k", `{"text":"another"}`)) // the request key is free
	w.wantRecords(3)
}

func TestWrongItemIsRefused(t *testing.T) {
	w := newWorld(t, nil)
	for _, c := range []struct {
		status            int
		code, query, body string
	}{
		{400, "invalid_request", "", `{"text":"a","subject":"b"}`},
		{400, "invalid_request", "?name=a&subject=b", "content"},
		{400, "invalid_request", "?name=..", "content"},
		{400, "invalid_request", "", `{"file":{"name":"a","size":0,"sha256":"` + strings.Repeat("0", 64) + `"}}`},
		{413, "too_large", "", `{"text":"` + strings.Repeat("a", int(w.rules.Params.MaxDataBytes)+1) + `"}`},
	} {
		w.wantProblem(w.call(http.MethodPost, "/v1/items"+c.query, c.body), c.status, c.code)
	}
	w.wantProblem(w.call(http.MethodPost, "/v1/items", `{"text":"a"}`, "Authorization", ""), http.StatusUnauthorized, "unauthorized")
	w.wantProblem(w.call(http.MethodPost, "/v1/items?name=a", "content", "Content-Digest", "sha-256=:"+someSum+":"), http.StatusBadRequest, "digest_mismatch")
	w.wantRecords(0)
}

func TestItemsHaveTheirOwnRate(t *testing.T) {
	w := newWorld(t, func(_ *chain.Params, cfg *Config) { cfg.Rate, cfg.ItemRate = 1, 2 })
	w.server.routes[1].limit.SetLimit(1e-6) // a slow machine gets no further request
	for range 2 {
		w.wantProblem(w.postItem("{}"), http.StatusBadRequest, "invalid_request")
	}
	a := w.postItem("{}")
	if w.wantProblem(a, http.StatusTooManyRequests, "rate_limited"); !strings.Contains(a.body, "2 a second (its --item-rate)") {
		t.Errorf("want the limit and its flag, got %s", a.body)
	}
	w.valid(w.post("k", `{"text":"one"}`))
}

func TestItemOfAKeyThatMayNotWriteIsRefused(t *testing.T) {
	w := newWorld(t, func(p *chain.Params, _ *Config) {
		p.Organisations = map[string]chain.Address{"north": keys.Generate().Address()}
	})
	w.wantProblem(w.postItem(`{"text":"one"}`), http.StatusForbidden, "refused")
}

func TestWithoutAQuorumAnItemGets503(t *testing.T) {
	w := newWorld(t, func(p *chain.Params, cfg *Config) {
		p.Validators[keys.Generate().Address()], cfg.Timeout = 1, 100*time.Millisecond
	})
	nodetest.Await(t, "the check records to fail", func() bool {
		w.wantProblem(w.postItem(`{"text":"one"}`), http.StatusServiceUnavailable, "not_final")
		return strings.Contains(w.call(http.MethodGet, "/readyz", "").body, `"records","ok":false`)
	})
	if a := w.call(http.MethodGet, "/metrics", ""); !strings.Contains(a.body, "lp2pnode_serve_waiting_items 0\n") {
		t.Errorf("want no waiting item, got %s", a.body)
	}
}

func TestAnswersWithoutAReceiptAreLoggedSparingly(t *testing.T) {
	var log bytes.Buffer
	w := newWorld(t, func(p *chain.Params, cfg *Config) {
		p.Validators[keys.Generate().Address()], cfg.Timeout = 1, time.Millisecond
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	const requests = 20
	for range requests {
		w.wantProblem(w.postItem(`{"text":"one"}`), http.StatusServiceUnavailable, "not_final")
	}
	w.stop()
	if lines := strings.Count(log.String(), errTimeout.Error()); lines == 0 || lines >= requests {
		t.Errorf("want a warning, but not one for each request, got %q", &log)
	}
}

// heldChain stands in for a chain that decides about batches only once it is released.
type heldChain struct {
	*aggregator
	released chan struct{}

	mu      sync.Mutex
	batches []record.Batch // guarded by mu
}

const heldInterval = 200 * time.Millisecond

// newHeldChain runs an aggregator of texts in virtual time.
func newHeldChain(t *testing.T) *heldChain {
	c := &heldChain{released: make(chan struct{})}
	c.aggregator = newAggregator(chain.Params{BlockIntervalMS: uint64(heldInterval.Milliseconds())}, func(ctx context.Context, data string) ([]byte, error) {
		b, err := record.ParseBatch(data)
		c.mu.Lock()
		c.batches = append(c.batches, b)
		c.mu.Unlock()
		select {
		case <-c.released:
			return []byte(data), err
		case <-ctx.Done():
			return nil, errStopping
		}
	})
	go c.run(t.Context(), textItem)
	return c
}

func (c *heldChain) recorded() (batches int, items uint64) {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.batches {
		items += b.Lines
	}
	return len(c.batches), items
}

// request checks the proof of a leaf against the root that the chain has got.
func (c *heldChain) request(ctx context.Context, leaf string) error {
	answer, err := c.prove(ctx, textItem, []byte(leaf))
	if err != nil {
		return err
	}
	var p struct {
		Index   uint64
		Proof   []chain.Hash
		Receipt record.Batch
	}
	if err := json.Unmarshal(answer.appendTo(nil), &p); err != nil {
		return err
	}
	var path []merkle.Hash
	for _, hash := range p.Proof {
		path = append(path, hash)
	}
	return merkle.Verify([]byte(leaf), p.Index, p.Receipt.Lines, path, p.Receipt.Root)
}

func TestChainGrowsByTheBlockAndNotByTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, requests = 10, 2000
		c := newHeldChain(t)
		close(c.released)
		var all sync.WaitGroup
		for i := range requests {
			all.Go(func() {
				if err := c.request(t.Context(), fmt.Sprint(i)); err != nil {
					t.Errorf("request %d: %v", i, err)
				}
			})
			time.Sleep(slots * heldInterval / requests)
		}
		all.Wait()
		if batches, items := c.recorded(); batches < slots || batches > slots+2 || items != requests {
			t.Errorf("want %d items in a batch for each of %d slots and for both ends, got %d in %d", requests, slots, items, batches)
		}
	})
}

func TestUnderRules2ALoneItemIsSealedAtOnceAndAStreamInBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newHeldChain(t)
		c.pairs.Store(true)
		close(c.released)
		const lone, requests, lasts = 3, 4000, time.Second
		for range lone {
			began := time.Now()
			if err := c.request(t.Context(), "1"); err != nil || time.Since(began) > 0 {
				t.Errorf("a lone item: got %v after %s", err, time.Since(began))
			}
			time.Sleep(pausePerItem)
		}
		for i := range requests {
			go func() {
				began := time.Now()
				if err := c.request(t.Context(), fmt.Sprint(i)); err != nil || time.Since(began) > maxSealPause {
					t.Errorf("request %d: got %v after %s", i, err, time.Since(began))
				}
			}()
			time.Sleep(lasts / requests)
		}
		time.Sleep(maxSealPause)
		const most = lone + int(lasts/maxSealPause) + 5 // the first batches of the stream are small
		if batches, items := c.recorded(); batches > most || items != lone+requests {
			t.Errorf("want %d items in at most %d batches, got %d in %d", lone+requests, most, items, batches)
		}
	})
}

func TestWithoutAQuorumBatchesAndItemsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newHeldChain(t)
		var all sync.WaitGroup
		for i := range 3 * maxUndecided { // every third client stays, so the others leave gaps in the open batch
			patience := []time.Duration{2 * heldInterval, 5 * heldInterval, time.Hour}[i%3]
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if err := c.request(ctx, fmt.Sprint(i)); (patience == time.Hour) != (err == nil) {
					t.Errorf("request %d: got %v", i, err)
				}
			})
			time.Sleep(heldInterval)
		}
		time.Sleep(time.Minute)
		batches, sealed := c.recorded()
		if waiting, _ := c.waiting(); batches != maxUndecided || waiting != maxUndecided {
			t.Errorf("want %d batches and as many waiting requests, got %d and %d", maxUndecided, batches, waiting)
		}
		close(c.released)
		all.Wait()
		if _, items := c.recorded(); items-sealed != maxUndecided-sealed/3 {
			t.Errorf("want only the items whose clients have stayed, got %d after %d", items-sealed, sealed)
		}
	})
}

func TestItemsBeyondTheMemoryLimitGetBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leaf := newHeldChain(t), make([]byte, 1<<20)
		ctx, leave := context.WithCancel(t.Context())
		for range maxOpenBytes / (2 * len(leaf)) {
			go func() { _, _ = c.prove(ctx, textItem, leaf) }()
		}
		synctest.Wait()
		if p, ok := errors.AsType[*problem](c.request(ctx, "1")); !ok || p.status != http.StatusServiceUnavailable || p.code != "busy" {
			t.Errorf("want the problem busy, got %+v", p)
		}
		leave()
		synctest.Wait()
		close(c.released)
		if err := c.request(t.Context(), "1"); err != nil {
			t.Errorf("after the others have left: %v", err)
		}
	})
}
