package system_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// BenchmarkArchive measures the released program with the four validators of the consortium's
// tutorial. It needs 5 GB of disk.
func BenchmarkArchive(b *testing.B) {
	if _, err := exec.LookPath("sha256sum"); err != nil {
		b.Skip(err)
	}
	n := startArchiveNetwork(b, program(b), 4, tutorialInterval, "--reward", "0")
	adoptRules2(b, n.nodes)
	for _, files := range []struct {
		name                string
		count, perDir, size int
	}{
		{"small=100000", 100_000, 100, 1000}, {"flat=1000000", 1_000_000, 1_000_000, 1000}, {"large=4GB", 16, 16, 250_000_000},
	} {
		b.Run(files.name, func(b *testing.B) {
			dir := b.TempDir()
			fill(b, dir, files.count, files.perDir, files.size)
			for b.Loop() {
				receipt, before := filepath.Join(b.TempDir(), "archive.jsonl"), n.bytesOnChain()
				sum := exec.Command("sh", "-c", "find . -type f -print0 | xargs -0 sha256sum > /dev/null")
				sum.Dir = dir
				reference := measure(b, sum, nil)
				recorded := measure(b, n.command("record", dir, "--receipt", receipt), nil)
				verified := measure(b, n.verify(receipt, dir), nil)
				limit := (reference.took + 2*tutorialInterval).Seconds()
				report(b, map[string]float64{
					"sha256sum-s": reference.took.Seconds(), "sha256sum-cpu-s": reference.processor.Seconds(),
					"record-s": recorded.took.Seconds(), "record-cpu-s": recorded.processor.Seconds(), "record-of-limit": recorded.took.Seconds() / limit,
					"verify-s": verified.took.Seconds(), "verify-cpu-s": verified.processor.Seconds(), "verify-of-limit": verified.took.Seconds() / limit,
					"peak-MB": max(recorded.peakMB, verified.peakMB), "chain-B": float64(n.bytesOnChain() - before),
				})
			}
		})
	}
	b.Run("lines", func(b *testing.B) { benchmarkLines(b, n) })
}

func benchmarkLines(b *testing.B, n *archiveNetwork) {
	const lines, early, lineBytes = 5_000_000, 1_000_000, 100
	var text bytes.Buffer
	for i := range early {
		fmt.Fprintf(&text, "time=2026-01-15T12:00:00.000Z level=INFO msg=\"request served\" path=/v1/blocks status=200 id=%07d\n", i)
	}
	log := filepath.Join(b.TempDir(), "app.log")
	if err := os.WriteFile(log, bytes.Repeat(text.Bytes(), lines/early), 0o600); err != nil || text.Len() != early*lineBytes {
		b.Fatal(err, text.Len())
	}
	for b.Loop() {
		receipt := filepath.Join(b.TempDir(), "app.jsonl")
		cmd := n.command("record", "--lines", "--receipt", receipt)
		pipe, err := cmd.StdinPipe()
		if err != nil {
			b.Fatal(err)
		}
		earlyMB := make(chan float64, 1)
		recorded := measure(b, cmd, func() {
			for part := range lines / early {
				_, _ = io.Copy(pipe, bytes.NewReader(text.Bytes())) // verify notices a loss
				if part == 0 {
					earlyMB <- peakMB(cmd.Process.Pid)
				}
			}
			_ = pipe.Close()
		})
		verified, atFirst := measure(b, n.verify(receipt, log), nil), <-earlyMB
		report(b, map[string]float64{
			"per-s": lines / recorded.took.Seconds(), "per-cpu-s": lines / recorded.processor.Seconds(),
			"verify-per-s": lines / verified.took.Seconds(), "verify-per-cpu-s": lines / verified.processor.Seconds(),
			"peak-MB": recorded.peakMB, "early-MB": atFirst, "of-early": recorded.peakMB / atFirst,
		})
	}
}

func report(b *testing.B, metrics map[string]float64) {
	b.ReportMetric(0, "ns/op")
	for unit, value := range metrics {
		b.ReportMetric(value, unit)
	}
}

// fill writes files with random content, and waits until the disk has them.
func fill(b *testing.B, dir string, count, perDir, size int) {
	random, content := rand.NewChaCha8([32]byte{}), make([]byte, size)
	for i := range count {
		below := filepath.Join(dir, strconv.Itoa(i/perDir))
		if i%perDir == 0 {
			if err := os.Mkdir(below, 0o700); err != nil {
				b.Fatal(err)
			}
		}
		_, _ = random.Read(content) // never fails
		if err := os.WriteFile(filepath.Join(below, fmt.Sprintf("measurement-%07d.dat", i)), content, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	syscall.Sync()
}

type measured struct {
	took, processor time.Duration
	peakMB          float64
}

// measure runs a command that must succeed, and beside it feed, unless that is nil.
func measure(b *testing.B, cmd *exec.Cmd, feed func()) (m measured) {
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	began, ended := time.Now(), make(chan error, 1)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	if feed != nil {
		go feed()
	}
	go func() { ended <- cmd.Wait() }()
	for samples := time.Tick(10 * time.Millisecond); ; {
		select {
		case <-samples: // the peak in the usage of a child begins at that of its parent
			m.peakMB = max(m.peakMB, peakMB(cmd.Process.Pid))
		case err := <-ended:
			if err != nil {
				b.Fatalf("%s: %v\n%s", cmd, err, &out)
			}
			m.took, m.processor = time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
			return m
		}
	}
}

var peakLine = regexp.MustCompile(`VmHWM:\s+(\d+)`)

// peakMB returns the peak memory of a process, or 0 if it has ended.
func peakMB(pid int) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	found := peakLine.FindSubmatch(status)
	if found == nil {
		return 0
	}
	kib, _ := strconv.ParseFloat(string(found[1]), 64)
	return kib * 1024 / 1e6
}

// bytesOnChain returns the size of all transactions of the chain.
func (n *archiveNetwork) bytesOnChain() (size int) {
	for _, tx := range n.transactions() {
		size += len(tx.Raw())
	}
	return size
}
