// Package clockpath finds the slowest clock on the path to each validator (protocol §12.7). Every node holds back
// a block that is ahead of its clock, so a producer has to follow the clocks of the other validators, and of the
// nodes that relay its blocks to them.
//
// A node measures the clocks of its peers. For the validators that are not among them, it asks the peers that its
// operator has named, as in distance-vector routing.
package clockpath

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// MaxLag is how far a producer follows a slower clock. Its blocks have that much less time to reach the
	// validators (protocol §12.4, "Dates").
	MaxLag = 3 * time.Second
	// maxHops limits a path, and so ends the loops that form when a validator has gone.
	maxHops = 4
)

// path is the shortest known path from a node to a validator.
type path struct {
	Behind uint64 `json:"behind"` // how far its slowest clock is behind that of the node, in milliseconds
	Hops   uint64 `json:"hops"`
}

func (p path) lag() time.Duration { return time.Duration(p.Behind) * time.Millisecond }

// paths has the paths of a node by validator.
type paths map[chain.Address]path

// neighbour is a connected peer.
type neighbour struct {
	address   chain.Address
	ahead     time.Duration // its clock minus this node's
	roundTrip time.Duration // of that measurement
	paths     paths         // as it has reported them, or nil
}

// extend returns the path that leads through the neighbour and then along rest. It leaves out clocks that accept
// this node's blocks as they are, and clocks that are too wrong to follow.
func (n *neighbour) extend(rest path, maxAhead time.Duration) path {
	behind := rest.lag() - n.ahead
	if behind <= maxAhead+n.roundTrip/2 || behind > MaxLag {
		behind = 0
	}
	return path{Behind: uint64(behind.Milliseconds()), Hops: rest.Hops + 1}
}

// shortestPaths returns the paths to the other validators. Of equally short ones, it takes the one with the best
// clocks, because a block needs only one.
func shortestPaths(me chain.Address, neighbours []neighbour, validators chain.Validators, maxAhead time.Duration) paths {
	best := paths{}
	offer := func(to chain.Address, p path) {
		if to == me || validators[to] == 0 || p.Hops > maxHops {
			return
		}
		old, known := best[to]
		better := p.Hops < old.Hops || p.Hops == old.Hops && p.Behind < old.Behind
		if !known || better {
			best[to] = p
		}
	}
	for _, n := range neighbours {
		offer(n.address, n.extend(path{}, maxAhead))
		for to, rest := range n.paths {
			offer(to, n.extend(rest, maxAhead))
		}
	}
	return best
}

// lag returns how far the slowest clock on all paths is behind, or 0.
func (all paths) lag() (lag time.Duration) {
	for _, p := range all {
		lag = max(lag, p.lag())
	}
	return lag
}

// lags also returns the least lag at which the validators that accept a block at once are a quorum.
func (all paths) lags(me chain.Address, validators chain.Validators) Lags {
	lags, power := Lags{Slowest: all.lag()}, validators[me]
	byClock := func(a, b chain.Address) int { return cmp.Compare(all[a].Behind, all[b].Behind) }
	for _, to := range slices.SortedFunc(maps.Keys(all), byClock) {
		if validators.HasQuorum(power) {
			break
		}
		power += validators[to]
		lags.Quorum = all[to].lag()
	}
	return lags
}
