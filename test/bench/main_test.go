package main

import (
	"testing"
)

const sample = `goos: linux
BenchmarkScan/kernel-2         	      10	 123 ns/op	        66.20 MH/s	         6.000 of-Sum256
BenchmarkOne 	 1	 5.5 p50-ms
some log line
BenchmarkTwo-16	 1	 0 ns/op	 7000 per-s	 10000 composed-per-s
`

func TestResultsAreParsed(t *testing.T) {
	metrics := parse(sample)
	for _, row := range []struct {
		run, unit string
		want      float64
	}{
		{"BenchmarkScan/kernel", "MH/s", 66.2},
		{"BenchmarkScan/kernel", "of-Sum256", 6},
		{"BenchmarkOne", "p50-ms", 5.5},
		{"BenchmarkTwo", "per-s", 7000},
	} {
		if got := metrics[row.run][row.unit]; got != row.want {
			t.Errorf("%s %s: got %v, want %v", row.run, row.unit, got, row.want)
		}
	}
}

func TestEachRowShowsItsVerdict(t *testing.T) {
	metrics := parse(sample)
	for _, c := range []struct {
		row  row
		want string
	}{
		{row{what: "a", run: "BenchmarkScan/kernel", result: "MH/s", ratio: "of-Sum256", min: 5}, "| a | 66.2 |  | 6.00 | ≥ 5.00 | met |"},
		{row{what: "a", run: "BenchmarkScan/kernel", result: "MH/s", ratio: "of-C", min: 0.9, needs: "gcc"}, "| a | 66.2 |  |  | ≥ 0.90 | not measured: needs gcc |"},
		{row{what: "a", run: "BenchmarkOne", result: "p50-ms", max: 5}, "| a | 5.50 |  |  | ≤ 5.00 | missed |"},
		{row{what: "a", run: "BenchmarkTwo", result: "per-s", reference: "composed-per-s", min: 6000}, "| a | 7000 | 10000 | 0.70 | ≥ 6000 | met |"},
		{row{what: "a", run: "BenchmarkNone", result: "per-s", min: 1}, "| a |  |  |  | ≥ 1.00 | missed: not measured |"},
	} {
		got := metrics[c.row.run]
		if line := c.row.line(got, c.row.verdict(got)); line != c.want {
			t.Errorf("got %s, want %s", line, c.want)
		}
	}
}

// TestEachRowHasOneGoal checks that each row has either a minimum or a maximum, unless it says that it has none.
func TestEachRowHasOneGoal(t *testing.T) {
	for _, s := range all() {
		for _, r := range s.rows {
			if one := (r.min > 0) != (r.max > 0); one == r.noGoal {
				t.Errorf("%s: want one goal", r.what)
			}
		}
	}
}
