package main_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// BenchmarkNetwork lets 64 clients submit transfers to four nodes as fast as the nodes take them.
// All four mine, a block a second. The run ends when each transfer is in a block that all nodes
// have. If LP2P_BENCH_BASE names another lp2pnode, such as an older one, it gets the same load in
// the same run, and so does the CometBFT that LP2P_BENCH_COMETBFT names.
func BenchmarkNetwork(b *testing.B) {
	ours, base := program(b), os.Getenv("LP2P_BENCH_BASE")
	for b.Loop() {
		r := measureNetwork(b, ours)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(r.taken, "taken-per-s")
		b.ReportMetric(r.included, "per-s")
		b.ReportMetric(r.cpu, "cpu-µs")
		b.ReportMetric(median(r.delays), "p50-ms")
		b.ReportMetric(r.delays[len(r.delays)*99/100].Seconds()*1000, "p99-ms")
		if comet := os.Getenv("LP2P_BENCH_COMETBFT"); comet != "" {
			other := measureCometBFT(b, comet)
			b.ReportMetric(other.included, "comet-per-s")
			b.ReportMetric(other.cpu, "comet-cpu-µs")
			b.ReportMetric(r.included/other.included, "of-comet")
		}
		if base == "" {
			continue
		}
		old := measureNetwork(b, base)
		b.ReportMetric(old.included, "base-per-s")
		b.ReportMetric(r.included/old.included, "of-base")
		b.ReportMetric(old.cpu, "base-cpu-µs")
		b.ReportMetric(r.cpu/old.cpu, "cpu-of-base")
		b.ReportMetric(median(old.delays), "base-p50-ms")
	}
}

// networkLoad has the measurements of one network.
type networkLoad struct {
	taken    float64         // transactions that the nodes took, a second
	included float64         // transactions a second until all nodes had all of them in blocks
	cpu      float64         // µs of a processor for each transaction and node
	delays   []time.Duration // from a transaction's acceptance until all nodes had its block, ascending
}

// The load of BenchmarkNetwork.
const (
	loadClients = 64
	loadSenders = 1024
	loadCount   = 36 * loadSenders // transactions
)

func measureNetwork(b *testing.B, program string) (r networkLoad) {
	b.Helper()
	const nodes, hashrate = 4, 20_000
	w := newWorkload(b, 0, loadSenders, func(p *chain.Params) {
		p.BlockIntervalMS, p.InitialDifficulty, p.RetargetWindow = 1000, nodes*hashrate, 0
		p.MaxBlockBytes, p.Timestamp = 8_000_000, uint64(time.Now().UnixMilli())
	})
	network := startNetwork(b, program, nodes, "--genesis", w.genesis, "--mine-alone", "--max-hashrate", fmt.Sprint(hashrate))
	var requests [loadClients][][]byte
	var ids [loadClients][]chain.Hash
	for range loadCount / loadSenders {
		for i, tx := range w.transactions(loadSenders) { // one client sends all transactions of a sender
			c := i % loadClients
			requests[c] = append(requests[c], request(network[c%nodes].host(), "POST", "/v1/transactions", tx.Raw()))
			ids[c] = append(ids[c], tx.ID())
		}
	}
	var before time.Duration
	for _, n := range network {
		before += processorTime(b, n)
	}
	watch := watchHeights(b, network)

	begin := time.Now()
	sent := make([][]time.Time, loadClients)
	var g errgroup.Group
	for c := range loadClients {
		g.Go(func() (err error) {
			sent[c], err = submitAll(network[c%nodes].host(), http.StatusAccepted, requests[c])
			return err
		})
	}
	if err := g.Wait(); err != nil {
		b.Fatal(err)
	}
	r.taken = loadCount / time.Since(begin).Seconds()
	for _, n := range network {
		n.await("an empty pool", func() bool {
			pool, err := n.API.Pool(b.Context(), 0, 1000)
			return err == nil && pool.Count == 0
		})
	}
	height := network[0].status().Height
	for _, n := range network {
		n.await("the last block", func() bool { return n.status().Height >= height })
	}
	seen := watch()
	var cpu time.Duration
	for _, n := range network {
		cpu += processorTime(b, n)
	}
	r.cpu = float64((cpu - before).Microseconds()) / (loadCount * nodes)

	blockOf := includedAt(b, w.rules, network[0], height)
	last := begin
	for c := range loadClients {
		for i, id := range ids[c] {
			at, included := blockOf[id]
			if !included {
				b.Fatalf("transaction %s is in no block", id)
			}
			everywhere := slices.MaxFunc(seen, func(x, y map[uint64]time.Time) int { return x[at].Compare(y[at]) })[at]
			r.delays = append(r.delays, everywhere.Sub(sent[c][i]))
			if everywhere.After(last) {
				last = everywhere
			}
		}
	}
	slices.Sort(r.delays)
	r.included = loadCount / last.Sub(begin).Seconds()
	for _, n := range network {
		n.Stop()
	}
	return r
}

