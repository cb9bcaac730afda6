package store

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Release d2e1cd1 wrote format 3 with two differences: its undo rows list the accounts in
// another order, and the system account is an account like any other, without the length of its data.

// sameMeaning reports whether got is another encoding of the value of a row.
func sameMeaning(want row, got []byte) bool {
	switch want.key[0] {
	case accountRow:
		a, errA := decodeAccount(want.key, want.value)
		b, errB := decodeAccount(want.key, got)
		return errA == nil && errB == nil && a == b
	case undoRow:
		a, errA := decodeDiff(want.key, want.value)
		b, errB := decodeDiff(want.key, got)
		byAddress := func(x, y chain.AccountChange) int { return cmp.Compare(x.Address, y.Address) }
		slices.SortFunc(a, byAddress)
		slices.SortFunc(b, byAddress)
		return errA == nil && errB == nil && slices.Equal(a, b)
	}
	return false
}

// decodeLegacyDiff decodes an undo row of d2e1cd1 in which the system account has received something.
func decodeLegacyDiff(key, value []byte) (chain.Diff, bool) {
	if !bytes.Contains(value, systemKey) {
		return nil, false
	}
	d, err := (&reader{rest: value, noData: true}).diff(key)
	return d, err == nil && !slices.ContainsFunc(d, isMisread)
}

// isMisread reports whether a change of the system account was decoded in the wrong layout. The
// system account never sends, and its data is a JSON object or empty.
func isMisread(c chain.AccountChange) bool {
	possible := func(a chain.Account) bool { return a.Nonce == 0 && (a.Data == "" || strings.HasPrefix(a.Data, "{")) }
	return c.Address == chain.SystemAddress && (!possible(c.Old) || !possible(c.New))
}

// isUnused reports whether the directory of a database has only what d2e1cd1 put there before
// it created the database.
func isUnused(files vfs.FS, path string) bool {
	names, err := files.List(path)
	return err == nil && len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return name != lockName && name != "CREATING" })
}
