package system_test

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

var backupRecords = flag.Int("backup-records", 3_000_000, "records in the store of BenchmarkQuickCopy")

// BenchmarkQuickCopy compares the commands backup --quick, of a running node, and restore --quick with
// cp -r and sync of the same store. All read from the system's cache, which is the harder case, because
// the disk then hides less of the checks. It reports medians.
func BenchmarkQuickCopy(b *testing.B) {
	const perBlock = 1000
	blocks := *backupRecords / perBlock
	w := newWorkload(b, blocks, perBlock)
	p := start(b, "source", "--genesis", w.genesis, "--mine=false")
	p.Stop()
	w.with(b, p.Dir, func(l *ledger.Ledger) {
		for range blocks {
			if _, err := l.AddBlocks(chain.Source{Origin: chain.FromSync}, w.next(w.fileRecords())); err != nil {
				b.Fatal(err)
			}
		}
	})
	p.run()
	p.awaitMergedTables()
	first, target := filepath.Join(b.TempDir(), "first"), filepath.Join(b.TempDir(), "copy")
	timeCommand(b, program(b), "backup", "--quick", first, "--data-dir", p.Dir) // cp cannot copy a store that is in use
	commands := [][]string{
		{"sh", "-c", `cp -r "$0" "$1" && sync -f "$1"`, first, target},
		{program(b), "backup", "--quick", target, "--data-dir", p.Dir},
		{program(b), "restore", "--quick", first, "--data-dir", target},
	}
	var took [3][]float64
	for round := 0; b.Loop(); round++ {
		for i := range commands {
			i = (i + round) % len(commands)
			took[i] = append(took[i], timeCommand(b, commands[i]...))
			if err := os.RemoveAll(target); err != nil {
				b.Fatal(err)
			}
		}
	}
	middle := func(i int) float64 { return slices.Sorted(slices.Values(took[i]))[len(took[i])/2] }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(middle(0), "cp-s")
	b.ReportMetric(middle(1), "backup-s")
	b.ReportMetric(middle(2), "restore-s")
	b.ReportMetric(middle(1)/middle(0), "backup-of-cp")
	b.ReportMetric(middle(2)/middle(0), "restore-of-cp")
}

// BenchmarkFullBackup compares the processor time of a backup with that of the last release. The
// store is far larger than the cache.
func BenchmarkFullBackup(b *testing.B) {
	release := programOfLastRelease(b)
	c := newConsortium(b, 0)
	history := c.withHistory(b, b.TempDir(), pastLoad{pairs: 6000, records: 50, every: time.Second})
	measure := func(program string) float64 {
		source := c.dataDir(b, history, c.validators[0]) // A backup may compact its source.
		backup := exec.CommandContext(b.Context(), program, "backup", filepath.Join(b.TempDir(), "copy"), "--data-dir", source)
		if out, err := backup.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		return (backup.ProcessState.UserTime() + backup.ProcessState.SystemTime()).Seconds()
	}
	all := figures{}
	for b.Loop() {
		before := measure(release)
		now := measure(c.program)
		all.add("release-cpu-s", before)
		all.add("cpu-s", now)
		all.add("of-release", now/before)
	}
	all.report(b)
}

// awaitMergedTables waits until the node has merged the tables that a quick import leaves. It has if it
// creates and removes no file for three seconds.
func (p *process) awaitMergedTables() {
	var files []string
	changed := time.Now()
	p.await("the end of the compactions", func() bool {
		if now, _ := filepath.Glob(filepath.Join(p.Dir, "chain", "*")); !slices.Equal(now, files) { // the pattern is valid
			files, changed = now, time.Now()
		}
		return time.Since(changed) > 3*time.Second
	})
}

// timeCommand returns the seconds that a command takes, after all earlier writes are on the disk.
func timeCommand(b *testing.B, command ...string) float64 {
	if err := exec.CommandContext(b.Context(), "sync", "-f", os.TempDir()).Run(); err != nil {
		b.Fatal(err)
	}
	began := time.Now()
	if out, err := exec.CommandContext(b.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
		b.Fatalf("%v: %v: %s", command, err, out)
	}
	return time.Since(began).Seconds()
}

// fileRecords returns the next record of a file from each sender.
func (w *workload) fileRecords() []*chain.Transaction {
	txs := make([]*chain.Transaction, len(w.seeds))
	var signing sync.WaitGroup
	for i := range txs {
		signing.Go(func() {
			name := fmt.Sprintf("invoice-%d-%d.pdf", w.sent, i)
			data := fmt.Sprintf(`{"name":%q,"sha256":"%x","size":1}`, name, sha256.Sum256([]byte(name)))
			txs[i] = w.rules.Sign(chain.Transaction{Data: data, Fee: 1, Nonce: w.sent}, w.seeds[i])
		})
	}
	signing.Wait()
	w.sent++
	return txs
}
