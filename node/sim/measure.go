package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Spread measures how blocks reached the nodes.
type Spread struct {
	Blocks, Nodes       int
	Bytes               int           // of the median block
	Unknown             float64       // share of the records that a node did not have
	P50, P90, P99, Last time.Duration // from the mining of a block until a node accepted it
	BySync, Missing     int           // blocks that a node got by sync, or not at all
	Forked              int           // blocks that are not on the best chain
	Duplicates          float64       // per block and node
	Sent                float64       // bytes per block and node, by all protocols
}

// Measure lets random nodes mine blocks and measures how they spread. Each node lacks this share
// of their records.
func (s *Sim) Measure(count, bytes int, interval time.Duration, unknown float64) Spread {
	s.t.Helper()
	before, sent := duplicates(s.Running()), sentBytes(s.Running())
	blocks := s.MineRandomly(count, bytes, interval, unknown)
	time.Sleep(interval)
	sp := Spread{
		Blocks: len(blocks), Nodes: len(s.Running()), Unknown: unknown,
		Duplicates: float64(duplicates(s.Running()) - before), Sent: float64(sentBytes(s.Running()) - sent),
	}
	sp.Duplicates /= float64(sp.Blocks * (sp.Nodes - 1))
	sp.Sent /= float64(sp.Blocks * sp.Nodes)
	if err := sp.read(s.Running(), blocks); err != nil {
		s.t.Fatal(err)
	}
	return sp
}

// duplicates returns how often nodes received a block that they already had.
func duplicates(nodes []*Node) (count uint64) {
	for _, n := range nodes {
		for _, m := range n.Network().MessageCounts() {
			if m.Topic == "blocks" && m.Outcome == "duplicate" {
				count += m.Count
			}
		}
	}
	return count
}

// sentBytes returns how many bytes nodes have sent.
func sentBytes(nodes []*Node) (bytes uint64) {
	for _, n := range nodes {
		bytes += n.Machine.Sent()
	}
	return bytes
}

// read reads from the nodes when each block arrived.
func (sp *Spread) read(nodes []*Node, blocks []*chain.Block) error {
	var delays []time.Duration
	var sizes []int
	for _, b := range blocks {
		some, err := sp.delays(nodes, b)
		if err != nil {
			return err
		}
		delays, sizes = append(delays, some...), append(sizes, len(b.Raw()))
		best, err := nodes[0].Ledger().Store().HashAt(b.Height)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("read height %d: %w", b.Height, err)
		}
		if best != b.Hash {
			sp.Forked++
		}
	}
	if len(delays) == 0 {
		return errors.New("no block arrived at any node")
	}
	slices.Sort(delays)
	slices.Sort(sizes)
	at := func(share float64) time.Duration { return delays[int(share*float64(len(delays)-1))] }
	sp.P50, sp.P90, sp.P99, sp.Last = at(.5), at(.9), at(.99), at(1)
	sp.Bytes = sizes[len(sizes)/2]
	return nil
}

// delays returns how long a block took to each node except its miner.
func (sp *Spread) delays(nodes []*Node, b *chain.Block) ([]time.Duration, error) {
	var mined time.Time
	var seen []time.Time
	for _, n := range nodes {
		info, err := n.Ledger().Store().BlockInfo(b.Hash)
		switch {
		case errors.Is(err, store.ErrNotFound):
			sp.Missing++
			continue
		case err != nil:
			return nil, fmt.Errorf("%s: %w", n, err)
		case info.Source.Origin == chain.FromMiner:
			mined = info.Seen
			continue
		case info.Source.Origin == chain.FromSync:
			sp.BySync++
		}
		seen = append(seen, info.Seen)
	}
	delays := make([]time.Duration, len(seen))
	for i, at := range seen {
		delays[i] = at.Sub(mined)
	}
	return delays, nil
}

// SpreadTable formats measurements as a Markdown table.
func SpreadTable(rows ...Spread) string {
	var b strings.Builder
	b.WriteString("| nodes | block | unknown | blocks | p50 | p90 | p99 | last | forked | by sync | duplicates | sent/block |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| %d | %.0f kB | %.0f %% | %d | %.2f s | %.2f s | %.2f s | %.2f s | %d | %d | %.1f | %.0f kB |\n",
			r.Nodes, float64(r.Bytes)/1000, 100*r.Unknown, r.Blocks, r.P50.Seconds(), r.P90.Seconds(), r.P99.Seconds(), r.Last.Seconds(),
			r.Forked, r.BySync+r.Missing, r.Duplicates, r.Sent/1000)
	}
	return b.String()
}
