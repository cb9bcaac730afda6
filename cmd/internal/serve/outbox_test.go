package serve

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// useOutbox restarts the Server with an outbox that outlives it.
func (w *world) useOutbox() {
	w.stop()
	w.outbox = w.t.TempDir()
	w.start()
}

func (w *world) outboxFiles(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(w.outbox, "*", pattern))
	return paths
}

// saveOutbox returns a function that puts the outbox back as it is now. Call both while the Server is stopped.
func (w *world) saveOutbox() (restore func()) {
	saved := w.t.TempDir()
	check(w.t, os.CopyFS(saved, os.DirFS(w.outbox)))
	return func() { check(w.t, errors.Join(os.RemoveAll(w.outbox), os.CopyFS(w.outbox, os.DirFS(saved)))) }
}

// loseRecords goes on with a chain that lacks all records, and has later final blocks than the one that had them.
func (w *world) loseRecords() {
	after := w.blankNode(true)
	w.useNode(after)
	w.node = after.Client()
	_, err := client.NewSender(w.node, keys.Generate().Private(), client.SenderConfig{}).Record(w.t.Context(), "after")
	check(w.t, err)
}

// stopWhileSubmitting leaves a request whose record is in the journal and the outbox, and perhaps at the node.
func (w *world) stopWhileSubmitting(key, body string, delivered bool) {
	seen, answered := w.cutSubmissions(delivered), make(chan answer)
	go func() { answered <- w.post(key, body) }()
	nodetest.Await(w.t, "the submission", seen.Load)
	w.stop()
	w.wantProblem(<-answered, http.StatusServiceUnavailable, "not_final")
	w.between.Store(nil)
}

// command records a text with the Server's key and outbox.
func (w *world) command(text string) *chain.Transaction {
	r, err := client.NewSender(w.node, w.key.Private(), client.SenderConfig{Dir: w.outbox}).Record(w.t.Context(), text)
	if err != nil {
		w.t.Fatal(err)
	}
	return chain.NewTransaction(r.Transaction)
}

func TestEachKeyHasOneRecordWhateverAPowerCutLeavesOfItsCopy(t *testing.T) {
	tier.Need(t, tier.Faults)
	const body = `{"text":"equal"}`
	for state, cut := range map[string]func(path string) error{
		"whole":   func(string) error { return nil },
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"torn":    func(path string) error { return os.Truncate(path, 100) },
		"zeroed":  func(path string) error { return os.WriteFile(path, make([]byte, 300), 0o600) },
	} {
		t.Run(state, func(t *testing.T) {
			w := newWorld(t, nil)
			w.useOutbox()
			ids := map[chain.Hash]bool{}
			var want uint64
			for _, c := range []struct{ delivered, command bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
				key, nonce := fmt.Sprint(c), want
				w.stopWhileSubmitting(key, body, c.delivered)
				copies := w.outboxFiles(fmt.Sprint(nonce, "-*.copy.jsonl"))
				if len(copies) != 1 {
					t.Fatalf("%+v: want a copy with nonce %d, got %q", c, nonce, w.outboxFiles("*"))
				}
				if err := cut(copies[0]); err != nil {
					t.Fatal(err)
				}
				if c.command {
					ids[w.command("equal").ID()] = true
					want++
				}
				if c.command && !c.delivered && state != "whole" { // Nothing has told the command that the nonce is taken.
					nonce++
				}
				w.start()
				tx := w.valid(w.post(key, body))
				ids[tx.ID()] = true
				want++
				if tx.Nonce != nonce || uint64(len(ids)) != want {
					t.Fatalf("%+v: want nonce %d and %d records, got %d and %d", c, nonce, want, tx.Nonce, len(ids))
				}
				w.wantRecords(want)
			}
		})
	}
}

// A crash before the mark is saved leaves the copies of records that have their receipts.
func TestCopiesOfSettledRecordsMakeNoSecondRecord(t *testing.T) {
	tier.Need(t, tier.Faults)
	const body = `{"text":"equal"}`
	w := newWorld(t, nil)
	w.useOutbox()
	w.stopWhileSubmitting("first", body, false)
	restoreOutbox := w.saveOutbox()
	w.start()
	first := w.valid(w.post("first", body))
	for i, next := range []func(){func() { w.command("equal") }, func() {}} {
		w.stop()
		restoreOutbox()
		next()
		w.start()
		if again := w.valid(w.post("first", body)); again.ID() != first.ID() {
			t.Errorf("the key has the records %s and %s", first.ID(), again.ID())
		}
		w.valid(w.post(fmt.Sprint(i), body))
	}
	w.wantRecords(4)
	w.stop()
	if left := w.outboxFiles("*.jsonl"); len(left) > 0 || len(w.outboxFiles("settled.json")) != 1 {
		t.Errorf("want only the mark after an orderly end, got %q", w.outboxFiles("*"))
	}
}

// Without the mark, nothing tells the Server that the chain has given up the record of the copy.
func TestCopyOfARecordThatTheChainHasLostMakesNoSecondRecord(t *testing.T) {
	tier.Need(t, tier.Faults)
	const body = `{"text":"equal"}`
	w := newWorld(t, nil)
	w.useOutbox()
	w.stopWhileSubmitting("first", body, false)
	restoreOutbox := w.saveOutbox()
	w.start()
	w.valid(w.post("first", body))
	w.stop()
	restoreOutbox()
	w.loseRecords()
	w.start()
	w.atNode(w.post("first", body))
	w.atNode(w.post("second", body))
	w.wantRecords(2)
}

// The power cut leaves a mark that lags and no copies, so only the journal shows how many nonces were in use.
func TestRequestBehindGivenUpNoncesIsFreedAfterAPowerCut(t *testing.T) {
	tier.Need(t, tier.Faults)
	const body = `{"text":"equal"}`
	w := newWorld(t, nil)
	w.useOutbox()
	w.valid(w.post("marked", body))
	w.stop()
	restoreOutbox := w.saveOutbox()
	w.start()
	w.valid(w.post("not marked", body))
	w.stopWhileSubmitting("waiting", body, false)
	restoreOutbox()
	w.loseRecords()
	w.start()
	if tx := w.valid(w.post("waiting", body)); tx.Nonce != 2 {
		t.Errorf("want the journal's record with nonce 2, got %d", tx.Nonce)
	}
	w.wantRecords(3)
}
