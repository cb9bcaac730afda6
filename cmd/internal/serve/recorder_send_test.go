package serve

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sendTogether gives requests with their data as their keys to the Sender in one call.
func (w *world) sendTogether(group ...*request) {
	rec := w.server.recorder
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for _, r := range group {
		r.key = hashOf(r.data)
		r.digest = hashOf(r.data)
		r.done = make(chan struct{})
		rec.open[r.key] = r
		rec.journal.begin(r.key, r.digest, chain.Hash{})
	}
	rec.running.Go(func() { rec.send(w.t.Context(), group...) })
}

func TestEachRequestOfAStreamGetsItsOwnRecord(t *testing.T) {
	w := newWorld(t, nil)
	const count = minStream + 16
	w.cutSubmissions(false) // so that all are open at once
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			if tx := w.valid(w.post(fmt.Sprint(i), fmt.Sprintf(`{"text":"%d"}`, i))); tx.Data != fmt.Sprint(i) {
				t.Errorf("request %d has the record %s", i, tx.Raw())
			}
		})
	}
	nodetest.Await(t, "all requests", func() bool { open, _ := w.server.recorder.waiting(); return open == count })
	w.between.Store(nil)
	all.Wait()
	w.wantRecords(count)
}

func TestRefusalOfOneRequestLeavesTheRestOfItsGroup(t *testing.T) {
	w := newWorld(t, nil)
	good := &request{data: "good"}
	tooLong := &request{data: strings.Repeat("x", int(w.rules.Params.MaxDataBytes)+1)}
	w.sendTogether(tooLong, good)
	<-tooLong.done
	<-good.done
	if p, ok := tooLong.err.(*problem); !ok || p.status != http.StatusForbidden {
		t.Errorf("want a refusal, got %v", tooLong.err)
	}
	if id := w.valid(w.post("good", `{"text":"good"}`)).ID(); id != good.tx.id {
		t.Errorf("want the record %s, got %s, %v", id, good.tx.id, good.err)
	}
	w.wantRecords(1)
}

func TestFinalRecordDoesNotWaitForTheRestOfItsGroup(t *testing.T) {
	tier.Need(t, tier.Faults)
	w := newWorld(t, nil)
	receipt, err := client.NewSender(w.node, w.key.Private(), client.SenderConfig{}).Record(t.Context(), "final")
	check(t, err)
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(out, r)
	}))
	final := &request{data: "final", earlier: chain.NewTransaction(receipt.Transaction)}
	stuck := &request{data: "stuck"}
	w.sendTogether(final, stuck)
	if id := w.valid(w.post("final", `{"text":"final"}`)).ID(); id != final.earlier.ID() || stuck.hasEnded() {
		t.Errorf("want the record %s while the other waits, got %s", final.earlier.ID(), id)
	}
	<-final.done
	if final.tx.at.Block != receipt.Header.Hash { // or each such record would cost the node a receipt
		t.Errorf("want the block of the record, got %+v", final.tx.at)
	}
	w.between.Store(nil)
	w.valid(w.post("stuck", `{"text":"stuck"}`))
	w.wantRecords(2)
}

func TestDamagedTableMakesNoSecondRecord(t *testing.T) {
	w := newWorld(t, nil)
	w.valid(w.post("k", `{"text":"one"}`))
	w.stop()
	w.start()
	journals, _ := filepath.Glob(filepath.Join(w.cfg.Dir, "*.journal"))
	nodetest.Await(t, "the sweep", func() bool {
		info, err := os.Stat(journals[0])
		return err == nil && info.Size() == int64(len(journalHeader))
	})
	w.stop()
	tables, _ := filepath.Glob(journals[0] + ".tables/*.table")
	if len(tables) != 1 {
		t.Fatalf("want one table, got %q", tables)
	}
	raw, err := os.ReadFile(tables[0])
	check(t, err)
	raw[len(raw)-1] ^= 1
	check(t, os.WriteFile(tables[0], raw, 0o600))
	w.start()
	a := w.post("k", `{"text":"one"}`)
	w.wantProblem(a, http.StatusServiceUnavailable, "not_final")
	if ready := w.call(http.MethodGet, "/readyz", ""); !strings.Contains(a.body, "table is damaged") || !strings.Contains(ready.body, `"journal","ok":false`) {
		t.Errorf("want the damage named, got %s and %s", a.body, ready.body)
	}
	w.wantRecords(1)
}
