package audit_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// edits change, remove or rename recorded lines of the day d. other is a day with different lines.
var edits = map[string]func(r *recorder, random *rand.Rand, d, other int){
	"change a line": func(r *recorder, random *rand.Rand, d, _ int) { r.writeLog(d, r.changed(random, d)) },
	"remove a line": func(r *recorder, random *rand.Rand, d, _ int) {
		lines := slices.Clone(r.logs[d-1].lines)
		at := random.IntN(len(lines))
		r.writeLog(d, slices.Delete(lines, at, at+1))
	},
	"insert a line": func(r *recorder, random *rand.Rand, d, _ int) {
		lines := slices.Clone(r.logs[d-1].lines)
		r.writeLog(d, slices.Insert(lines, random.IntN(len(lines)), "forged"))
	},
	"change a line and hide the original": func(r *recorder, random *rand.Rand, d, _ int) {
		writeText(filepath.Join(r.dir, "logs", ".cache", "x"), r.logs[d-1].lines)
		r.writeLog(d, r.changed(random, d))
	},
	"remove the log":          func(r *recorder, _ *rand.Rand, d, _ int) { check(os.Remove(r.logPath(d))) },
	"remove the receipt file": func(r *recorder, _ *rand.Rand, d, _ int) { check(os.Remove(r.receiptPath(d))) },
	"empty the receipt file":  func(r *recorder, _ *rand.Rand, d, _ int) { write(r.receiptPath(d), nil) },
	"remove both files": func(r *recorder, _ *rand.Rand, d, _ int) {
		check(os.Remove(r.logPath(d)))
		check(os.Remove(r.receiptPath(d)))
	},
	"remove the day with its links": func(r *recorder, _ *rand.Rand, d, _ int) { r.remove(d) },
	"remove all days up to it": func(r *recorder, _ *rand.Rand, d, _ int) {
		for ; d >= 1; d-- {
			r.remove(d)
		}
	},
	"remove all days from it": func(r *recorder, _ *rand.Rand, d, _ int) { r.removeAfter(d - 1) },
	"cut both files":          func(r *recorder, _ *rand.Rand, d, _ int) { r.cut(d) },
	"cut both files and remove the links": func(r *recorder, _ *rand.Rand, d, _ int) {
		r.cut(d)
		r.unlink(r.logs[d-1].end, r.logs[d].start)
	},
	"cut both files and remove later days": func(r *recorder, _ *rand.Rand, d, _ int) {
		r.cut(d)
		r.removeAfter(d)
	},
	"copy another day over it": func(r *recorder, _ *rand.Rand, d, other int) {
		r.writeLog(d, r.logs[other-1].lines)
		write(r.receiptPath(d), r.logs[other-1].file.Bytes())
	},
	"swap two logs": func(r *recorder, _ *rand.Rand, d, other int) {
		r.writeLog(d, r.logs[other-1].lines)
		r.writeLog(other, r.logs[d-1].lines)
	},
	"swap two days": func(r *recorder, _ *rand.Rand, d, other int) {
		for _, days := range [][2]int{{d, other}, {other, d}} {
			r.writeLog(days[0], r.logs[days[1]-1].lines)
			write(r.receiptPath(days[0]), r.logs[days[1]-1].file.Bytes())
		}
	},
	"erase a line and change it": func(r *recorder, _ *rand.Rand, d, _ int) {
		r.erase(d, 1)
		r.writeLog(d, append([]string{"forged"}, r.logs[d-1].lines[1:]...))
	},
}

func (r *recorder) changed(random *rand.Rand, d int) []string {
	lines := slices.Clone(r.logs[d-1].lines)
	lines[random.IntN(len(lines))] += "0"
	return lines
}

// cut leaves only the first batch of a day.
func (r *recorder) cut(d int) {
	l := r.logs[d-1]
	write(r.receiptPath(d), l.file.Bytes()[:l.cuts[0][0]])
	r.writeLog(d, l.lines[:l.cuts[0][1]])
}

