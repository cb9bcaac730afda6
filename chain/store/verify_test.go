package store

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// forked makes a store of a chain with a side branch of three blocks, and
// returns the tip of each.
func forked(t *testing.T, c *toy) (s *Store, tip, side *block) {
	t.Helper()
	s = open(t, vfs.NewMem(), c.rules)
	main := c.chain(t, c.genesis, 9, 2)
	branch := c.chain(t, main[3], 3, 2)
	commit(t, s, change(c.genesis, main[8], append(main, branch...)...))
	return s, main[8], branch[2]
}

func rows(t *testing.T, s *Store) []row {
	t.Helper()
	var all []row
	for r, err := range (view{s.db, s.rules}).rows(nil, nil, false) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, row{bytes.Clone(r.key), bytes.Clone(r.value)})
	}
	return all
}

// damage replaces one row, requires that Verify fails, and restores the row.
func damage(t *testing.T, s *Store, what string, old, now *row) {
	t.Helper()
	replace := func(old, now *row) {
		t.Helper()
		if old != nil {
			if err := s.db.Delete(old.key, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
		if now != nil {
			if err := s.db.Set(now.key, now.value, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
	}
	replace(old, now)
	defer replace(now, old)
	if err := s.Verify(t.Context(), nil); !errors.Is(err, errDamaged) {
		t.Errorf("%s: got %v from Verify, want a damaged row", what, err)
	}
}

func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 1 << (at % 8)
	return b
}

func TestVerifyFindsDamageInAnyRow(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	s, _, _ := forked(t, c)
	all := rows(t, s)
	seen, keys := map[byte]bool{}, map[string]bool{}
	for _, r := range all {
		keys[string(r.key)] = true
	}
	for i, r := range all {
		if seen[r.key[0]] && i%step(t) != 0 {
			continue
		}
		seen[r.key[0]] = true
		damage(t, s, "loss of "+rowName(r.key), &r, nil)
		damage(t, s, "longer value of "+rowName(r.key), &r, &row{r.key, append(bytes.Clone(r.value), 0)})
		for range 3 {
			if len(r.value) > 0 {
				damage(t, s, "flip in the value of "+rowName(r.key), &r, &row{r.key, flipped(r.value, c.rng.IntN(len(r.value)))})
			}
		}
		if other := flipped(r.key, c.rng.IntN(len(r.key))); !keys[string(other)] {
			damage(t, s, "flip in the key of "+rowName(r.key), &r, &row{other, r.value})
		}
	}
	if len(seen) != 13 {
		t.Errorf("%d kinds of rows were damaged; want 13", len(seen))
	}
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

func TestVerifyFindsExtraRows(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, side := forked(t, c)
	key := accountKey(make([]byte, 32))
	undo, err := encodeDiff(publicKeys{}, side.diff)
	if err != nil {
		t.Fatal(err)
	}
	other := newToy(t, "other")
	stranger := other.on(t, other.genesis, 0)
	for what, r := range map[string]row{
		"a height above the tip":             {numberKey(heightRow, tip.Height+1), side.Hash[:]},
		"undo data of a side branch":         {hashKey(undoRow, side.Hash), undo},
		"an account that nobody paid":        {key, encodeAccount(nil, nil, chain.Account{Balance: 1})},
		"an account row of zero":             {key, encodeAccount(nil, nil, chain.Account{})},
		"a transaction of a side branch":     {hashKey(txRow, side.Transactions[0].ID()), appendTxPos(nil, TxPos{side.Height, 0})},
		"a transaction above the tip":        {hashKey(txRow, side.Transactions[0].ID()), appendTxPos(nil, TxPos{99, 0})},
		"a node beyond the size of the tree": {nodeKey(1, (tip.Height+1)/2), side.Hash[:]},
		"a leaf among the nodes":             {nodeKey(0, 0), tip.Hash[:]},
		"a node of an impossible level":      {nodeKey(64, 0), tip.Hash[:]},
		"a body without header":              {hashKey(bodyRow, stranger.Hash), []byte("[]")},
		"a sibling without header":           {siblingKey(1, stranger.Hash), nil},
		"a row of unknown kind":              {[]byte("zzz"), nil},
		"a meta row of unknown kind":         {[]byte("mz"), nil},
		"a header without its parent":        {hashKey(headerRow, stranger.Hash), headerValue{header: stranger.Canonical()}.encode(hashKey(headerRow, stranger.Hash))},
	} {
		t.Run(what, func(t *testing.T) { damage(t, s, what, nil, &r) })
	}
}

func TestVerifyStopsWithItsContextAndReportsProgress(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, _ := forked(t, c)
	ctx, cancel := context.WithCancel(t.Context())
	var parts []uint64
	err := s.Verify(ctx, func(done, _ uint64) {
		if parts = append(parts, done); done == 3 {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) || !slices.Equal(parts, []uint64{1, 2, 3}) {
		t.Errorf("got %v after parts %d, want context.Canceled after 3", err, parts)
	}
	parts = nil
	err = s.Verify(t.Context(), func(done, total uint64) {
		if parts = append(parts, done); done > total || total <= tip.Height+1 {
			t.Errorf("part %d of %d", done, total)
		}
	})
	if blocks := int(tip.Height + 1); err != nil || len(parts) <= blocks || !slices.IsSorted(parts) {
		t.Errorf("got %v after parts %d, want more parts than the %d blocks", err, parts, blocks)
	}
}

// TestVerifyNamesTheLowestWrongBlock checks the order of errors, since blocks are read ahead
// in parallel.
func TestVerifyNamesTheLowestWrongBlock(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, _ := forked(t, c)
	for _, b := range tip.path()[5:] {
		if err := s.db.Set(hashKey(bodyRow, b.Hash), []byte("[]"), pebble.Sync); err != nil {
			t.Fatal(err)
		}
	}
	want := "height 5: " + errDamaged.Error() + " " + rowName(hashKey(bodyRow, tip.path()[5].Hash))
	for range 20 {
		if err := s.Verify(t.Context(), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %s", err, want)
		}
	}
}

// TestDamagedRowIsNotAChainError checks that damage on this disk is not reported as an invalid
// block, which would blame a peer.
func TestDamagedRowIsNotAChainError(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, _ := forked(t, c)
	key := hashKey(headerRow, tip.Hash)
	value := headerValue{work: tip.state.Work, header: []byte(`{"tx_count":1}`)}.encode(key)
	if err := s.db.Set(key, value, pebble.Sync); err != nil {
		t.Fatal(err)
	}
	for name, ask := range map[string]func() error{
		"Tip":      func() error { _, err := s.Tip(); return err },
		"Block":    func() error { _, err := s.Block(tip.Hash); return err },
		"RawBlock": func() error { _, err := s.RawBlock(tip.Hash); return err },
		"Record":   func() error { _, err := s.BlockInfo(tip.Hash); return err },
		"Commit":   func() error { return s.Commit(change(tip, tip.parent)) },
	} {
		if err := ask(); !errors.Is(err, errDamaged) || errors.Is(err, chain.ErrInvalid) || errors.Is(err, ErrNotFound) {
			t.Errorf("%s: got %v, want a damaged row", name, err)
		}
	}
}

func TestVerifyReportsADamagedDecision(t *testing.T) {
	c, mem := newToy(t, "toy"), vfs.NewMem()
	prepare(t, mem, c, func(b *pebble.Batch) { _ = b.Set(decisionKey, []byte("{"), nil) })
	s, lock, err := openOn(mem, c.rules)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	defer s.Close()
	if err := s.Verify(t.Context(), nil); !errors.Is(err, errDamaged) {
		t.Errorf("got %v, want a damaged row", err)
	}
}

// A node names the recoveries that it has adopted, so a copy must not rest on an unsigned decision besides those.
func TestCopyWithAnUnsignedDecisionIsRefusedUnlessThatIsAnAdoptedRecovery(t *testing.T) {
	c := newToy(t, "toy")
	blocks := c.chain(t, c.genesis, 3, 0)
	recoveryAt := func(b *block) chain.Recovery {
		return chain.Recovery{Block: b.Hash, Height: b.Height, Seq: 1, Validators: chain.Validators{c.address(0): 1}}
	}
	recovery := recoveryAt(blocks[1])
	other := recovery
	other.Validators = chain.Validators{c.address(1): 1}
	decision := chain.Handover{Recovery: &recovery}
	for name, test := range map[string]struct {
		adopted []chain.Recovery
		last    chain.Handover
		want    error
	}{
		"adopted":                {[]chain.Recovery{recovery}, decision, nil},
		"not adopted":            {nil, decision, errDamaged},
		"another one is adopted": {[]chain.Recovery{other}, decision, errDamaged},
		"a second one":           {[]chain.Recovery{recovery}, chain.Handover{Recovery: new(recoveryAt(blocks[2]))}, errDamaged},
		"a second decision":      {[]chain.Recovery{recovery}, chain.Handover{Certificate: &chain.Certificate{Block: blocks[2].Hash, Height: 3, Seq: 1}}, errDamaged},
	} {
		s := open(t, vfs.NewMem(), c.rules)
		commit(t, s, change(c.genesis, blocks[2], blocks...))
		succeed(t, s.update(true, func(w *writer) error {
			return errors.Join(w.setJSON(handoverKey(1), decision), w.setJSON(decisionKey, test.last))
		}))
		for _, r := range test.adopted {
			succeed(t, s.Finality().SaveRecovery(r))
		}
		if _, err := s.QuickBackup(t.Context(), "backup", nil); !errors.Is(err, test.want) {
			t.Errorf("%s: want %v, got %v", name, test.want, err)
		}
	}
}
