// Package devchain creates and recognizes the data directory of a development chain. Each such chain has new keys, and
// with them a genesis of its own, so that nothing signed in one test is valid in another.
package devchain

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// Coins is the balance with which each funded key begins.
const Coins = 1_000_000

const (
	keysName = "keys"
	// stagedPrefix begins the name of a directory in which new keys wait for their genesis file.
	stagedPrefix = "development-keys.partial-"
)

var keyNames = []string{"alice", "bob", "carol"}

// ChainID is the name of every development chain.
const ChainID = "development"

func newParams(allocations map[chain.Address]uint64, timestamp uint64) chain.Params {
	p := node.LANParams()
	p.ChainID = ChainID
	p.InitialDifficulty = 1
	p.RetargetWindow = 0
	p.Allocations = allocations
	p.Timestamp = timestamp
	return p
}

// IsIn reports whether Prepare has created a development chain in a data directory. That is not so for the directory of
// a peer, which has the genesis file but none of the funded keys.
func IsIn(dir string) bool { return len(FundedKeys(dir)) > 0 || fundedStage(dir) != "" }

// TemporaryPrefix begins the name of a directory that is deleted when its node stops.
const TemporaryPrefix = "lp2pnode-dev-"

// IsTemporary reports whether a data directory is such a one.
func IsTemporary(dir string) bool {
	return strings.HasPrefix(filepath.Base(dir), TemporaryPrefix) && IsIn(dir)
}

// FundedKeys returns the names of the keys in a data directory that its development chain has funded.
func FundedKeys(dir string) []string { return fundedIn(dir, filepath.Join(dir, keysName)) }

func fundedIn(dir, keysDir string) (names []string) {
	p, err := node.ReadGenesis(vfs.Default, dir)
	if err != nil || !bytes.Equal(p.Canonical(), newParams(p.Allocations, p.Timestamp).Canonical()) {
		return nil
	}
	for _, name := range keyNames {
		entry, err := keys.Open(keysDir).Get(name)
		if err == nil && p.Allocations[entry.Address] == Coins {
			names = append(names, name)
		}
	}
	return names
}

// Prepare creates a development chain in a data directory, unless that has one. It refuses a directory with other keys or
// another chain, and changes nothing in it. If an earlier call was interrupted, Prepare completes or repeats its work.
func Prepare(dir string) error {
	if !userdir.IsUsed(dir) {
		if err := stage(dir); err != nil {
			return fmt.Errorf("cannot create a development chain in %s: %w", dir, err)
		}
	}
	if !IsIn(dir) {
		return fmt.Errorf("%s has another chain or other keys, so it cannot have a development chain: choose a new directory", dir)
	}
	if staged := fundedStage(dir); staged != "" {
		if err := os.Rename(staged, filepath.Join(dir, keysName)); err != nil {
			return fmt.Errorf("cannot complete the development chain in %s: %w (choose a new directory)", dir, err)
		}
	}
	for _, abandoned := range stages(dir) {
		_ = os.RemoveAll(abandoned) // No genesis file funds its keys, so it does no harm if it stays.
	}
	return nil
}

// stage writes new keys under a temporary name, and then the genesis file that funds them. A crash before that file exists
// leaves a directory that still counts as unused. After it, the next start finds the keys by their addresses.
func stage(dir string) error {
	if err := safefile.MakeDirs(dir, 0o700); err != nil {
		return err
	}
	staged, err := os.MkdirTemp(dir, stagedPrefix)
	if err != nil {
		return err
	}
	allocations := map[chain.Address]uint64{}
	for _, name := range keyNames {
		entry, err := keys.Open(staged).Add(name, keys.Generate(), keys.Passphrase{})
		if err != nil {
			return errors.Join(err, os.RemoveAll(staged))
		}
		allocations[entry.Address] = Coins
	}
	params := newParams(allocations, uint64(time.Now().UnixMilli()))
	return safefile.Write(filepath.Join(dir, node.GenesisFile), append(params.Canonical(), '\n'), 0o644)
}

// stages returns the directories that stage has left in a data directory.
func stages(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // The start of the node reports a directory that cannot be read.
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), stagedPrefix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths
}

// fundedStage returns the one of those directories whose keys the genesis file funds, or "".
func fundedStage(dir string) string {
	for _, staged := range stages(dir) {
		if len(fundedIn(dir, staged)) > 0 {
			return staged
		}
	}
	return ""
}
