// Package defaults has the rules by which lp2pnode and package node choose settings that depend on
// the chain or on the machine.
package defaults

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/lp2pnode/lp2pnode/chain"
)

// MayRest reports whether a heartbeat can replace a chain's empty blocks. Other chains need them:
// with stake for a bond to count or to come back, and with work for the difficulty.
func MayRest(p chain.Params) bool { return p.Consensus == "authority" }

const (
	mib = 1 << 20
	// MinPeers is the lowest limit of connections: a node tries to have 32 peers.
	MinPeers = 48
)

// Share is one part in so many of the memory, within limits.
type Share struct{ Part, Min, Max uint64 }

// Of returns the share of so many bytes.
func (s Share) Of(memory uint64) uint64 { return min(max(memory/s.Part, s.Min), s.Max) }

// Profile sets how much memory a node uses.
type Profile struct {
	Name    string
	Meaning string
	Cache   Share // MiB
	Peers   Share // connections
	MaxHeap int64 // bytes
	Guests  int
}

// Laptop is the default profile.
var Laptop = Profile{"laptop", "a machine that does other work too", Share{128 * mib, 12, 64}, Share{16 * mib, 64, 128}, 144 * mib, 32}

// Profiles lists all profiles, the smallest first.
var Profiles = []Profile{
	{"pi", "a small board or container", Share{128 * mib, 12, 32}, Share{16 * mib, MinPeers, 64}, 144 * mib, 8},
	Laptop,
	{"server", "a machine for the node alone", Share{8 * mib, 64, 4096}, Share{16 * mib, 128, 1024}, math.MaxInt64, 32},
}

// FindProfile returns the profile of a name. With an error, it returns the smallest.
func FindProfile(name string) (Profile, error) {
	i := slices.IndexFunc(Profiles, func(p Profile) bool { return strings.EqualFold(p.Name, name) })
	if i < 0 {
		return Profiles[0], fmt.Errorf("want pi, laptop, server, got %.60q", name)
	}
	return Profiles[i], nil
}

// Heap returns the bytes above which garbage is collected more often. The other half of the memory
// is for the program, for the kernel's buffers, and for what the database allocates outside the
// heap in a build with cgo, which is 40 MiB while catching up. LimitHeap adds the cache in other builds.
func (p Profile) Heap(memory uint64) int64 { return int64(min(uint64(p.MaxHeap), memory/2)) }

// SyncAhead returns how many bytes of blocks a node fetches ahead. A byte of blocks takes up to
// three of heap until it is on disk, and the collector needs as much room again, or it never rests.
// Everything else takes about 40 MiB.
func (p Profile) SyncAhead(memory uint64) int {
	return int(min(max((p.Heap(memory)-40*mib)/6, 4*mib), 32*mib))
}

// PoolBytes returns how much memory the transactions of the mempool may take. Even the smallest
// mempool has room for the largest batch of the API.
func PoolBytes(memory uint64) uint64 { return Share{4, 32 * mib, 64 * mib}.Of(memory) }

// APISizes bounds what the clients of a node's API can make it keep in memory.
type APISizes struct {
	Bodies      int64 // bytes of large request bodies
	Work        int64 // bytes for decoding, for reading the store, and for responses
	Compressors int   // responses that are compressed at a time, with a megabyte each
	Connections int   // each of which may keep 100 KiB for its buffers and a small body
}

// APIMemory returns the sizes for a heap and for all of the memory. They are never below those for
// the 128 MiB that a node needs.
func APIMemory(heap int64, memory uint64) APISizes {
	heap = max(heap, 64*mib)
	memory = max(memory, 128*mib)
	return APISizes{Bodies: heap / 16 * 3, Work: heap / 2, Compressors: int(heap / (16 * mib)), Connections: int(memory / mib * 3)}
}

// Memory returns the bytes of memory that this process may use: those of the machine, or the limit
// of its cgroup.
var Memory = sync.OnceValue(func() uint64 {
	const unknown = 1 << 30
	machine, _ := memlimit.FromSystem()
	machine = cmp.Or(machine, unknown)
	limit, _ := memlimit.FromCgroup()
	return min(machine, cmp.Or(limit, machine))
})
