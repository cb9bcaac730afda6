package serve

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// blankNode starts the validator once more with its key alone, so that its chain lacks all records.
func (w *world) blankNode(mine bool) *api.Server {
	cfg := w.origin
	cfg.FS, cfg.Mine, cfg.MineAlone = w.blank, mine, mine
	return api.New(nodetest.Start(w.t, cfg).Node, api.Config{})
}

func (w *world) useNode(h http.Handler) {
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, _ http.Handler) { h.ServeHTTP(out, r) }))
}

// atNode returns the id of an answer's record, after checking that the node has the receipt's blocks.
func (w *world) atNode(a answer) chain.Hash {
	w.t.Helper()
	var r chain.Receipt
	id := w.valid(a).ID()
	_ = json.Unmarshal([]byte(a.body), &r) // valid has checked it
	if got, err := w.node.Headers(w.t.Context(), r.Tip.Height, 1); err != nil || len(got) != 1 || got[0].Hash != r.Tip.Hash {
		w.t.Errorf("the node does not have block %d of the receipt: %v", r.Tip.Height, err)
	}
	return id
}

func TestRepeatRecordsAgainWhatTheChainHasLost(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	for _, key := range []string{"once", "twice", "twice", "restart"} {
		w.atNode(w.post(key, `{"text":"equal"}`))
	}
	after := w.blankNode(true)
	w.useNode(after)
	w.node = after.Client()
	if _, err := client.NewSender(w.node, keys.Generate().Private(), client.SenderConfig{}).Record(t.Context(), "after"); err != nil {
		t.Fatal(err)
	}
	w.wantProblem(w.post("once", `{"text":"other"}`), http.StatusUnprocessableEntity, "key_reused")
	var all sync.WaitGroup
	for _, key := range []string{"once", "once", "once", "twice"} {
		all.Go(func() { w.atNode(w.post(key, `{"text":"equal"}`)) })
	}
	all.Wait()
	before := w.atNode(w.post("once", `{"text":"equal"}`))
	w.stop()
	w.start()
	w.atNode(w.post("restart", `{"text":"equal"}`))
	if got := w.atNode(w.post("once", `{"text":"equal"}`)); got != before {
		t.Errorf("want record %s, got %s", before, got)
	}
	w.wantRecords(3)
}

func TestRepeatReturnsTheFirstRecordIfItsHistoryPrevailsAfterAll(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	first := w.atNode(w.post("k", `{"text":"one"}`))
	other := w.blankNode(true)
	if _, err := client.NewSender(other.Client(), w.key.Private(), client.SenderConfig{}).Record(t.Context(), "takes the nonce"); err != nil {
		t.Fatal(err)
	}
	w.useNode(other)
	if second := w.valid(w.post("k", `{"text":"one"}`)).ID(); second == first {
		t.Fatal("want another record in the other history")
	}
	w.between.Store(nil)
	w.stop()
	w.cfg.Node = client.New(w.cfg.Node.URL())
	w.start()
	if got := w.atNode(w.post("k", `{"text":"one"}`)); got != first {
		t.Errorf("want record %s, got %s", first, got)
	}
	w.wantRecords(1)
}

// TestKeyWhoseRecordHasReturnedIsNotFreed lets the node refuse a second record, and fail when it is asked for the chain's time.
func TestKeyWhoseRecordHasReturnedIsNotFreed(t *testing.T) {
	w := newWorld(t, nil)
	w.call(http.MethodGet, "/livez", "") // The recorder runs once the gateway answers.
	rec, key, digest := w.server.recorder, hashOf("key"), hashOf("digest")
	if _, err := rec.record(t.Context(), key, digest, "text"); err != nil {
		t.Fatal(err)
	}
	first, err := rec.journal.lookUp(key)
	check(t, err)
	rec.journal.begin(key, digest, first.ID)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/status" {
			cancel()
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(out, r)
	}))
	r := &request{key: key, digest: digest, done: make(chan struct{})}
	rec.retry(ctx, r, client.Sent{State: client.SendRefused, Err: &client.Problem{Status: http.StatusBadRequest, Rule: "writer"}})
	if !errors.Is(r.err, errStopping) {
		t.Errorf("want the request to wait until the gateway stops, got %v", r.err)
	}
	wantID(t, rec.journal, key, first.ID)
}

