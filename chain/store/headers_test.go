package store

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// countingEngine counts the seals that it verifies.
type countingEngine struct {
	chain.Engine
	seals int
}

func (e *countingEngine) VerifySeal(h *chain.Header) error {
	e.seals++
	return e.Engine.VerifySeal(h)
}

func TestHeaderIsVerifiedAgainOnlyIfItsRowChanges(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	blocks := c.chain(t, c.genesis, 1, 1)
	succeed(t, s.Commit(change(c.genesis, blocks[0], blocks...)))
	engine := &countingEngine{Engine: c.rules.Engine}
	c.rules.Engine = engine
	want := blocks[0].Header
	for range 3 {
		if got := must(s.BlockInfo(want.Hash)).Header; got != want || engine.seals > 0 {
			t.Fatalf("want %+v without a further verification, got %+v after %d", want, got, engine.seals)
		}
	}

	key := hashKey(headerRow, want.Hash)
	row := must(view{s.db, s.rules}.get(key))
	succeed(t, s.db.Set(key, bytes.Replace(row, []byte(`"height":1`), []byte(`"height":2`), 1), nil))
	if _, err := s.BlockInfo(want.Hash); !errors.Is(err, ErrWrongRow) {
		t.Errorf("want a changed header to be a wrong row, got %v", err)
	}
}
