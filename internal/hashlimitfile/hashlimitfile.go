// Package hashlimitfile reads the limit of the hash rate that a miner has given itself, for the node and for the
// commands that name it.
package hashlimitfile

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	// Name is the file in a data directory that has the limit, in hashes per second.
	Name         = "max-hashrate.txt"
	maxFileBytes = 256
)

// Saved returns the limit that a node has kept in its data directory, or 0 if there is none that it would use.
func Saved(disk vfs.FS, dir string, params chain.Params) float64 {
	if dir == "" || params.RetargetWindow == 0 {
		return 0
	}
	limit, err := Read(disk, disk.PathJoin(dir, Name))
	if err != nil { // The start warns of a damaged file.
		return 0
	}
	return limit
}

// Read returns the limit in a file.
func Read(disk vfs.FS, path string) (float64, error) {
	f, err := datadir.OpenRegular(disk, path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxFileBytes)
	if err != nil {
		return 0, err
	}
	limit, err := input.Uint(strings.TrimSpace(string(text)), 0, canonical.MaxInteger)
	return float64(limit), err
}
