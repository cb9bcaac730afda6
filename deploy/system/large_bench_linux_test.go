package system_test

import (
	"os"
	"testing"
	"time"
)

// largeLoad is ten years of a ledger with 10 million records in 200,000 blocks. Its first pair has only orders.
var largeLoad = pastLoad{pairs: 100_001, records: 100, every: 10 * 365 * 24 * time.Hour / 100_000}

// largeDirectory returns the directory in which the large ledger is kept between runs.
func largeDirectory(b *testing.B) string {
	b.Helper()
	dir := os.Getenv("LP2P_LARGE")
	if dir == "" {
		b.Skip("set LP2P_LARGE to a directory with 4 GB of free space")
	}
	return dir
}

// BenchmarkGenerateLargeLedger writes the ledger for BenchmarkLargeLedger into the new directory LP2P_LARGE.
func BenchmarkGenerateLargeLedger(b *testing.B) {
	dir := largeDirectory(b)
	if err := os.Mkdir(dir, 0o700); err != nil {
		b.Fatal(err)
	}
	consortiumOf(b, "", 0).withHistory(b, dir, largeLoad)
	b.ReportMetric(float64(diskBytes(b, dir))/1e9, "GB")
}
