// Package devchain creates and recognizes the data directory of a development chain. Each such chain has new keys, and
// with them a genesis of its own, so that nothing signed in one test is valid in another.
package devchain

import (
	"bytes"
	"fmt"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// Coins is what each key has at the start.
const Coins = 1_000_000

// KeyNames are the names of the funded keys.
var KeyNames = []string{"alice", "bob", "carol"}

func newParams(allocations map[chain.Address]uint64, timestamp uint64) chain.Params {
	p := node.LANParams()
	p.ChainID = "development"
	p.InitialDifficulty, p.RetargetWindow = 1, 0
	p.Allocations, p.Timestamp = allocations, timestamp
	return p
}

// IsIn reports whether a data directory has a development chain.
func IsIn(dir string) bool {
	p, err := node.ReadGenesis(vfs.Default, dir)
	return err == nil && bytes.Equal(p.Canonical(), newParams(p.Allocations, p.Timestamp).Canonical())
}

// Prepare creates a development chain in a directory, unless that has one. It refuses one with other keys or another chain.
func Prepare(dir string) error {
	if IsIn(dir) {
		return nil
	}
	if userdir.IsUsed(dir) {
		return fmt.Errorf("%s has keys or a chain, but no development chain: choose a new directory", dir)
	}
	allocations := map[chain.Address]uint64{}
	store := keys.Open(filepath.Join(dir, "keys"))
	for _, name := range KeyNames {
		entry, err := store.Add(name, keys.Generate(), keys.Passphrase{})
		if err != nil {
			return err
		}
		allocations[entry.Address] = Coins
	}
	params := newParams(allocations, uint64(time.Now().UnixMilli()))
	return safefile.Write(filepath.Join(dir, node.GenesisFile), append(params.Canonical(), '\n'), 0o644)
}
