package system_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// BenchmarkSeries lets the follower record a year of daily logs, and compares the check of the series
// with those of its logs. It needs 1.1 GB of disk. With -short it only tries itself out.
func BenchmarkSeries(b *testing.B) {
	days, lines, binary := 3, 100, "lp2pnode"
	if !testing.Short() {
		days, lines, binary = 365, 10_000, program(b)
	}
	f := newFollowed(startArchiveNetwork(b, binary, 1, 100*time.Millisecond), "lp2pnode")
	var logs []string
	stop := f.start()
	for day := range days {
		date := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
		var text strings.Builder
		for i := range lines {
			fmt.Fprintf(&text, "time=%sT12:00:00.000Z level=INFO msg=\"request served\" path=/v1/blocks status=200 id=%07d\n", date.Format(time.DateOnly), i)
		}
		if day > 0 {
			logs = append(logs, f.rotate(date.AddDate(0, 0, -1).Format("-20060102")))
		}
		if err := os.WriteFile(f.log, []byte(text.String()), 0o600); err != nil {
			b.Fatal(err)
		}
		if day == 0 { // a running follower would wait some seconds for late lines after each rotation
			f.write("")
			stop()
		}
	}
	stop = f.start()
	for day := 1; day < days; day++ {
		nodetest.Await(b, "the next log", func() bool { return len(f.dated()) >= day })
	}
	f.write("")
	stop()
	logs, receipts := append(logs, f.log), append(f.dated(), f.receipt)
	for b.Loop() {
		var each time.Duration
		var oneMB float64
		for i, log := range logs {
			one := measure(b, f.verify(receipts[i], log), nil)
			each, oneMB = each+one.took, max(oneMB, one.peakMB)
		}
		all := measure(b, f.series(), nil)
		f.expect(f.series(), 0, fmt.Sprintf("with %d lines in logs 1 to %d\n", days*lines, days))
		report(b, map[string]float64{
			"peak-MB": all.peakMB, "one-MB": oneMB, "of-one": all.peakMB / max(oneMB, 1),
			"s": all.took.Seconds(), "each-s": each.Seconds(), "of-each": all.took.Seconds() / each.Seconds(),
		})
	}
}
