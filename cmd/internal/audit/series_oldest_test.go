package audit_test

import (
	"os"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestOverwritingTheOldestLogsIsNoRetention(t *testing.T) {
	tier.Need(t, tier.Slow)
	for scheme := range schemes {
		t.Run(scheme, func(t *testing.T) {
			r := newRecorder(t, scheme).record(4).save()
			for d := 1; d <= 3; d++ {
				r.writeLog(d, []string{"forged"})
				v := r.verify(t, always)
				expect(t, v.Verdict, record.NotProved, audit.CodeLogUnrecorded)
				says(t, v.Findings[d-1].Text, r.logPath(d), r.receiptPath(d))
				if len(v.Findings) != d || strings.Contains(v.Basis, "retention") {
					t.Errorf("want %d findings and no excuse, got %+v", d, v.Verdict)
				}
			}
			r.save().writeLog(1, r.logs[1].lines)
			expect(t, r.verify(t, always).Verdict, record.Valid, audit.CodeLogMisnamed) // a copy of log 2
			r.writeLog(1, r.logs[0].lines[1:])
			expect(t, r.verify(t, always).Verdict, record.NotValid, record.CodeDiffers)
			r.writeLog(1, nil)
			expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeLogUnrecorded)
			expect(t, r.verify(t, days(3, 3)).Verdict, record.Valid, audit.CodeOtherFile)
			r.remove(1)
			r.writeLog(1, []string{"forged"})
			expect(t, r.verify(t, always).Verdict, record.Valid, audit.CodeOtherFile)
		})
	}
}

func TestFilesFromBeforeTheSeriesAreAWarning(t *testing.T) {
	for _, scheme := range []string{"logrotate", "log4j", "dateext"} {
		r := newRecorder(t, scheme).record(3).save()
		r.writeLog(-2, []string{"before the first start"})
		expect(t, r.verify(t, always).Verdict, record.Valid, audit.CodeOtherFile)
		if scheme == "dateext" { // a number cannot tell such a file from log 1
			check(os.Remove(r.logPath(1)))
			expect(t, r.verify(t, always).Verdict, record.Valid, audit.CodeOtherFile)
		}
	}
}

func TestAnEmptyFileWithinTheSeriesMayBeCompressed(t *testing.T) {
	r := newRecorder(t, "dateext").record(3).save()
	r.writeLog(4, nil)
	expect(t, r.verify(t, always).Verdict, record.Valid)
}
