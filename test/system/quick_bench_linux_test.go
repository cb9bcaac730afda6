package system_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// BenchmarkQuick measures the released program with the four validators of the consortium's
// tutorial: how soon a receipt is final under rules 1, and what a validator costs under rules 2 while nobody records.
// With -benchtime 3x, each figure is the median of three runs.
func BenchmarkQuick(b *testing.B) {
	administrator := keys.Generate()
	n := startArchiveNetwork(b, program(b), 4, tutorialInterval, "--public", "--organisation", "north="+string(administrator.Address()))
	for _, p := range n.nodes {
		p.await("all peers", func() bool { return p.status().Peers == len(n.nodes)-1 })
	}
	sender := client.NewSender(n.nodes[0].API, administrator.Private(), client.SenderConfig{})
	rules, err := sender.Rules(b.Context())
	if err == nil {
		order := chain.AddWriterOrder(rules.SignWriterRequest("north", n.key.Private().Seed()))
		_, err = sender.Send(b.Context(), client.SendOptions{}, chain.Transaction{To: chain.SystemAddress, Data: order})
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Run("receipt", func(b *testing.B) {
		all := figures{}
		for b.Loop() {
			took := timeReceipts(b, n, 21)
			all.add("p50-s", took[len(took)/2].Seconds())
			all.add("most-s", took[len(took)-1].Seconds())
		}
		all.report(b)
	})
	adoptRules2(b, n.nodes)
	b.Run("idle", func(b *testing.B) {
		all := figures{}
		for b.Loop() {
			measureIdle(b, n, all)
		}
		all.report(b)
	})
}

// BenchmarkRecordCommand is BenchmarkQuick/receipt under rules 2, which a founded ledger has.
func BenchmarkRecordCommand(b *testing.B) {
	c := newConsortium(b, 0).underRules2()
	key, err := keys.Decode(hex.AppendEncode(nil, c.writers[0].private.Seed()), keys.Passphrase{})
	if err != nil {
		b.Fatal(err)
	}
	n := &archiveNetwork{t: b, nodes: c.start(b, "", "--reach=false").nodes, genesis: c.genesis, home: homeWith(b, key), key: key}
	all := figures{}
	for b.Loop() {
		all.add("p50-ms", median(timeReceipts(b, n, 21)))
	}
	all.report(b)
}

// timeReceipts records files, and returns how long each command took, ascending.
func timeReceipts(b *testing.B, n *archiveNetwork, count int) (took []time.Duration) {
	dir := b.TempDir()
	for i := range count {
		file := filepath.Join(dir, fmt.Sprint(i))
		if err := os.WriteFile(file, []byte(file), 0o600); err != nil {
			b.Fatal(err)
		}
		time.Sleep(rand.N(200 * time.Millisecond)) // users do not keep step with the slots
		took = append(took, measure(b, n.command("record", file, "--receipt", file+".json"), nil).took)
		n.expect(n.verify(file+".json", file), 0, "VALID: ")
	}
	slices.Sort(took)
	return took
}

// measureIdle measures the costliest validator. The run is shorter than the time between two
// heartbeats. So it counts each heartbeat of a day as much as a block of some records took on disk.
func measureIdle(b *testing.B, n *archiveNetwork, all figures) {
	const day, heartbeats, quiet = 24 * time.Hour, 288, 22 * time.Second
	first := n.nodes[0]
	size := func() float64 { return float64(usedBytes(b, filepath.Join(first.Dir, "chain"))) }
	empty, height := size(), first.status().Height
	timeReceipts(b, n, 5)
	perBlock := (size() - empty) / float64(first.status().Height-height)
	if perBlock <= 0 {
		b.Fatalf("want the store to grow with its blocks, got %.0f bytes for each", perBlock)
	}
	time.Sleep(time.Second) // the last votes arrive
	before, began, used := size(), time.Now(), make([]time.Duration, len(n.nodes))
	for i, p := range n.nodes {
		used[i] = processorTime(b, p)
	}
	time.Sleep(quiet)
	for i, p := range n.nodes {
		used[i] = processorTime(b, p) - used[i]
	}
	passed := time.Since(began).Seconds()
	all.add("cpu-%", 100*slices.Max(used).Seconds()/passed)
	all.add("block-B", perBlock)
	all.add("MB-per-day", (max(0, size()-before)*day.Seconds()/passed+heartbeats*perBlock)/1e6)
}

// usedBytes returns the size of a store's files without the zeros that it writes ahead of its log.
func usedBytes(b *testing.B, dir string) (size int) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		b.Fatal(err)
	}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			b.Fatal(err)
		}
		size += len(bytes.TrimRight(content, "\x00"))
	}
	return size
}
