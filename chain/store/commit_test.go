package store

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestRollbackToEveryHeightRemovesTheBlocksAbove(t *testing.T) {
	c := newToy(t, "toy")
	for height := range uint64(10) {
		s, tip, side := forked(t, c)
		var done, total uint64
		if err := s.Rollback(t.Context(), height, func(d, n uint64) { done, total = d, n }); err != nil {
			t.Fatal(err)
		}
		if want := tip.Height - height; done != want || total != want {
			t.Errorf("height %d: reported %d of %d", height, done, total)
		}
		if err := s.Verify(t.Context(), nil); err != nil {
			t.Fatalf("height %d: %v", height, err)
		}
		path := tip.path()
		if got := tipOf(t, s); got != path[height].Hash {
			t.Fatalf("height %d: tip %s, want %s", height, got, path[height].Hash)
		}
		for _, b := range append(path, side.path()...) {
			if has, err := s.Has(b.Hash); err != nil || has != (b.Height <= height) {
				t.Errorf("height %d: block of height %d is there: %t, %v", height, b.Height, has, err)
			}
		}
		waiting, err := s.Pending()
		want := 0
		for _, b := range path[height+1:] {
			want += len(b.Transactions)
		}
		if err != nil || len(waiting) != want {
			t.Errorf("height %d: %d transactions wait, want %d: %v", height, len(waiting), want, err)
		}
		commit(t, s, change(path[height], tip, path[height+1:]...))
		if err := s.Verify(t.Context(), nil); err != nil || tipOf(t, s) != tip.Hash {
			t.Fatalf("height %d: applied again: %v", height, err)
		}
	}
}

func TestRollbackGoesInWholeSteps(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	grow(t, s, c, 1200)
	ctx, cancel := context.WithCancel(t.Context())
	steps := 0
	err := s.Rollback(ctx, 10, func(uint64, uint64) {
		steps++
		cancel()
	})
	if state, tipErr := s.Tip(); !errors.Is(err, context.Canceled) || steps != 1 || tipErr != nil || state.Tip.Height <= 10 || state.Tip.Height > 1000 {
		t.Errorf("got %v after %d steps at height %d, want context.Canceled after one step", err, steps, state.Tip.Height)
	}
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Rollback(t.Context(), 10, nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Rollback(t.Context(), 11, nil); err == nil {
		t.Error("rolled back upwards")
	}
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

func TestRollbackRemovesReorgsOfRemovedBlocks(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	low := c.chain(t, c.genesis, 1, 0)
	high := c.chain(t, c.genesis, 8, 0)
	fork := c.chain(t, high[5], 4, 0)
	commit(t, s, change(c.genesis, low[0], low...))
	commit(t, s, change(low[0], high[1], high[:2]...)) // at heights 1 and 2
	commit(t, s, change(high[1], high[7], high[2:]...))
	commit(t, s, change(high[7], fork[3], fork...)) // at heights 8 and 10
	if err := s.Rollback(t.Context(), 5, nil); err != nil {
		t.Fatal(err)
	}
	if list, err := s.Reorgs(nil, 10); err != nil || len(list) != 1 || list[0].New.Height != 2 {
		t.Errorf("got %+v, %v", list, err)
	}
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

func TestReadersSeeOnlyWholeBatches(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	blocks := c.chain(t, c.genesis, 40, 1)
	fork := c.chain(t, blocks[35], 2, 1)
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				state, err := s.Tip()
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := s.StateAt(state.Tip.Hash); err != nil {
					t.Error(err)
					return
				}
				if _, ok := s.Metrics(); !ok {
					t.Error("want metrics, got none")
					return
				}
			}
		})
	}
	tip := c.genesis
	for i, b := range blocks {
		commit(t, s, change(tip, b, b))
		if tip = b; i%10 == 0 {
			if err := s.Verify(t.Context(), nil); err != nil {
				t.Error(err)
			}
		}
	}
	commit(t, s, change(tip, fork[1], fork...))
	close(done)
	readers.Wait()
}

// TestCommitRefusesBatchesThatDoNotFit also checks that a refused batch changes nothing.
func TestCommitRefusesBatchesThatDoNotFit(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	blocks := c.chain(t, c.genesis, 4, 1)
	commit(t, s, change(c.genesis, blocks[1], blocks[:2]...))
	for name, bad := range map[string]Batch{
		"apply above a gap":       {Put: []NewBlock{blocks[3].entry()}, Apply: []ConnectedBlock{blocks[3].applied()}},
		"apply below the tip":     {Apply: []ConnectedBlock{blocks[1].applied()}},
		"apply a missing block":   {Apply: []ConnectedBlock{blocks[2].applied()}},
		"apply without its nodes": {Put: []NewBlock{blocks[2].entry()}, Apply: []ConnectedBlock{{Block: blocks[2].Block}}},
		"revert below the tip":    {Revert: []DisconnectedBlock{{Block: blocks[0].Block}}},
		"revert genesis":          {Revert: []DisconnectedBlock{{Block: blocks[1].Block}, {Block: blocks[0].Block}, {Block: c.genesis.Block}}},
	} {
		if err := s.Commit(bad); err == nil || errors.Is(err, ErrFailed) {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
	same(t, s, blocks[1], blocks[1].path())
	if _, err := s.BlockInfo(blocks[3].Hash); !errors.Is(err, ErrNotFound) {
		t.Errorf("got %v, want ErrNotFound", err)
	}
}

func TestRowsOfAReorgOfEmptyBlocksFitTheirEstimate(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	old, side := c.chain(t, c.genesis, 300, 0), c.chain(t, c.genesis, 300, 0)
	commit(t, s, change(c.genesis, old[299], slices.Concat(old, side)...))
	reorg := change(old[299], side[299])
	w := newWriter(view{s.db, s.rules}, s.db.newBatch(0))
	succeed(t, w.change(&reorg))
	if got, estimate := w.batch.Len(), reorg.size(); got > estimate || got < estimate*3/4 {
		t.Errorf("the rows take %d bytes, and the estimate is %d", got, estimate)
	}
}

func TestOnlyAStoredBlockCanBeApplied(t *testing.T) {
	c := newToy(t, "toy")
	next := c.on(t, c.genesis, 0)
	header, height := hashKey(headerRow, next.Hash), siblingKey(next.Height, next.Hash)
	for name, row := range map[string]struct {
		missing [][]byte
		want    error
	}{
		"a stored block":                {nil, nil},
		"without the row of its height": {[][]byte{height}, nil},
		"an unknown block":              {[][]byte{height, header}, ErrNotFound},
	} {
		s := open(t, vfs.NewMem(), c.rules)
		commit(t, s, change(c.genesis, c.genesis, next))
		for _, key := range row.missing {
			succeed(t, s.db.Delete(key, nil))
		}
		if err := s.Commit(change(c.genesis, next)); !errors.Is(err, row.want) {
			t.Errorf("%s: want %v, got %v", name, row.want, err)
		}
	}
}
