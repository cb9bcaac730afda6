package logname_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

func TestASchemeOrdersNamesOnlyIfAllReadingsAgree(t *testing.T) {
	signs := map[string]logname.Order{"<": logname.Older, "=": logname.Same, ">": logname.Newer, "?": logname.Unknown}
	for _, row := range []string{ // further names belong to the same series
		"app.log.10 < app.log.9.GZ",
		"app.log.1 = old/app.log.1.zst",
		"app-9.log < app-10.log",
		"app.log.1 < app.log",
		"app.log.1 ? app-2.log",
		"app2.log ? app.log",
		"worker-1.log.1 < worker-1.log",
		"worker-1.log.2 ? worker-2.log.1",
		"app.log.1 ? app.log-20261130",
		"app.log-20261130 = app.log.2026-11-30",
		"app.log-2026113023 < app.log-2026120100",
		"app.log-30112026 < app.log-01122026",
		"app.log-12312026 < app.log-01012027",
		"app.log-01022026 ? app.log-02012026",
		"app.log-01022026 > app.log-02012026 app.log-13012026",
		"app.log-01022026 < app.log-02012026 app.log-01132026",
		"app.log-13012026 ? app.log-14012026 app.log-01152026",
		"app.log.2026-03-01.9.gz < app.log.2026-03-01.10.gz",
		"app-2026-03-01.log.2 < app-2026-03-01.log.1",
		"app-2026-03-01.log.1 < app-2026-03-01.log",
		"app-2026-03-01.log < app-2026-03-01-1.log",
		"app-2026-03-01.log.gz < app-2026-03-01-1.log.gz",
		"app-2026-03-01.log > app-2026-03-01-1.log.gz",
		"app-2026-03-01.log < app-2026-03-02-1.log.gz",
		"app-2026-03-01-1.log < app-2026-03-01-10.log.gz",
		"app-2026-03-01.log.10.gz < app-2026-03-01.log.1",
		"app-2026-03-01-2026-03-02T09-30-00.000.log < app-2026-03-01.log",
		"app-2026-03-01-2026-03-02T09-30-00.000.log < app-2026-03-02.log",
		"log20260301.txt < log20260301_001.txt",
		"app-2026-W09.log < app-2026-W52.log",
		"app.log-202612 < app.log-202701",
		"app.log-1798761599 < app.log-1798761600",
		"app-30.log < app-31.log",
		"app-30.log ? app-31.log app-01.log",
		"app-12-31.log ? app-01-01.log",
		"app-Mon.log ? app-Tue.log",
		"app-Mon.log < app.log",
		"2026-11/app-30.log < 2026-12/app-01.log",
		"2026/11/30/app.log < app.log",
		"2026-11-30.09-15-00/app.log < 2026-11-30.14-05-00/app.log",
		"2026-11-30/09-15-00/app.log < 2026-11-30/14-05-00/app.log.1",
		"2026-01-01/run-20261130T091500Z-b/app.log < 2026-01-01/run-20261201T080000Z-a/app.log",
		"2026-11-30T09:15/app.log.1 < 2026-11-30T09:15/app.log",
		"2026-11-30T09:15/app.log = app.log",
		"2026-11-30T09:15/app.log ? 2026-11-30T14:05/error.log",
		"a-20261130T0915/app.log = b-20261130T1405/app.log",
		"a-20261130T0915/app.log = a-20261130T140500/app.log",
	} {
		fields := strings.Fields(row)
		want := signs[fields[1]]
		var names []logname.Name
		for _, path := range slices.Delete(fields, 1, 2) {
			names = append(names, logname.Parse(path))
		}
		if got := logname.NewScheme("", names...).Compare(names[0], names[1]); got != want {
			t.Errorf("%s: got the order %d", row, got)
		}
	}
}

func FuzzCompare(f *testing.F) {
	f.Add("app.log.1", "2026-03/app-01-Mar-2026.log.2.gz")
	f.Add("a-12-31-2026-10-11", "a-Mon")
	f.Fuzz(func(t *testing.T, first, second string) {
		a, b := logname.Parse(first), logname.Parse(second)
		s := logname.NewScheme("", a, b)
		if (s.Compare(a, b) == logname.Older) != (s.Compare(b, a) == logname.Newer) {
			t.Error("the order depends on which name comes first")
		}
	})
}
