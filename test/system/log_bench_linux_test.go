package system_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// BenchmarkFollow gives the same lines to a pipe and to --follow, each until its last receipt. The followed
// log has 1,000 rotated files. It needs 3 GB of disk. With -short it only tries itself out.
func BenchmarkFollow(b *testing.B) {
	const parts = 10
	lines, idle, binary := 5000, 2*time.Second, "lp2pnode" // lines of a part
	if !testing.Short() {
		lines, idle, binary = 500_000, time.Minute, program(b)
	}
	var part bytes.Buffer
	for i := range lines {
		fmt.Fprintf(&part, "time=2026-01-15T12:00:00.000Z level=INFO msg=\"request served\" path=/v1/blocks status=200 id=%07d\n", i)
	}
	n := startArchiveNetwork(b, binary, 1, tutorialInterval, "--reward", "0")
	adoptRules2(b, n.nodes)
	for b.Loop() {
		dir := b.TempDir()
		log, piped, followed := filepath.Join(dir, "app.log"), filepath.Join(dir, "piped.jsonl"), filepath.Join(dir, "app.jsonl")
		feed := func(to io.Writer, receipt string, first, last int) time.Duration {
			began := time.Now()
			for range last - first {
				if _, err := to.Write(part.Bytes()); err != nil {
					b.Fatal(err)
				}
			}
			for samples := time.Tick(20 * time.Millisecond); provedLines(receipt) < uint64(last*lines); <-samples {
				if time.Since(began) > 10*time.Minute {
					b.Fatal("no last receipt in", receipt)
				}
			}
			return time.Since(began)
		}
		pipe, copied := n.command("record", "--lines", "--receipt", piped), createLog(b, filepath.Join(dir, "piped.log"))
		stdin, err := pipe.StdinPipe()
		if err != nil {
			b.Fatal(err)
		}
		kill := startKillable(b, pipe)
		tee := io.MultiWriter(copied, stdin)
		pipeTook := feed(tee, piped, 0, 2) + feed(tee, piped, 2, parts)
		kill()
		_ = copied.Sync() // or the disk would still write it during the next run

		for i := range 1000 {
			if err := os.WriteFile(fmt.Sprint(log, ".", i+1), fmt.Appendln(nil, "a line of day", i), 0o600); err != nil {
				b.Fatal(err)
			}
		}
		file, follower := createLog(b, log), n.command("record", log, "--lines", "--follow", "--receipt", followed)
		kill = startKillable(b, follower)
		nodetest.Await(b, "the first scan", func() bool { return textOf(followed+".state") != "" })
		took := feed(file, followed, 0, 2)
		earlyMB := peakMB(follower.Process.Pid)
		took += feed(file, followed, 2, parts)
		lateMB, before := peakMB(follower.Process.Pid), processorTimeOf(b, follower.Process.Pid)
		<-time.After(idle)
		used := processorTimeOf(b, follower.Process.Pid) - before
		kill()
		n.expect(n.verify(followed, log), 0, "VALID: ")
		report(b, map[string]float64{
			"per-s": float64(parts*lines) / took.Seconds(), "pipe-per-s": float64(parts*lines) / pipeTook.Seconds(), "of-pipe": pipeTook.Seconds() / took.Seconds(),
			"peak-MB": lateMB, "early-MB": earlyMB, "of-early": lateMB / earlyMB, "idle-%": 100 * used.Seconds() / idle.Seconds(),
		})
	}
}

func createLog(b *testing.B, path string) *os.File {
	f, err := os.Create(path)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = f.Close() })
	return f
}

// provedLines returns the end of the batch whose receipt ends a receipt file, or 0.
func provedLines(path string) uint64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	size, _ := f.Seek(0, io.SeekEnd)
	end, _ := io.ReadAll(io.NewSectionReader(f, max(0, size-32<<10), 32<<10))
	end = bytes.TrimSpace(end)
	receipt, err := record.ParseReceipt(end[bytes.LastIndexByte(end, '\n')+1:])
	if err != nil {
		return 0
	}
	batch, _ := record.ParseBatch(receipt.Transaction.Data)
	return batch.After + batch.Lines
}
