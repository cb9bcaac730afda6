package audit_test

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestRenamingDoesNotChangeTheNumberingThatTheFollowerSigns(t *testing.T) {
	logtest.WithoutSyncs(t)
	for _, name := range []string{"logrotate", "Log4j with a counter", "a falling counter after a dash"} {
		t.Run(name, func(t *testing.T) {
			dir, scheme, v := t.TempDir(), rotationNamed(name), logtest.NewValidator()
			synctest.Test(t, func(t *testing.T) {
				d, receipt := newDisk(dir, scheme, "", 0), filepath.Join(dir, "r.jsonl")
				reports := logtest.Following(t, dir, v)
				for d.logDay(); len(d.files) < 3; d.logDay() {
					scheme.rotate(d)
				}
				reports()
				want(t, verifySeries(t, v, receipt, dir, time.Time{}).Code, record.CodeValid)

				scheme.rotate(d)
				first, third := filepath.Base(d.files[0].path), filepath.Base(d.files[2].path)
				d.move(d.files[0], "aside")
				d.move(d.files[2], first)
				d.move(d.files[0], third)
				d.logDay()
				logtest.Following(t, dir, v)()
				want(t, verifySeries(t, v, receipt, dir, time.Time{}).Code, audit.CodeLogMisnamed)
			})
		})
	}
}

func TestFollowerFindsTheDirectoryOfANewMonth(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir, scheme, v := t.TempDir(), rotationNamed("Log4j with a directory for each month"), logtest.NewValidator()
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		reports := logtest.Following(t, dir, v)
		d.logDay()
		scheme.rotate(d)
		d.logDay()
		reports()
		for range 4 {
			scheme.rotate(d)
			d.logDay()
		}
		logtest.Following(t, dir, v)()
		found := verifySeries(t, v, filepath.Join(dir, "r.jsonl"), dir, time.Time{})
		want(t, found.Code, record.CodeValid)
		want(t, len(found.Logs), 6)
	})
}

func TestFollowerAdoptsNoCopyInADatedDirectory(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir, scheme, n := t.TempDir(), rotationNamed("lumberjack"), logtest.NewNotary("a", 1)
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		reports := logtest.Following(t, dir, n)
		d.logDay()
		scheme.rotate(d)
		synctest.Sleep(10 * time.Second)
		logtest.Write(t, dir, map[string]string{"2026-12-31/" + filepath.Base(d.files[0].path): d.files[0].text})
		logtest.WantPart(t, reports(), "2026-12-31", "is not recorded")
		want(t, logtest.SeriesOf(t, filepath.Join(dir, "r.jsonl")), "first")
	})
}

func TestAMovedLinkShowsTheNamesOfTheFilesBetweenItsTargets(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs symbolic links")
	}
	logtest.WithoutSyncs(t)
	dir, scheme, n := t.TempDir(), rotationNamed("a link to the file of each day"), logtest.NewNotary("a", 1)
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		d.logDay()
		for _, path := range []string{filepath.Join(dir, "days", "web1-2026-12-27.log"), d.present().path} {
			logtest.AppendTo(path, "just before the first start\n")
			touch(path)
		}
		logtest.Following(t, dir, n)()
		for range 3 {
			scheme.rotate(d)
			d.logDay()
		}
		d.retain(2) // which removes the only file that the follower knows
		logtest.Following(t, dir, n)()
		want(t, logtest.SeriesOf(t, filepath.Join(dir, "r.jsonl")), "first lost rotated rotated")
	})
}

func TestANewFileUnderAnOldSimilarNameIsNamed(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir, scheme, n := t.TempDir(), rotationNamed("a falling counter after a dash"), logtest.NewNotary("a", 1)
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		rotateTwice := func() {
			for range 2 {
				scheme.rotate(d)
				d.logDay()
			}
			d.retain(1)
		}
		rotateTwice()
		want(t, logtest.Following(t, dir, n)(), "")
		rotateTwice()
		logtest.WantPart(t, logtest.Following(t, dir, n)(), "app-1.log is not recorded")
	})
}

func TestAnAuditAsksForTheDirectoryOfAPattern(t *testing.T) {
	r := newRecorder(t, "dated").record(1).save()
	o := r.options(audit.Period{})
	o.Path = filepath.Join(o.Path, "web-*.log")
	_, err := audit.Series(t.Context(), r.receiptPath(1), o)
	logtest.WantPart(t, fmt.Sprint(err), "in place of their pattern")
}