func TestNodeThatIsBehindGetsNoSecondRecord(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	first := w.atNode(w.post("k", `{"text":"one"}`))
	behind := w.blankNode(false)
	w.useNode(behind)
	w.wantProblem(w.post("k", `{"text":"one"}`), http.StatusServiceUnavailable, "not_final")

	// A load balancer sends some of the requests to that node, and the others to one that is up to date.
	for _, isCurrent := range []func(*http.Request) bool{
		func(r *http.Request) bool { return r.URL.Path == "/v1/records" },
		func(r *http.Request) bool { return !strings.HasPrefix(r.URL.Path, "/v1/transactions/") },
	} {
		w.between.Store(new(func(out http.ResponseWriter, r *http.Request, current http.Handler) {
			if isCurrent(r) {
				current.ServeHTTP(out, r)
			} else {
				behind.ServeHTTP(out, r)
			}
		}))
		w.wantProblem(w.post("k", `{"text":"one"}`), http.StatusServiceUnavailable, "not_final")
	}

	// Now the node neither knows that it is behind nor sends its height, as behind a faulty proxy, and
	// takes a transaction before it catches up.
	w.stop()
	w.start()
	var submitted atomic.Bool
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, current http.Handler) {
		switch {
		case submitted.Load(), r.URL.Path == "/v1/records":
			current.ServeHTTP(out, r)
		default:
			if r.URL.Path == "/v1/events" { // A recorder cannot stream.
				panic(http.ErrAbortHandler)
			}
			r.Header.Set(client.ConfirmHeader, "no")
			answer := httptest.NewRecorder()
			behind.ServeHTTP(answer, r)
			submitted.CompareAndSwap(false, r.Method == http.MethodPost)
			out.Header().Set("Content-Type", answer.Header().Get("Content-Type"))
			out.WriteHeader(answer.Code)
			_, _ = answer.Body.WriteTo(out)
		}
	}))
	if got := w.atNode(w.post("k", `{"text":"one"}`)); got != first || !submitted.Load() {
		t.Errorf("want record %s after a submission, got %s, %v", first, got, submitted.Load())
	}
	w.wantRecords(1)
}

type refusingSigner struct {
	crypto.Signer
	agrees bool
	asked  []time.Duration
	began  time.Time
}

var errDenied = errors.New("denied")

func (s *refusingSigner) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	s.asked = append(s.asked, time.Since(s.began))
	if s.agrees {
		return nil, nil
	}
	return nil, errDenied
}

func TestSignerThatRefusesIsAskedWithGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := &refusingSigner{began: time.Now()}
		paced := Pace(owner)
		askFor := func(d time.Duration) {
			for range d / time.Second {
				for range 3 {
					if _, err := paced.Sign(nil, nil, crypto.Hash(0)); err != nil && !errors.Is(err, errDenied) {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Second)
			}
		}
		askFor(20 * time.Minute)
		for i, want := range []time.Duration{2, 4, 8, 16, 32, 64, 128, 256, 300, 300} {
			if got := owner.asked[i+1] - owner.asked[i]; got != want*time.Second {
				t.Errorf("pause %d: want %d s, got %s", i, want, got)
			}
		}
		owner.agrees = true
		askFor(maxSignerPause)
		owner.agrees, owner.asked = false, nil
		if askFor(3 * time.Second); len(owner.asked) != 2 {
			t.Errorf("want short pauses after a signature, got questions at %v", owner.asked)
		}
	})
}

// keyOnly copies the files of a data directory that has no chain yet.
func keyOnly(fs *vfs.MemFS) *vfs.MemFS {
	clone := vfs.NewMem()
	if _, err := vfs.Clone(fs, clone, "/data", "/data"); err != nil {
		panic(err)
	}
	return clone
}
