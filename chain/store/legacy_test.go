package store

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// legacyDiff encodes an undo row as d2e1cd1 did.
func legacyDiff(d chain.Diff) (value []byte) {
	for _, c := range d {
		key, _ := c.Address.Key()
		value = encodeAccount(encodeAccount(append(value, key...), nil, c.Old), nil, c.New)
	}
	return value
}

func TestUndoRowsVerifyInAnyOrder(t *testing.T) {
	s, tip, _ := forked(t, newToy(t, "toy"))
	diff := slices.Clone(tip.diff)
	slices.Reverse(diff)
	reversed := row{hashKey(undoRow, tip.Hash), legacyDiff(diff)}
	if err := errors.Join(s.db.Set(reversed.key, reversed.value, pebble.Sync), s.Verify(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	diff[0] = diff[1]
	damage(t, s, "one change twice", &reversed, &row{reversed.key, legacyDiff(diff)})
}

func TestSystemAccountIsReadInBothLayouts(t *testing.T) {
	other := chain.AccountChange{Address: newToy(t, "toy").address(0), New: chain.Account{Balance: 7, Nonce: 1}}
	key := hashKey(undoRow, chain.Hash{})
	for amount := range uint64(200) {
		system := chain.AccountChange{Address: chain.SystemAddress, New: chain.Account{Balance: amount}}
		for _, want := range []chain.Diff{{other, system}, {system, other}, {system, other, other}} {
			current, _ := encodeDiff(publicKeys{}, want)
			for _, value := range [][]byte{current, legacyDiff(want)} {
				if got, err := decodeDiff(key, value); err != nil || !slices.Equal(got, want) {
					t.Fatalf("%x: got %v, %v, want %v", value, got, err, want)
				}
			}
		}
		if !sameMeaning(row{accountKey(systemKey), encodeAccount(nil, systemKey, system.New)}, encodeAccount(nil, nil, system.New)) {
			t.Fatalf("the account row with balance %d is not read", amount)
		}
	}
}

func TestDirectoryThatWasOnlyLockedGetsAChain(t *testing.T) {
	c, mem := newToy(t, "toy"), vfs.NewMem()
	if err := errors.Join(mem.MkdirAll(dataDir+"/chain", 0o700), datadir.Replace(mem, dataDir+"/chain/LOCK", nil)); err != nil {
		t.Fatal(err)
	}
	if IsForeign(dataDir, mem) || tipOf(t, open(t, mem, c.rules)) != c.genesis.Hash {
		t.Error("want a new chain")
	}
}
