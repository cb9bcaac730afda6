package ledger_test

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// TestOneAccountCannotFillTheSystemAccount sends many orders at once, so that the pool can check only
// the first. The same orders stay valid in a block of another producer.
func TestOneAccountCannotFillTheSystemAccount(t *testing.T) {
	ann := chain.AddressOf(ed25519.NewKeyFromSeed(key("ann")).Public().(ed25519.PublicKey))
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		p.Consensus, p.Validators, p.MaxDataBytes = "stake", chain.Validators{ann: 1_000_000}, 2048
		p.EpochBlocks, p.MinBond, p.UnbondingBlocks = 100, 100_000, 200
	})
	txs := []*chain.Transaction{w.rules.Sign(chain.Transaction{To: chain.SystemAddress, Amount: 100}, key("alice"))}
	for nonce := range uint64(30) {
		txs = append(txs, w.rules.Sign(chain.Transaction{To: chain.SystemAddress, Nonce: nonce + 1, Data: chain.UnbondOrder(1)}, key("alice")))
	}
	produce := func(wantEntries int, more ...*chain.Transaction) {
		t.Helper()
		b, _, err := w.ledger.Template(ann, "")
		if err != nil {
			t.Fatal(err)
		}
		h, all := b.Header, slices.Concat(b.Transactions, more)
		h.TxCount, h.TxRoot = chain.TxSummary(all)
		h.Sign(key("ann"))
		w.now = time.UnixMilli(int64(h.Timestamp))
		_, added := w.ledger.AddBlocks(fromSync, chain.NewBlock(h, all))
		system, err := chain.ReadSystemAccount(w.store.Account)
		if err := errors.Join(added, err); err != nil {
			t.Fatal(err)
		}
		if got := len(system.Unbonding); got != wantEntries {
			t.Fatalf("want %d unbonding amounts, got %d", wantEntries, got)
		}
	}
	w.mustSubmit(txs...)
	produce(16)
	w.requireState(ledger.TxExpired, txs[17])
	if err := w.submit(fromAPI, txs[17]); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("want ErrPolicy, got %v", err)
	}
	produce(30, txs[17:]...)
}
