package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// BenchmarkNight records a directory as a nightly job does: for the first time, after a few changes,
// and unchanged. With -short it has 2,000 files.
func BenchmarkNight(b *testing.B) {
	if _, err := exec.LookPath("sha256sum"); err != nil {
		b.Skip(err)
	}
	files, dir := 1_000_000, b.TempDir()
	if testing.Short() {
		files = 2000
	}
	n := startArchiveNetwork(b, program(b), 4, 2*time.Second)
	fill(b, dir, files, files, 1000)
	for round := 0; b.Loop(); round++ {
		folder := b.TempDir()
		night := func() measured {
			return measure(b, n.command("record", dir, "--receipts", folder, "--subject", "measurements"), nil)
		}
		first := night()
		for _, name := range []string{"measurement-0000007.dat", "added-" + strconv.Itoa(round)} {
			if err := os.WriteFile(filepath.Join(dir, "0", name), []byte(strconv.Itoa(round)), 0o600); err != nil {
				b.Fatal(err)
			}
		}
		sum := exec.Command("sh", "-c", "find . -type f -print0 | xargs -0 sha256sum > /dev/null")
		sum.Dir = dir
		reference, changed := measure(b, sum, nil), night()
		before := n.bytesOnChain()
		same := night()
		if versions, err := os.ReadDir(folder); err != nil || len(versions) != 2 || n.bytesOnChain() != before {
			b.Fatalf("want two versions, and no record of the last night, got %v, %v", versions, err)
		}
		report(b, map[string]float64{
			"sha256sum-s": reference.took.Seconds(), "changed-s": changed.took.Seconds(), "same-s": same.took.Seconds(),
			"changed-of-sum": changed.took.Seconds() / reference.took.Seconds(), "same-of-sum": same.took.Seconds() / reference.took.Seconds(),
			"peak-MB": max(first.peakMB, changed.peakMB, same.peakMB),
		})
	}
}
