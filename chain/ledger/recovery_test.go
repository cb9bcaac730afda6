package ledger_test

import (
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recoveryCost returns the allocations for adopting a recovery so many blocks below the tip.
func recoveryCost(t *testing.T, depth uint64) uint64 {
	w := newValidated(t, vfs.NewMem())
	state, alice := w.rules.GenesisState(), addressOf(w.rules, "alice")
	var blocks []*chain.Block
	for range depth {
		h := state.NextHeader(alice, "", state.Tip.Timestamp+w.rules.Params.BlockIntervalMS)
		h.TxCount, h.TxRoot = chain.TxSummary(nil)
		for h.Hash = h.ComputeHash(); w.rules.Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		state, blocks = state.Extend(&h), append(blocks, chain.NewBlock(h, nil))
		w.now = w.now.Add(w.rules.Params.BlockInterval())
	}
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := w.ledger.Finality().Recover(chain.Recovery{Block: blocks[0].Hash, Height: 1, Seq: 1, Validators: chain.Validators{alice: 2}})
	runtime.ReadMemStats(&after)
	if height := w.ledger.Tip().Tip.Height; err != nil || height != depth {
		t.Fatalf("want height %d after the recovery, got %d, %v", depth, height, err)
	}
	return after.Mallocs - before.Mallocs
}

func TestRecoveryTakesLinearWork(t *testing.T) {
	tier.Need(t, tier.Slow)
	if short, long := recoveryCost(t, 300), recoveryCost(t, 900); long > 4*short {
		t.Errorf("three times the blocks take %d allocations in place of %d", long, short)
	}
}
