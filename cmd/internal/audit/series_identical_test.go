package audit_test

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// withQuietDays records nine days, of which the days 4 to 6 have identical lines.
func withQuietDays(t *testing.T) *recorder { return newRecorder(t, "dateext").recordQuiet(9, 4, 5, 6) }

// recordQuiet records and saves n days, of which the quiet ones have identical lines.
func (r *recorder) recordQuiet(n int, quiet ...int) *recorder {
	r.record(1)
	for d := 2; d <= n; d++ {
		if slices.Contains(quiet, d) {
			r.begin(loglink.Rotated, "a quiet day")
		} else {
			r.record(1)
		}
	}
	return r.save()
}

// keepLogs removes the logs outside a range of days, but not their receipt files.
func (r *recorder) keepLogs(first, last int) *recorder {
	for d := 1; d <= len(r.logs); d++ {
		if d < first || d > last {
			check(os.Remove(r.logPath(d)))
		}
	}
	return r
}

func TestNamesOfNeighboursTellIdenticalLogsApart(t *testing.T) {
	r := newRecorder(t, "dateext").recordQuiet(8, 3, 6)
	for removed, kept := range map[int]int{3: 6, 6: 3} {
		check(os.Remove(r.save().logPath(removed)))
		expect(t, r.verify(t, days(kept, kept)).Verdict, record.Valid)
		expect(t, r.verify(t, days(removed, removed)).Verdict, record.NotValid, audit.CodeLogMissing)
	}
	expect(t, r.save().keepLogs(2, 4).verify(t, days(2, 4)).Verdict, record.Valid)
}

func TestAFileThatMayBelongToALaterLogNeitherProvesNorAccuses(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := withQuietDays(t)
	for _, last := range []int{4, 5} {
		v := r.save().keepLogs(2, last).verify(t, days(2, last))
		expect(t, v.Verdict, record.NotProved, audit.CodeLogAmbiguous)
		says(t, v.Summary, r.logPath(last), r.receiptPath(6))
	}
	if v := r.save().keepLogs(2, 4).verify(t, days(2, 5)); v.Code != audit.CodeLogMissing {
		t.Errorf("one file has passed for two logs: %s", v.Summary)
	}
	for _, lines := range [][]string{nil, {"forged"}} {
		r.save().keepLogs(4, 5).writeLog(4, lines)
		if v := r.verify(t, days(4, 4)); v.Code != audit.CodeLogMissing {
			t.Errorf("a log was replaced with %q: %s", lines, v.Summary)
		}
	}
	// If later logs are there, a file is really missing.
	for _, r := range []*recorder{r, newRecorder(t, "dateext").recordQuiet(6, 4, 5, 6)} {
		check(os.Remove(r.save().logPath(4)))
		expect(t, r.verify(t, days(4, 4)).Verdict, record.NotValid, audit.CodeLogMissing)
	}
}

func TestASwapWithOneOfTwoIdenticalLogsBeforeThePeriodIsNoticed(t *testing.T) {
	r := newRecorder(t, "logrotate").recordQuiet(7, 2, 3)
	r.writeLog(3, r.logs[3].lines)
	r.writeLog(4, r.logs[2].lines)
	expect(t, r.verify(t, days(4, 4)).Verdict, record.Valid, audit.CodeLogMisnamed)
}

func TestAnEarlierLogTakesNoFileFromBeyondTheWrapOfNames(t *testing.T) {
	r := newRecorder(t, "dateext")
	r.name = func(d, _ int) string { return day(d + 26).Format("app-02.log") } // The sixth log is app-01.log.
	expect(t, r.recordQuiet(8, 2, 6).keepLogs(5, 6).verify(t, days(5, 6)).Verdict, record.Valid, audit.CodeLogUnordered)
}

func TestSwappedRunsOfDatedLogsAreNoticedFromTheirMiddle(t *testing.T) {
	r := newRecorder(t, "dateext").record(7).save()
	for d := 1; d <= 3; d++ {
		r.writeLog(d, r.logs[d+2].lines)
		r.writeLog(d+3, r.logs[d-1].lines)
	}
	for _, d := range []int{2, 5} {
		expect(t, r.verify(t, days(d, d)).Verdict, record.Valid, audit.CodeLogMisnamed)
	}
}

func TestAnIdenticalLogDoesNotHideARemovedOne(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := withQuietDays(t)
	for _, d := range []int{5, 6} {
		check(os.Remove(r.save().logPath(d)))
		v := r.verify(t, days(d, 7))
		expect(t, v.Verdict, record.Valid, audit.CodeLogAmbiguous)
		says(t, v.Summary, fmt.Sprint("log ", d), r.logPath(d-1), r.receiptPath(4))
		expect(t, r.verify(t, days(7, 7)).Verdict, record.Valid)
	}
	r.save()
	for d := 1; d < 6; d++ { // Retention removes the oldest files first.
		check(os.Remove(r.logPath(d)))
		expect(t, r.verify(t, always).Verdict, record.Valid)
		if v := r.verify(t, days(6, 6)).Verdict; d < 4 {
			expect(t, v, record.Valid)
		} else { // Only its name says that the missing file is not that of the period.
			expect(t, v, record.Valid, audit.CodeLogAmbiguous)
		}
	}
}

func TestAnIdenticalLogDoesNotHideASwap(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := withQuietDays(t)
	for _, other := range []int{1, 3, 7, 8} {
		r.save().writeLog(5, r.logs[other-1].lines)
		r.writeLog(other, r.logs[4].lines)
		expect(t, r.verify(t, days(5, 5)).Verdict, record.Valid, audit.CodeLogMisnamed)
	}
}

func TestNamesThatWrapAreAWarning(t *testing.T) {
	tier.Need(t, tier.Slow)
	for _, quiet := range [][]int{nil, {8, 10}, {3, 8}} {
		r := newRecorder(t, "dateext")
		r.name = func(d, _ int) string { return day(d + 26).Format("app-02.log") } // The sixth log is app-01.log.
		r.recordQuiet(11, quiet...)
		for _, d := range []int{2, 8} {
			expect(t, r.verify(t, days(d, d+1)).Verdict, record.Valid, audit.CodeLogUnordered)
		}
	}
}

func TestNamesWithoutAnOrderDoNotHideARemovedLog(t *testing.T) {
	r := newRecorder(t, "dateext").record(1)
	r.name = func(d, _ int) string { return day(d).Format("app.log.Mon") }
	for range 2 {
		r.begin(loglink.Rotated, "a quiet day")
		r.record(1)
	}
	check(os.Remove(r.save().logPath(4)))
	expect(t, r.verify(t, days(4, 4)).Verdict, record.Valid, audit.CodeLogUnordered)
}

func TestAChangeAmongIdenticalLogsCountsForItsOwnDay(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := withQuietDays(t)
	for changed := 4; changed <= 6; changed++ {
		r.save().writeLog(changed, []string{"forged", "a quiet day"})
		for d := 4; d <= 6; d++ {
			if v := r.verify(t, days(d, d)).Verdict; d == changed {
				expect(t, v, record.NotValid, record.CodeDiffers)
			} else {
				expect(t, v, record.Valid, audit.CodeOtherFile)
			}
		}
	}
}
