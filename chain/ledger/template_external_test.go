package ledger_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// externalTemplate returns the template of a miner outside the node.
func (w *world) externalTemplate() *chain.Block {
	w.t.Helper()
	b, err := w.ledger.ExternalTemplate(addressOf(w.rules, "pupil"), "")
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
	external, err := w.ledger.ExternalTemplate(carol, "")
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
	_, err := w.ledger.ExternalTemplate(carol, "")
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

func TestExternalTemplateIsNoDraftEvenIfItsTimestampIsAhead(t *testing.T) {
	w := newWorld(t)
	w.now = time.UnixMilli(startMS) // The next block has to be later than genesis.
	w.mustSubmit(w.records("bob", 0, 10, 0)...)
	if got := w.externalTemplate().TxCount; got != 10 {
		t.Errorf("want all 10 records, got %d", got)
	}
}

// BenchmarkExternalTemplateOfAFullPool measures how long a template holds the ledger's lock, which is nearly the whole
// call. The pool has its default size, and is full of small records. They pay a fee, because free ones get only a part of it.
func BenchmarkExternalTemplateOfAFullPool(b *testing.B) {
	const senders, recordsOfEach = 4000, 16
	w := newWorldOn(b, vfs.NewMem(), func(p *chain.Params) {
		p.MaxBlockBytes = 1 << 20
		for sender := range senders {
			public := ed25519.NewKeyFromSeed(key(fmt.Sprint(sender))).Public().(ed25519.PublicKey)
			p.Allocations[chain.AddressOf(public)] = recordsOfEach
		}
	})
	for sender := range senders {
		txs := make([]*chain.Transaction, recordsOfEach)
		for nonce := range txs {
			txs[nonce] = w.rules.Sign(chain.Transaction{Nonce: uint64(nonce), Fee: 1, Data: "20.5 °C"}, key(fmt.Sprint(sender)))
		}
		w.ledger.Transactions().AddTransactions(fromAPI, txs...) // The pool refuses the last ones.
	}
	if w.ledger.Pool().Len() == senders*recordsOfEach {
		b.Fatal("the pool is not full")
	}
	template := w.externalTemplate()
	for b.Loop() {
		w.externalTemplate()
	}
	b.ReportMetric(float64(w.ledger.Pool().Len()), "waiting")
	b.ReportMetric(float64(template.TxCount), "chosen")
}
