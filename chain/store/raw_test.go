package store

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

func hashesOf(blocks []*block) (hashes []chain.Hash) {
	for _, b := range blocks {
		hashes = append(hashes, b.Hash)
	}
	return hashes
}

func TestRawReadersAgreeWithTheBlocksAndVerifyNoSeal(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, side := forked(t, c)
	succeed(t, s.db.Flush()) // The rows are then in a table and in memory.
	empty := c.on(t, tip, 0)
	commit(t, s, change(tip, empty, empty))
	engine := &countingEngine{Engine: c.rules.Engine}
	c.rules.Engine = engine
	blocks := append(empty.path(), side, tip) // One of them occurs twice.
	headers := must(s.RawHeaders(hashesOf(blocks)))
	for i, b := range blocks {
		if !bytes.Equal(headers[i], b.Canonical()) || !bytes.Equal(must(s.RawBlock(b.Hash)), b.Raw()) {
			t.Errorf("block %d has other bytes, with the header %s", b.Height, headers[i])
		}
		want := chain.BlockSummary{Header: b.Header, Size: len(b.Raw())}
		for _, tx := range b.Transactions {
			want.Fees += tx.Fee
		}
		if got := must(s.BlockSummary(b.Hash)); got != want {
			t.Errorf("want %+v, got %+v", want, got)
		}
	}
	if engine.seals > 0 {
		t.Errorf("%d seals were verified", engine.seals)
	}
}

func TestRawReadersRefuseWrongRows(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, _ := forked(t, c)
	header, body := hashKey(headerRow, tip.Hash), hashKey(bodyRow, tip.Hash)
	rowOf := func(key []byte) []byte { return must(view{s.db, s.rules}.get(key)) }
	replaced := func(old, now string) []byte { return bytes.Replace(rowOf(header), []byte(old), []byte(now), 1) }
	for name, row := range map[string]struct {
		key, value          []byte // A nil value deletes the row.
		ofHeaders, ofBlocks error
	}{
		"the row of another block":    {header, rowOf(hashKey(headerRow, tip.PrevHash)), ErrWrongRow, ErrWrongRow},
		"the header of another block": {header, headerValue{header: tip.parent.Canonical()}.encode(header), ErrWrongRow, ErrWrongRow},
		"a changed height":            {header, replaced(`"height":9`, `"height":8`), ErrWrongRow, ErrWrongRow},
		"a count of 0":                {header, replaced(`"tx_count":2`, `"tx_count":0`), ErrWrongRow, ErrWrongRow},
		"a header that is cut":        {header, replaced(`"version":1}`, ``), ErrWrongRow, ErrWrongRow},
		"a wrong checksum":            {header, flipped(rowOf(header), 0), ErrWrongRow, ErrWrongRow},
		"no header":                   {header, nil, ErrNotFound, ErrNotFound},
		"no body":                     {body, nil, nil, ErrWrongRow},
	} {
		right := rowOf(row.key)
		if row.value == nil {
			succeed(t, s.db.Delete(row.key, nil))
		} else {
			succeed(t, s.db.Set(row.key, row.value, nil))
		}
		check := func(reader string, want, got error) {
			if !errors.Is(got, want) {
				t.Errorf("%s: want %v from %s, got %v", name, want, reader, got)
			}
		}
		_, err := s.RawHeader(tip.Hash)
		check("RawHeader", row.ofHeaders, err)
		_, err = s.RawHeaders(hashesOf(tip.path()))
		check("RawHeaders", row.ofHeaders, err)
		_, err = s.RawBlock(tip.Hash)
		check("RawBlock", row.ofBlocks, err)
		_, err = s.BlockSummary(tip.Hash)
		check("BlockSummary", row.ofBlocks, err)
		succeed(t, s.db.Set(row.key, right, nil))
	}
	succeed(t, s.db.Set(body, []byte("[]"), nil))
	if _, err := s.BlockSummary(tip.Hash); !errors.Is(err, ErrWrongRow) {
		t.Errorf("a body without the transactions: got %v", err)
	}
}

// The node starts its repair as soon as Damage returns an error.
func TestRawHeadersReportADamagedTable(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	mem, table, tip := stored(t, c)
	hashes := hashesOf(tip.path())
	noticed := false
	for at := sizeOf(t, mem, table) - 1; at > 0 && !noticed; at -= 4000 { // until it is among the headers
		files := killed(mem)
		flip(t, files, table, at)
		s, lock, err := openOn(files, c.rules)
		if errors.Is(err, ErrDamaged) {
			continue
		}
		succeed(t, err)
		wasWhole := s.Damage() == nil
		headers, err := s.RawHeaders(hashes)
		isRight := slices.EqualFunc(headers, tip.path(), func(raw []byte, b *block) bool { return bytes.Equal(raw, b.Canonical()) })
		isReported := errors.Is(err, ErrDamaged) && s.Damage() != nil
		if !isRight && !isReported {
			t.Errorf("byte %d: got %d headers, the error %v and the damage %v", at, len(headers), err, s.Damage())
		}
		noticed = wasWhole && isReported
		succeed(t, s.Close(), lock.Close())
	}
	if !noticed {
		t.Error("RawHeaders has never been the first to find the damage")
	}
}

func TestAccountChangeAgreesWithTheUndoDataInBothLayouts(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	payer := chain.AccountChange{Address: c.address(0), Old: chain.Account{Balance: 900}, New: chain.Account{Balance: 7, Nonce: 1}}
	payee := chain.AccountChange{Address: c.address(1), New: chain.Account{Balance: 300}}
	writer := chain.AccountChange{Address: c.address(2), New: chain.Account{Nonce: 3, Data: "north"}}
	register := chain.AccountChange{Address: chain.SystemAddress, Old: chain.Account{Data: "{}"}, New: chain.Account{Data: `{"a":1}`}}
	block := chain.Hash{1}
	check := func(diff chain.Diff, value []byte) {
		t.Helper()
		succeed(t, s.db.Set(hashKey(undoRow, block), value, nil))
		for _, want := range diff {
			if got, err := s.AccountChange(block, want.Address); err != nil || got != want {
				t.Fatalf("%x: want %+v, got %+v, %v", value, want, got, err)
			}
		}
		if got, err := s.AccountChange(block, c.address(3)); !errors.Is(err, ErrNotFound) {
			t.Fatalf("%x: an unchanged account has %+v, %v", value, got, err)
		}
	}
	for amount := range uint64(200) {
		system := chain.AccountChange{Address: chain.SystemAddress, New: chain.Account{Balance: amount}}
		for _, diff := range []chain.Diff{{payer, payee}, {system, payer, payee}, {payer, system, payee}, {payer, payee, system}} {
			check(diff, must(encodeDiff(publicKeys{}, diff)))
			check(diff, legacyDiff(diff))
		}
	}
	diff := chain.Diff{payer, register, writer}
	value := must(encodeDiff(publicKeys{}, diff))
	check(diff, value)
	succeed(t, s.db.Set(hashKey(undoRow, block), value[:len(value)-1], nil))
	if _, err := s.AccountChange(block, payer.Address); !errors.Is(err, ErrWrongRow) {
		t.Errorf("a row that ends within the change of another account: got %v", err)
	}
	if _, err := s.AccountChange(chain.Hash{2}, payer.Address); !errors.Is(err, ErrNotFound) {
		t.Errorf("an unknown block: got %v", err)
	}
}
