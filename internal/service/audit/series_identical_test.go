package audit_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/loglink"
	"github.com/lp2pnode/lp2pnode/internal/service/audit"
)

// withQuietDays records nine days, of which the days 4 to 6 have identical lines.
func withQuietDays(t *testing.T) *recorder {
	r := newRecorder(t, "dateext").record(3)
	for range 3 {
		r.begin(loglink.Rotated, "a quiet day")
	}
	return r.record(3).save()
}

func TestAnIdenticalLogDoesNotHideARemovedOne(t *testing.T) {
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
		expect(t, r.verify(t, days(6, 6)).Verdict, record.Valid)
	}
}

func TestAnIdenticalLogDoesNotHideASwap(t *testing.T) {
	r := withQuietDays(t)
	for _, other := range []int{1, 3, 7, 8} {
		r.save().writeLog(5, r.logs[other-1].lines)
		r.writeLog(other, r.logs[4].lines)
		expect(t, r.verify(t, days(5, 5)).Verdict, record.Valid, audit.CodeLogMisnamed)
	}
}

func TestNamesThatWrapFarFromThePeriodAreNoFinding(t *testing.T) {
	r := newRecorder(t, "dateext")
	r.name = func(d, _ int) string { return day(d + 26).Format("app-02.log") } // The sixth log is app-01.log.
	r.record(11).save()
	for _, d := range []int{2, 8} {
		expect(t, r.verify(t, days(d, d+1)).Verdict, record.Valid)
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
	expect(t, r.verify(t, days(4, 4)).Verdict, record.Valid, audit.CodeLogAmbiguous)
}
