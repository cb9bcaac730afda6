package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// certify returns the finality of an export in which the first validators make named blocks final one after the other,
// and claim that they stay the validators. A name that ends in "!" gets a certificate with wrong signatures.
func (w *world) certify(names ...string) string {
	w.t.Helper()
	text, _, _ := strings.Cut(w.export().finality, "\n")
	validators := w.rules.Params.Validators
	for i, name := range names {
		name, isForged := strings.CutSuffix(name, "!")
		c := w.certificate(uint64(i+1), name, validators, validators)
		if isForged {
			c.Round++
		}
		raw, err := canonical.Marshal(chain.Handover{Certificate: c})
		if err != nil {
			w.t.Fatal(err)
		}
		text += "\n" + string(raw)
	}
	return text
}

// Each block has a record and a certificate. In the middle are a handover, an order that keeps the validators, and a recovery.
func TestImportStoresManyDecisionsTogether(t *testing.T) {
	const blocks, handoverAt, orderAt, recoveryAt = 80, 20, 40, 60
	original := newValidated(t, vfs.NewMem())
	alice, carol := addressOf(original.rules, "alice"), addressOf(original.rules, "carol")
	now := original.rules.Params.Validators
	var txs []*chain.Transaction
	for height := uint64(1); height <= blocks; height++ {
		tx, next := original.pay("alice", "bob", height-1, 1), now
		switch height {
		case orderAt:
			tx = original.order("alice", height-1, chain.ProposeOrder(alice, 2))
		case handoverAt:
			tx = original.proposal("alice", height-1, "carol", 1)
			next = chain.Validators{alice: 1, carol: 1}
		case recoveryAt:
			next = chain.Validators{carol: 1}
		}
		original.extend(tx)
		tip := original.ledger.Tip().Tip
		var err error
		if height == recoveryAt {
			err = original.ledger.Finality().Recover(chain.Recovery{Block: tip.Hash, Height: height, Seq: height, Validators: next})
		} else {
			err = original.finalize(height, original.names[tip.Hash], now, next)
		}
		if err != nil {
			t.Fatal(err)
		}
		txs = append(txs, tx)
		now = next
	}

	w, commits := newValidated(t, vfs.NewMem()), 0
	w.stored = func() { commits++ }
	e := original.export()
	w.requireImport(e, original)
	if commits > 20 {
		t.Errorf("want a few commits for each change of the validators, got %d for %d decisions", commits, blocks)
	}
	if got := w.export(); got.blocks != e.blocks || got.finality != e.finality {
		t.Errorf("the copy exports other bytes: want the finality\n%s\ngot\n%s", e.finality, got.finality)
	}
	for i, tx := range txs[:blocks-1] {
		want, wantErr := original.ledger.Receipt(tx.ID())
		got, err := w.ledger.Receipt(tx.ID())
		if err := errors.Join(wantErr, err); err != nil || !bytes.Equal(got.Canonical(), want.Canonical()) {
			t.Fatalf("the receipt from block %d differs: %v", i+1, err)
		}
	}
}

func TestImportStopsAtAFaultInTheMiddleOfABatch(t *testing.T) {
	for _, row := range []struct {
		name                      string
		stored, blocks, decisions string
		wantErr, final, best      string
	}{
		{"a fork below a decision", "", "a b x c d", "a b c d", "line 3: block", "b", "g a b"},
		{"a fork above the decisions before it", "", "a b x c d", "a c d", "", "d", "g a b c d"},
		{"a longer fork that is stored", "a x y z", "b c", "a b c", "", "c", "g a b c"},
		{"a block that cannot be executed", "", "a b poor late", "a b poor late", "line 3: block", "b", "g a b"},
		{"a forged certificate", "", "a b c d", "a b c! d", "finality, line 4: rule signature", "b", "g a b"},
		{"a forged first certificate", "", "a b c d", "a! b c d", "finality, line 2: rule signature", "g", "g"},
		{"a certificate for a missing block", "", "a b c d", "a b y d", "", "b", "g a b c d"},
		{"a decision for an earlier block", "", "a b c d", "a b c a", "conflict", "c", "g a b c"},
		{"a decision for the same block", "", "a b c d", "a b b c", "conflict", "b", "g a b"},
		{"a decision for a stored fork", "a x y z", "b c", "a b z", "conflict", "b", "g a b"},
		{"orders whose change the certificates hide", "", "a b up down end", "a b up down end", "conflict", "b", "g a b up"},
	} {
		t.Run(row.name, func(t *testing.T) {
			w := newValidated(t, vfs.NewMem())
			w.draw("g─a─b─c─d\n  └─x─y─z", nil)
			w.draw("b─poor─late\n└─up─down─end", map[string][]*chain.Transaction{
				"poor": {w.pay("bob", "alice", 0, 1)},
				"up":   {w.proposal("alice", 0, "alice", 2)},
				"down": {w.proposal("alice", 1, "alice", 1)},
			})
			finality := w.certify(strings.Fields(row.decisions)...)
			if _, err := w.fetch(strings.Fields(row.stored)...); err != nil {
				t.Fatal(err)
			}
			_, err := w.importAll(export{blocks: w.lines(strings.Fields(row.blocks)...), finality: finality})
			if (err == nil) != (row.wantErr == "") || !strings.Contains(fmt.Sprint(err), row.wantErr) {
				t.Errorf("want the error %q, got %v", row.wantErr, err)
			}
			if got := w.ledger.Final().Height; got != w.blocks[row.final].Height {
				t.Errorf("want block %s final, got height %d", row.final, got)
			}
			w.requireBest(row.best)
		})
	}
}