// removeAfter makes it look as if the log of a day still ran.
func (r *recorder) removeAfter(d int) {
	for later := d + 1; later <= len(r.logs); later++ {
		r.remove(later)
	}
	r.unlink(r.logs[d-1].end)
	check(os.Rename(r.receiptPath(d), r.receiptPath(len(r.logs))))
}

// randomSeries records some days, which may share their first lines or have the same ones.
func randomSeries(t *testing.T, random *rand.Rand, scheme string) *recorder {
	r := newRecorder(t, scheme)
	heading := slices.Repeat([]string{"#Fields: date time"}, []int{0, 1, 20}[random.IntN(3)])
	for d, reason := 1, loglink.First; d <= 4+random.IntN(4); d, reason = d+1, loglink.Rotated {
		text := fmt.Sprint("day ", d)
		if d > 2 && random.IntN(4) == 0 {
			text = "a quiet day"
		}
		r.begin(reason, append(slices.Clone(heading), text)...)
		for batch := range 1 + random.IntN(2) {
			r.add(d, 6+batch, slices.Repeat([]string{text + " goes on"}, 1+random.IntN(2))...)
		}
	}
	return r
}

// saveAmongOthers adds files that belong to no log of the series.
func (r *recorder) saveAmongOthers() {
	r.save()
	for _, name := range []string{"error.log", "app-error.log.1", "worker-2.log", "1.log", "other/app.log"} {
		writeText(filepath.Join(r.dir, "logs", name), []string{r.logs[0].lines[0], "another program"})
		r.unrelated = append(r.unrelated, filepath.Join(r.dir, "logs", name))
	}
}

func TestNoEditInThePeriodIsPlainlyValidAndAnUntouchedSeriesAlwaysIs(t *testing.T) {
	for n, scheme := range slices.Sorted(maps.Keys(schemes)) {
		t.Run(scheme, func(t *testing.T) {
			tier.Need(t, tier.Faults)
			if n%2 == 0 {
				tier.Need(t, tier.Long)
			}
			t.Parallel()
			for seed := range uint64(tier.Size(1, 4, 20)) {
				sweep(t, scheme, uint64(n)<<32|seed)
			}
		})
	}
}

func sweep(t *testing.T, scheme string, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 53))
	r := randomSeries(t, random, scheme)
	n := len(r.logs)
	r.saveAmongOthers()
	expect(t, r.verify(t, audit.Period{}).Verdict, record.Valid)
	for _, name := range slices.Sorted(maps.Keys(edits)) {
		d := 2 + random.IntN(n-2)
		other := 1 + random.IntN(n)
		for slices.Equal(r.logs[other-1].lines, r.logs[d-1].lines) {
			other = 1 + random.IntN(n)
		}
		period := days(d-random.IntN(d), d+random.IntN(n-d))
		r.saveAmongOthers()
		if random.IntN(3) == 0 {
			expect(t, r.verify(t, period).Verdict, record.Valid)
		}
		edits[name](r, random, d, other)
		if v := r.verify(t, period); v.Code == record.CodeValid {
			t.Errorf("seed %d: %s, with the days %d and %d of %d and the period %v: %s\n%+v", seed, name, d, other, n, period, v.Summary, v.Logs)
		}
	}
	for last := 1; last < n; last++ { // An auditor may get only the logs of the period.
		first := 1 + int(seed%uint64(last))
		r.saveAmongOthers()
		if v := r.keepLogs(first, last).verify(t, days(first, last)); v.Code != record.CodeValid && v.Code != audit.CodeLogAmbiguous {
			t.Errorf("seed %d: only the logs %d to %d of %d: %s\n%+v", seed, first, last, n, v.Summary, v.Logs)
		}
	}
	r.saveAmongOthers()
	for d := 1; d < n; d++ { // as retention does, which may leave the receipt file
		check(os.Remove(r.logPath(d)))
		if random.IntN(2) == 0 {
			check(os.Remove(r.receiptPath(d)))
		}
		expect(t, r.verify(t, audit.Period{}).Verdict, record.Valid)
	}
}
