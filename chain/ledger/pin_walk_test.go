package ledger

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// sideBranch has a block at each height above fork, whose hash is that height. It counts the headers that are read.
type sideBranch struct {
	fork  uint64
	reads int
}

func hashOfHeight(height uint64) chain.Hash { return chain.Hash{byte(height >> 8), byte(height)} }

func (b *sideBranch) BlockInfo(hash chain.Hash) (store.BlockInfo, error) {
	b.reads++
	height := uint64(hash[0])<<8 | uint64(hash[1])
	return store.BlockInfo{Header: chain.Header{Height: height, Hash: hash, PrevHash: hashOfHeight(height - 1)}}, nil
}

func (b *sideBranch) OnBestChain(c chain.Cursor) (bool, error) { return c.Height <= b.fork, nil }

func reachedPin(height uint64) *pin {
	p := &pin{hash: chain.Hash{31: 1}, descends: newCache[chain.Hash, bool](keptDescents)}
	p.reached.Store(&chain.Cursor{Height: height, Hash: p.hash})
	return p
}

func TestLongSideBranchIsWalkedOnlyOnce(t *testing.T) {
	for fork, want := range map[uint64]bool{5: false, 20: true} {
		p := reachedPin(10)
		for _, step := range []struct {
			tip      uint64
			maxReads int
		}{{50_000, 50_000}, {50_000, 0}, {50_001, 1}, {49_999, descentStride}, {777, descentStride}} {
			branch := &sideBranch{fork: fork}
			got, err := p.isAncestorOf(hashOfHeight(step.tip), branch)
			if got != want || err != nil || branch.reads > step.maxReads {
				t.Errorf("fork %d, block %d: want %t after at most %d reads, got %t after %d, %v", fork, step.tip, want, step.maxReads, got, branch.reads, err)
			}
		}
	}
}

func TestStagedBranchNeedsNoWalk(t *testing.T) {
	for _, isStored := range []bool{false, true} { // A block that was stored before has not been checked against the pin.
		p := reachedPin(10)
		tip := hashOfHeight(1000)
		p.noteStaged([]stagedBlock{{Block: &chain.Block{Hash: tip}, stored: isStored}})
		branch := &sideBranch{fork: 20}
		if _, err := p.isAncestorOf(tip, branch); err != nil || (branch.reads > 0) != isStored {
			t.Errorf("stored before: %t; got %d reads, %v", isStored, branch.reads, err)
		}
	}
}