func TestInterruptedImportKeepsTheCertificateOfEachFinalBlock(t *testing.T) {
	original := newValidated(t, vfs.NewMem())
	validators := original.rules.Params.Validators
	for height := uint64(1); height <= 5; height++ {
		original.extend(original.pay("alice", "bob", height-1, 1))
		if err := original.finalize(height, original.names[original.ledger.Tip().Tip.Hash], validators, validators); err != nil {
			t.Fatal(err)
		}
	}
	e := original.export()

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	w := newValidated(t, vfs.NewMem())
	w.stored = interrupt
	_, err := w.ledger.Import(ctx, strings.NewReader(e.blocks), ledger.ImportOptions{Finality: strings.NewReader(e.finality)})
	if ctx.Err() == nil || err != nil && !errors.Is(err, context.Canceled) {
		t.Fatalf("want an interrupted import, got %v", err)
	}
	if got := w.export().finality; got != e.finality {
		t.Errorf("want the finality\n%s\ngot\n%s", e.finality, got)
	}
}

func TestImportKeepsTheDecisionsBeforeAnUntrustedRecovery(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	w.draw("g─a─b─c─d", nil)
	recovery := chain.Recovery{Block: w.blocks["c"].Hash, Height: 3, Seq: 3, Validators: chain.Validators{addressOf(w.rules, "carol"): 1}}
	raw, err := canonical.Marshal(chain.Handover{Recovery: &recovery})
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.importAll(export{blocks: w.lines("a", "b", "c", "d"), finality: w.certify("a", "b") + "\n" + string(raw)})
	if got := w.ledger.Final().Height; !errors.Is(err, ledger.ErrUntrustedRecovery) || got != 2 {
		t.Errorf("want the recovery refused and block 2 final, got %v and %d", err, got)
	}
	w.requireBest("g a b c")
}

// The file has the certificates of the validators whom the recovery has replaced.
func TestImportKeepsTheDecisionsBeforeARecoveryThatItsFileLacks(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	w.draw("g─a─b─c─d─e", nil)
	e := export{blocks: w.lines("a", "b", "c", "d", "e"), finality: w.certify("a", "b", "c", "d", "e")}
	recovery := chain.Recovery{Block: w.blocks["c"].Hash, Height: 3, Seq: 3, Validators: chain.Validators{addressOf(w.rules, "carol"): 1}}
	if err := w.ledger.Finality().Recover(recovery); err != nil {
		t.Fatal(err)
	}
	_, err := w.importAll(e)
	if got := w.ledger.Final().Height; !errors.Is(err, ledger.ErrConflict) || got != 2 {
		t.Errorf("want a conflict and block 2 final, got %v and %d", err, got)
	}
	w.requireBest("g a b c")
}

// newStaked returns a chain with stake whose only validator is alice, and whose epochs have four blocks.
func newStaked(t *testing.T) *world {
	return newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		for alice := range p.Allocations {
			p.Validators = chain.Validators{alice: 1_000_000}
		}
		p.Consensus, p.MaxDataBytes = "stake", 2048
		p.EpochBlocks, p.MinBond, p.UnbondingBlocks = 4, 100_000, 200
	})
}

// produce lets alice add a signed block with a name.
func (w *world) produce(name string, txs ...*chain.Transaction) {
	w.t.Helper()
	template, _, err := w.ledger.Template(addressOf(w.rules, "alice"), "")
	if err != nil {
		w.t.Fatal(err)
	}
	h := template.Header
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Sign(key("alice"))
	w.now = time.UnixMilli(int64(h.Timestamp))
	w.blocks[name] = chain.NewBlock(h, txs)
	if _, err := w.fetch(name); err != nil {
		w.t.Fatal(err)
	}
}

// With stake, the validators change at the end of an epoch, in a block that needs no order.
func TestImportFindsTheElectionThatCertificatesHide(t *testing.T) {
	original, names := newStaked(t), strings.Fields("a b c d e f")
	original.produce("a", original.order("alice", 0, chain.UnbondOrder(1)))
	for _, name := range names[1:] {
		original.produce(name)
	}
	w := newStaked(t)
	w.now = original.now
	_, err := w.importAll(export{blocks: original.lines(names...), finality: original.certify(names...)})
	if got := w.ledger.Final().Height; !errors.Is(err, ledger.ErrConflict) || got != 3 {
		t.Errorf("want a conflict and block 3 final, got %v and %d", err, got)
	}
}

func TestImportNamesTheLineOfAForgedHeader(t *testing.T) {
	original := newStaked(t)
	for name := range strings.FieldsSeq("a b c d") {
		original.produce(name)
	}
	forged := original.blocks["c"].Header
	forged.Signature[3] ^= 1
	original.blocks["forged"] = chain.NewBlock(forged, nil)
	w := newStaked(t)
	w.now = original.now
	for _, row := range []struct {
		blocks       string
		added, known uint64
		wantErr      string
	}{
		{"a b forged d", 2, 0, "line 3: rule seal"},
		{"a b c d", 2, 2, "<nil>"},
		{"a b forged d", 0, 2, "line 3: rule seal"}, // A block with its hash is stored.
	} {
		added, known, err := w.importText(original.lines(strings.Fields(row.blocks)...))
		if added != row.added || known != row.known || !strings.HasPrefix(fmt.Sprint(err), row.wantErr) {
			t.Errorf("%s: want %d added, %d known and %q, got %d, %d and %v", row.blocks, row.added, row.known, row.wantErr, added, known, err)
		}
	}
}
