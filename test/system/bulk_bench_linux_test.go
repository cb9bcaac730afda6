package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// BenchmarkBulk compares the processor time of commands that handle many blocks or records with that of a new node which
// joins a ledger of four validators, 8,000 blocks and 20,000 records. One command imports that ledger. The other writes
// 500 receipts, from its small blocks and from blocks of 2,000 records, and its time includes that of its node.
func BenchmarkBulk(b *testing.B) {
	const pairs, receipts = 4000, 500
	serve := func(c *consortium, load pastLoad) *process {
		history := c.withHistory(b, b.TempDir(), load)
		p := newProcess(b, "source", c.dataDir(b, history, c.writers[0]), "--genesis", c.genesis, "--mine=false")
		p.run()
		return p
	}
	c := newConsortium(b, 0)
	source := serve(c, pastLoad{pairs: pairs, records: 5, every: time.Second})
	full := serve(consortiumOf(b, c.program, 0), pastLoad{pairs: 3, records: 2000, every: time.Second})
	run := func(args ...string) time.Duration {
		return measure(b, exec.CommandContext(b.Context(), c.program, args...), nil).processor
	}
	file := filepath.Join(b.TempDir(), "chain.jsonl")
	run("chain", "export", file, "--data-dir", source.Dir, "--api", source.API.URL())

	join := func() time.Duration {
		fresh := newProcess(b, "fresh", b.TempDir(), joinFlags(c, source)...)
		fresh.run()
		defer fresh.Stop()
		fresh.await("all certificates", func() bool { return fresh.hasDecision(pairs - 1) })
		return processorTime(b, fresh)
	}
	writeReceipts := func(node *process) time.Duration {
		dir, before := b.TempDir(), processorTime(b, node)
		command := run("records", "--receipts", dir, "--limit", fmt.Sprint(receipts), "--data-dir", node.Dir, "--api", node.API.URL())
		if files, err := os.ReadDir(dir); len(files) != receipts {
			b.Fatalf("want %d receipts, got %d, %v", receipts, len(files), err)
		}
		return command + processorTime(b, node) - before
	}
	all := figures{}
	for b.Loop() {
		joined := join().Seconds()
		imported := run("chain", "import", file, "--genesis", c.genesis, "--data-dir", b.TempDir()).Seconds()
		fromSmall := writeReceipts(source).Seconds()
		fromFull := writeReceipts(full).Seconds()
		all.add("join-cpu-s", joined)
		all.add("import-cpu-s", imported)
		all.add("import-of-join", imported/joined)
		all.add("receipts-cpu-s", fromFull)
		all.add("receipts-of-join", fromFull/joined)
		all.add("small-cpu-s", fromSmall)
		all.add("receipts-of-small", fromFull/fromSmall)
	}
	all.report(b)
}