// startNetwork starts nodes that are all connected with each other.
func startNetwork(b *testing.B, program string, count int, args ...string) []*process {
	b.Helper()
	var network []*process
	var addrs []string
	for i := range count {
		p := &process{&nodetest.Process{Program: []string{program}, Args: slices.Clone(args)}, b, fmt.Sprint("node ", i)}
		if i > 0 {
			p.Args = append(p.Args, "--bootstrap", strings.Join(addrs, ","))
		}
		p.run()
		network, addrs = append(network, p), append(addrs, p.Addr())
	}
	for _, n := range network {
		n.await("all peers", func() bool { return n.status().Peers == count-1 })
	}
	return network
}

// submitAll sends requests over one connection, and returns when each was accepted with a status.
func submitAll(host string, want int, requests [][]byte) (accepted []time.Time, err error) {
	conn, err := net.Dial("tcp", host)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	for _, raw := range requests {
		if _, err := conn.Write(raw); err != nil {
			return nil, err
		}
		if status, err := skipResponse(in); err != nil || status != want {
			return nil, fmt.Errorf("%s: status %d: %v", host, status, err)
		}
		accepted = append(accepted, time.Now())
	}
	return accepted, nil
}

// watchHeights asks each node for its height until stop is called, which returns when each node
// first had each height. Events would cost the nodes more than the load.
func watchHeights(b *testing.B, network []*process) (stop func() []map[uint64]time.Time) {
	done := make(chan struct{})
	seen := make([]map[uint64]time.Time, len(network))
	var g errgroup.Group
	for i, n := range network {
		seen[i] = map[uint64]time.Time{}
		g.Go(func() error {
			for next := uint64(1); ; {
				status, err := n.API.Status(b.Context())
				if err != nil {
					return err
				}
				for ; next <= status.Height; next++ {
					seen[i][next] = time.Now()
				}
				select {
				case <-done:
					return nil
				case <-time.After(10 * time.Millisecond):
				}
			}
		})
	}
	return func() []map[uint64]time.Time {
		close(done)
		if err := g.Wait(); err != nil {
			b.Fatal(err)
		}
		return seen
	}
}

// includedAt returns the heights of all transactions up to a height.
func includedAt(b *testing.B, rules *chain.Rules, n *process, height uint64) map[chain.Hash]uint64 {
	b.Helper()
	heights := map[chain.Hash]uint64{}
	for h := uint64(1); h <= height; h++ {
		var raw json.RawMessage
		if err := n.get(fmt.Sprint("/v1/blocks/", h), &raw); err != nil {
			b.Fatal(err)
		}
		block, err := rules.DecodeBlock(raw)
		if err != nil {
			b.Fatal(err)
		}
		for _, tx := range block.Transactions {
			heights[tx.ID()] = h
		}
	}
	return heights
}
