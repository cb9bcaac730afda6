// Package reconcile balances the batches that an organisation has recorded in a period against those that
// an auditor holds. It is a pure function, and knows nothing of the other checks of a series.
//
// Every batch of the period is held, has expired, is shown to belong to another series, or is left over.
// Two rules keep a doubt from ending anywhere but among the leftovers:
//
//   - Any record joins two logs, whatever its date or standing. While the batches of a key are not
//     all listed, any two of its logs may be joined.
//   - Nothing that was recorded after a batch sets it apart, so the holder of a key cannot disown it later.
package reconcile

import (
	"maps"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

const never uint64 = math.MaxUint64

// Reconcile returns the balance of the books, and does not change them.
func Reconcile(b *Books) Balance {
	g := newGraph(b)
	apartFrom, latestName := g.separate()
	expired := g.expiredLogs()
	result := Balance{Recorded: b.held, Held: b.held, Others: map[Series]int{}}
	leftovers := map[int]*Leftover{} // by log
	for _, batch := range b.batches {
		if !batch.InPeriod {
			continue
		}
		result.Recorded++
		node := g.node(batch.Ref)
		log, series := g.logs.find(node), g.series.find(node)
		height, isApart := apartFrom[series]
		switch {
		case expired[log] && !g.forked[log]:
			result.Expired++
		case isApart && height <= batch.Height && !g.possible.same(node, g.ours):
			result.Others[Series{batch.Key, latestName[series]}]++
		default:
			if leftovers[log] == nil {
				leftovers[log] = &Leftover{
					Log: Ref{batch.Key, g.firsts[log].Hash}, IsForked: g.forked[log],
					IsLinked: g.checked[series], IsJoined: g.joined.same(node, g.ours),
				}
				result.Leftovers = append(result.Leftovers, leftovers[log])
			}
			leftovers[log].Batches = append(leftovers[log].Batches, batch)
		}
	}
	for _, name := range b.Names {
		if g.joined.same(g.node(name.Log), g.ours) {
			result.Names = append(result.Names, name)
		}
	}
	result.Wanted = g.wanted(result.Leftovers)
	return result
}

// graph has a node for each batch that the books mention, and joins the nodes in four ways. Each way
// includes those before it.
type graph struct {
	*Books
	nodes map[Ref]int
	ours  int // the node of the oldest checked log

	logs     sets // by the predecessor of each batch
	series   sets // and by the earliest start of each log, which is sent before its lines
	joined   sets // and by all other starts, by names, and by being checked
	possible sets // and by having the same key, unless that is complete

	starts  map[Ref]Start // the earliest of each log
	firsts  map[int]Ref   // by log, if its first batch is listed or held
	forked  map[int]bool  // by log
	checked map[int]bool  // by series
}

// node returns the node of a batch. The held batches of a log share one.
func (g *graph) node(batch Ref) int {
	if log, isHeld := g.logOf(batch); isHeld {
		batch.Hash = log.First
	}
	if _, ok := g.nodes[batch]; !ok {
		g.nodes[batch] = len(g.logs)
		g.logs = append(g.logs, len(g.logs))
	}
	return g.nodes[batch]
}

func newGraph(b *Books) *graph {
	g := &graph{Books: b, nodes: map[Ref]int{}, starts: map[Ref]Start{}, firsts: map[int]Ref{}, forked: map[int]bool{}, checked: map[int]bool{}}
	g.ours = g.node(Ref{b.Key, b.Logs[0].First})
	for _, start := range slices.Backward(b.Starts) {
		g.starts[start.Log] = start
		g.node(start.Log)
		g.node(Ref{start.Log.Key, start.Previous})
	}
	for _, name := range b.Names {
		g.node(name.Log)
	}
	g.joinLogs() // after this, there are no new nodes

	g.series = slices.Clone(g.logs)
	for _, first := range g.firsts {
		g.joinStart(g.series, g.starts[first])
	}

	g.joined = slices.Clone(g.series)
	for _, log := range b.Logs {
		node := g.node(Ref{b.Key, log.First})
		g.checked[g.series.find(node)] = true
		g.joined.join(node, g.ours)
	}
	for _, start := range b.Starts {
		g.joinStart(g.joined, start)
	}
	byName := map[string]int{b.Subject: g.ours}
	for _, name := range b.Names {
		joinBy(g.joined, byName, name.Name, g.node(name.Log))
	}

	g.possible = slices.Clone(g.joined)
	byKey := map[chain.Address]int{}
	for batch, node := range g.nodes {
		if !b.Complete[batch.Key] {
			joinBy(g.possible, byKey, batch.Key, node)
		}
	}
	return g
}

// joinLogs joins each batch to its predecessor, and then notes the first batches and the forks.
func (g *graph) joinLogs() {
	var firsts, forks []Ref
	next := map[Ref]chain.Hash{}
	for _, log := range g.Logs {
		firsts = append(firsts, Ref{g.Key, log.First})
		g.node(Ref{g.Key, log.First})
	}
	for _, batch := range g.batches {
		node := g.node(batch.Ref)
		if batch.Previous == (chain.Hash{}) {
			firsts = append(firsts, batch.Ref)
			continue
		}
		previous := Ref{batch.Key, batch.Previous}
		before := g.node(previous)
		g.logs.join(node, before)
		log, isHeld := g.logOf(previous)
		sibling, hasSibling := next[previous]
		if isHeld && previous.Hash != log.Last || hasSibling && sibling != batch.Hash {
			forks = append(forks, previous)
		}
		next[previous] = batch.Hash
	}
	for _, first := range firsts {
		g.firsts[g.logs.find(g.node(first))] = first
	}
	for _, fork := range forks {
		g.forked[g.logs.find(g.node(fork))] = true
	}
}

func (g *graph) joinStart(s sets, start Start) {
	if start.Previous != (chain.Hash{}) {
		s.join(g.node(start.Log), g.node(Ref{start.Log.Key, start.Previous}))
	}
}

// joinBy joins a node to the last one that had the same property.
func joinBy[T comparable](s sets, last map[T]int, property T, node int) {
	if other, ok := last[property]; ok {
		s.join(node, other)
	}
	last[property] = node
}

// separate returns the height from which a series that is not joined to ours counts as another one, and
// its latest name. A series that leads back to a beginning counts from 0. Any other may be ours after a
// loss, until it has a name while either ours has one too or a series with a beginning has the same.
func (g *graph) separate() (apartFrom map[int]uint64, latestName map[int]string) {
	apartFrom, latestName = map[int]uint64{}, map[int]string{}
	for log, first := range g.firsts {
		if start, ok := g.starts[first]; !ok || start.IsFirst {
			apartFrom[g.series.find(log)] = 0
		}
	}
	oursNamed, begunNamed := never, map[string]uint64{}
	for _, name := range slices.Backward(g.Names) { // so the earliest heights remain
		series := g.series.find(g.node(name.Log))
		if g.checked[series] {
			oursNamed = name.Height
		}
		if _, hasBeginning := apartFrom[series]; hasBeginning {
			begunNamed[name.Name] = name.Height
		}
	}
	for _, name := range g.Names {
		series := g.series.find(g.node(name.Log))
		latestName[series] = name.Name
		height := max(name.Height, min(oursNamed, heightOf(begunNamed, name.Name)))
		apartFrom[series] = min(height, heightOf(apartFrom, series))
	}
	return apartFrom, latestName
}

func heightOf[T comparable](heights map[T]uint64, key T) uint64 {
	if height, ok := heights[key]; ok {
		return height
	}
	return never
}

// expiredLogs returns the logs to which the starts lead back from the oldest checked one, if they are not demanded.
func (g *graph) expiredLogs() map[int]bool {
	expired := map[int]bool{}
	for log := g.logs.find(g.ours); g.Expires; {
		start := g.starts[g.firsts[log]]
		if start.Previous == (chain.Hash{}) {
			break
		}
		log = g.logs.find(g.node(Ref{g.Key, start.Previous}))
		if _, isChecked := g.logOf(g.firsts[log]); isChecked || expired[log] {
			break
		}
		expired[log] = true
	}
	return expired
}

// wanted returns the incomplete keys that bear on a leftover whose place is not known yet. It only
// saves the caller from listing more, because a leftover stays one until the books show otherwise.
func (g *graph) wanted(leftovers []*Leftover) []chain.Address {
	doubtful := map[int]bool{}
	for _, l := range leftovers {
		isPlaced := l.IsLinked || l.IsJoined && l.Log.Key != g.Key
		if !isPlaced || l.Log.Hash == (chain.Hash{}) {
			doubtful[g.possible.find(g.node(l.Batches[0].Ref))] = true
			doubtful[g.possible.find(g.ours)] = true
		}
	}
	keys := map[chain.Address]bool{}
	for batch, node := range g.nodes {
		if doubtful[g.possible.find(node)] && !g.Complete[batch.Key] {
			keys[batch.Key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
