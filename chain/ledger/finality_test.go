package ledger_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// newValidated returns a world in which alice is the only validator.
func newValidated(t *testing.T, disk vfs.FS) *world {
	t.Helper()
	return newWorldOn(t, disk, func(p *chain.Params) {
		for alice := range p.Allocations {
			p.Validators = chain.Validators{alice: 1}
		}
		p.MaxDataBytes = 2048
	})
}

// finalize gives the ledger the certificate of a decision, signed by alice and carol as far as
// they are among its validators.
func (w *world) finalize(seq uint64, name string, now, next chain.Validators) error {
	return w.ledger.Finality().Finalize(chain.Handover{Certificate: w.certificate(seq, name, now, next)})
}

func (w *world) certificate(seq uint64, name string, now, next chain.Validators) *chain.Certificate {
	b := w.blocks[name]
	c := &chain.Certificate{Block: b.Hash, Height: b.Height, Next: next.Hash(), Seq: seq, Signatures: map[chain.Address]chain.Signature{}}
	for _, name := range []string{"alice", "carol"} {
		vote := chain.NewVote(addressOf(w.rules, name), seq, 0, chain.Finalize, c.Candidate())
		if vote.Sign(w.rules.Genesis().Hash, now.Hash(), key(name)); now[vote.From] > 0 {
			c.Signatures[vote.From] = vote.Signature
		}
	}
	return c
}

// TestFinalBlocksStay makes a block of the lighter branch final.
func TestFinalBlocksStay(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	alone := w.rules.Params.Validators
	w.draw("g─a─b─c─d\n  └─x─y─z", nil)
	if err := w.gossip("a", "b", "c", "x"); err != nil && !errors.Is(err, chain.ErrPolicy) {
		t.Fatal(err)
	}
	w.requireBest("g a b c")
	if err := w.finalize(1, "x", alone, alone); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a x")
	if err := w.gossip("d"); err == nil {
		t.Error("want a block refused that does not stand on the final one")
	}
	w.requireBest("g a x")
	if err := w.gossip("y", "z"); err != nil {
		t.Fatal(err)
	}

	w.now = time.UnixMilli(startMS).Add(-3 * time.Hour) // all blocks are too far ahead of this clock
	if err := w.ledger.FutureBlocks().Revert(); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a x")
	if err := w.store.Rollback(context.Background(), 1, nil); err == nil {
		t.Error("want no rollback below the final block")
	}
	w.requireBest("g a x")
}

// TestDecisionsThatConflict gives the ledger certificates for two branches.
func TestDecisionsThatConflict(t *testing.T) {
	disk := vfs.NewCrashableMem()
	w := newValidated(t, disk)
	alone := w.rules.Params.Validators
	w.draw("g─a─b─c\n  └─x─y", nil)
	if err := w.gossip("a", "b", "c", "x", "y"); err != nil && !errors.Is(err, chain.ErrPolicy) {
		t.Fatal(err)
	}
	if err := w.finalize(1, "b", alone, alone); err != nil {
		t.Fatal(err)
	}
	y := w.blocks["y"]
	if err := w.ledger.Finality().Require(y.Cursor()); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("want no block required beside the final one, got %v", err)
	}
	w.requireBest("g a b c")
	c := chain.Candidate{Block: w.blocks["c"].Hash, Height: 4, Next: alone.Hash()}
	if ok, err := w.ledger.Finality().Executed(c); ok || err != nil {
		t.Errorf("want no vote for a block with a wrong height, got %t, %v", ok, err)
	}
	if err := w.finalize(2, "y", alone, alone); !errors.Is(err, ledger.ErrConflict) || !errors.Is(w.ledger.Finality().Conflict(), ledger.ErrConflict) {
		t.Errorf("want ErrConflict, got %v", err)
	}
	if err := w.finalize(2, "c", alone, alone); !errors.Is(err, ledger.ErrConflict) {
		t.Errorf("want nothing final after a conflict, got %v", err)
	}
	w.restart(disk.CrashClone(vfs.CrashCloneCfg{}))
	if !errors.Is(w.ledger.Finality().Conflict(), ledger.ErrConflict) {
		t.Errorf("want the conflict known after a restart, got %v", w.ledger.Finality().Conflict())
	}
	if final := w.ledger.Final(); w.names[final.Hash] != "b" {
		t.Errorf("want b as the last final block, got %s", w.names[final.Hash])
	}
	w.requireBest("g a b c")
}

// TestRecoveryReplacesTheValidators adopts a recovery at block c, also when the power fails
// between its steps.
func TestRecoveryReplacesTheValidators(t *testing.T) {
	for name, interrupted := range map[string]bool{"whole": false, "interrupted": true} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewCrashableMem()
			w := newValidated(t, disk)
			alone := w.rules.Params.Validators
			carol := chain.Validators{addressOf(w.rules, "carol"): 1}
			w.draw("g─a─b─c─d", nil)
			if err := w.gossip("a", "b", "c", "d"); err != nil {
				t.Fatal(err)
			}
			if err := w.finalize(1, "a", alone, alone); err != nil {
				t.Fatal(err)
			}
			c := w.blocks["c"]
			r := chain.Recovery{Block: c.Hash, Height: c.Height, Seq: 2, Validators: carol}
			if interrupted {
				if err := w.store.Finality().SaveRecovery(r); err != nil {
					t.Fatal(err)
				}
				disk = disk.CrashClone(vfs.CrashCloneCfg{})
				w.restart(disk)
			} else if err := w.ledger.Finality().Recover(r); err != nil {
				t.Fatal(err)
			}
			if final := w.ledger.Final(); w.names[final.Hash] != "c" || final.Seq != 2 || final.Validators.Hash() != carol.Hash() {
				t.Errorf("want c final by decision 2, and then carol, got %+v", final)
			}
			w.requireBest("g a b c d")
			if err := w.finalize(3, "d", carol, carol); err != nil {
				t.Fatal(err)
			}
			if err := w.ledger.Finality().Recover(chain.Recovery{Block: c.Hash, Height: c.Height, Seq: 2, Validators: alone}); !errors.Is(err, chain.ErrPolicy) {
				t.Errorf("want no recovery below a final block, got %v", err)
			}
			requireRestorable(t, w, disk)
		})
	}
}

// requireRestorable makes a backup, and restores it with rules that know only the genesis file.
func requireRestorable(t *testing.T, w *world, disk vfs.FS) {
	t.Helper()
	rules, err := chain.NewRules(w.rules.Params)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.store.Backup(t.Context(), "backup", nil); err != nil {
		t.Fatal(err)
	}
	lock, err := store.LockDir("restored", disk)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if tip, err := store.Restore(t.Context(), lock, "backup", rules, nil); err != nil || tip.Tip.Hash != w.ledger.Tip().Tip.Hash {
		t.Errorf("want a restored chain with the same tip, got %+v, %v", tip, err)
	}
}

// TestBlockIsAdoptedIfItsParentBecameFinalMeanwhile makes a decision between the relay of a block
// and its execution.
func TestBlockIsAdoptedIfItsParentBecameFinalMeanwhile(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	alone, src := w.rules.Params.Validators, chain.Source{Origin: chain.FromGossip}
	w.draw("g─a─b", nil)
	if err := errors.Join(w.gossip("a"), w.ledger.CheckBlock(src, w.blocks["b"]), w.finalize(1, "a", alone, alone)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.ledger.AddBlocks(src, w.blocks["b"]); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a b")
}
