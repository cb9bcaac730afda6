package archive_test

import (
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/service/audit"
)

func TestRenamingDoesNotChangeTheNumberingThatTheFollowerSigns(t *testing.T) {
	withoutSyncs(t)
	for _, name := range []string{"logrotate", "Log4j with a counter", "a falling counter after a dash"} {
		t.Run(name, func(t *testing.T) {
			dir, scheme, v := t.TempDir(), schemeNamed(name), newValidator()
			synctest.Test(t, func(t *testing.T) {
				d, receipt := newDisk(dir, scheme, "", 0), filepath.Join(dir, "r.jsonl")
				reports := following(t, dir, v)
				for d.logDay(); len(d.files) < 3; d.logDay() {
					scheme.rotate(d)
				}
				reports()
				want(t, v.verifySeries(t, receipt, dir, time.Time{}).Code, record.CodeValid)

				scheme.rotate(d)
				first, third := filepath.Base(d.files[0].path), filepath.Base(d.files[2].path)
				d.move(d.files[0], "aside")
				d.move(d.files[2], first)
				d.move(d.files[0], third)
				d.logDay()
				following(t, dir, v)()
				want(t, v.verifySeries(t, receipt, dir, time.Time{}).Code, audit.CodeLogMisnamed)
			})
		})
	}
}

func TestFollowerFindsTheDirectoryOfANewMonth(t *testing.T) {
	withoutSyncs(t)
	dir, scheme, v := t.TempDir(), schemeNamed("Log4j with a directory for each month"), newValidator()
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		reports := following(t, dir, v)
		d.logDay()
		scheme.rotate(d)
		d.logDay()
		reports()
		for range 4 {
			scheme.rotate(d)
			d.logDay()
		}
		following(t, dir, v)()
		found := v.verifySeries(t, filepath.Join(dir, "r.jsonl"), dir, time.Time{})
		want(t, found.Code, record.CodeValid)
		want(t, len(found.Logs), 6)
	})
}

func TestFollowerAdoptsNoCopyInADatedDirectory(t *testing.T) {
	withoutSyncs(t)
	dir, scheme, n := t.TempDir(), schemeNamed("lumberjack"), newNotary("a", 1)
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		reports := following(t, dir, n)
		d.logDay()
		scheme.rotate(d)
		pass(10 * time.Second)
		write(t, dir, map[string]string{"2026-12-31/" + filepath.Base(d.files[0].path): d.files[0].text})
		wantPart(t, reports(), "2026-12-31", "is not recorded")
		want(t, seriesOf(t, filepath.Join(dir, "r.jsonl")), "first")
	})
}

func TestAMovedLinkShowsTheNamesOfTheFilesBetweenItsTargets(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs symbolic links")
	}
	withoutSyncs(t)
	dir, scheme, n := t.TempDir(), schemeNamed("a link to the file of each day"), newNotary("a", 1)
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(dir, scheme, "", 0)
		d.logDay()
		for _, path := range []string{filepath.Join(dir, "days", "web1-2026-12-27.log"), d.present().path} {
			appendTo(path, "just before the first start\n")
			touch(path)
		}
		following(t, dir, n)()
		for range 3 {
			scheme.rotate(d)
			d.logDay()
		}
		d.retain(2) // which removes the only file that the follower knows
		following(t, dir, n)()
		want(t, seriesOf(t, filepath.Join(dir, "r.jsonl")), "first lost rotated rotated")
	})
}

func TestANewFileUnderAnOldSimilarNameIsNamed(t *testing.T) {
	withoutSyncs(t)
	dir, scheme, n := t.TempDir(), schemeNamed("a falling counter after a dash"), newNotary("a", 1)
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
		want(t, following(t, dir, n)(), "")
		rotateTwice()
		wantPart(t, following(t, dir, n)(), "app-1.log is not recorded")
	})
}
