package ledger_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

// externalTemplate returns the template of a miner outside the node.
func (w *world) externalTemplate() *chain.Block {
	w.t.Helper()
	b, err := wiring.Of(w.ledger).ExternalTemplate(addressOf(w.rules, "pupil"), "")
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

// newWorldWithRichMiner gives carol a balance that can hold the reward only until she gets the returned payment. Her
// templates therefore leave out that payment, whereas those of other miners have it.
func newWorldWithRichMiner(t *testing.T) (w *world, carol chain.Address, payment *chain.Transaction) {
	const most = 1<<53 - 1
	w = newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		for a := range p.Allocations {
			p.Allocations[a] = most
		}
	})
	return w, addressOf(w.rules, "carol"), w.pay("alice", "carol", 0, most-10)
}

func TestExternalTemplateWithTransactionsDoesNotKeepTheOwnMinerAsleep(t *testing.T) {
	w, carol, payment := newWorldWithRichMiner(t)
	w.mustSubmit(payment)
	own, stale, err := w.ledger.Template(carol, "")
	if err != nil {
		t.Fatal(err)
	}
	if external := w.externalTemplate(); own.TxCount != 0 || external.TxCount != 1 {
		t.Fatalf("want the payment only in the external template, got %d and %d transactions", own.TxCount, external.TxCount)
	}
	w.mustSubmit(w.records("bob", 0, 1, 0)...)
	requireClosed(t, stale, "the own template is empty, and the pool has a new record")
}

func TestEmptyExternalTemplateDoesNotInterruptTheOwnMiner(t *testing.T) {
	w, carol, payment := newWorldWithRichMiner(t)
	w.mustSubmit(payment)
	own, stale, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil {
		t.Fatal(err)
	}
	external, err := wiring.Of(w.ledger).ExternalTemplate(carol, "")
	if err != nil || own.TxCount != 1 || external.TxCount != 0 {
		t.Fatalf("want the payment only in the own template, got %v and %v, %v", own, external, err)
	}
	w.mustSubmit(w.records("bob", 0, 1, 0)...)
	select {
	case <-stale:
		t.Error("a new record has made a template with transactions stale")
	default:
	}
}

func TestExternalTemplateForAFullAccountNamesNoFlagOfTheNode(t *testing.T) {
	w, carol, payment := newWorldWithRichMiner(t)
	w.extend(payment)
	_, err := wiring.Of(w.ledger).ExternalTemplate(carol, "")
	if !errors.Is(err, chain.ErrInvalidState) || strings.Contains(err.Error(), "--") {
		t.Errorf("want an invalid state without a flag, got %v", err)
	}
}

func TestExternalTemplateLeavesOutWhatAnOwnRuleRefuses(t *testing.T) {
	w := newWorldWithRule(t, func(tx chain.Transaction, height uint64) error {
		if height >= 2 && tx.Amount > 0 {
			return errors.New("payments have ended")
		}
		return nil
	})
	record := w.records("bob", 0, 1, 0)[0]
	w.mustSubmit(w.pay("alice", "bob", 0, 1), record)
	w.extend()
	if got := w.externalTemplate().Transactions; len(got) != 1 || got[0].ID() != record.ID() {
		t.Errorf("want the record alone, got %d transactions", len(got))
	}
}

// BenchmarkExternalTemplateOfAFullPool measures how long a template holds the ledger's lock, which is all but the whole
// call. The pool has its default size, and is full of small records, of which a block of 1 MiB takes the most.
func BenchmarkExternalTemplateOfAFullPool(b *testing.B) {
	w := newWorldOn(b, vfs.NewMem(), func(p *chain.Params) { p.MaxBlockBytes = 1 << 20 })
	for sender, isFull := 0, false; !isFull; sender++ {
		seed := key(fmt.Sprint("sender ", sender))
		txs := make([]*chain.Transaction, 16)
		for nonce := range txs {
			txs[nonce] = w.rules.Sign(chain.Transaction{Nonce: uint64(nonce), Data: "20.5 °C"}, seed)
		}
		before := w.ledger.Pool().Len()
		w.ledger.Transactions().AddTransactions(fromAPI, txs...)
		isFull = w.ledger.Pool().Len() < before+len(txs)
	}
	template := w.externalTemplate()
	for b.Loop() {
		w.externalTemplate()
	}
	b.ReportMetric(float64(w.ledger.Pool().Len()), "waiting")
	b.ReportMetric(float64(template.TxCount), "chosen")
}
