package audit_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// logDay writes the line of a day, and leaves a follower the time to record it.
func (d *disk) logDay() {
	d.append(d.present(), fmt.Sprintln("day", len(d.files)))
	synctest.Sleep(10 * time.Second)
}

func TestAnEditedRotatedFileNeverPassesForTheNextLog(t *testing.T) {
	logtest.WithoutSyncs(t)
	for _, name := range []string{"logrotate", "Log4j with a counter", "lumberjack"} {
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/stopped ", stopped), func(t *testing.T) {
				dir, scheme := t.TempDir(), rotationNamed(name)
				synctest.Test(t, func(t *testing.T) {
					d, n := newDisk(dir, scheme, "", 0), logtest.NewValidator()
					reports := logtest.Following(t, dir, n)
					for day := range 3 {
						if d.logDay(); stopped && day == 2 {
							reports()
						}
						scheme.rotate(d)
					}
					synctest.Sleep(10 * time.Second)
					edited := d.files[0].path
					must(0, os.WriteFile(edited, []byte("forged\n"), 0o600))
					if touch(edited); stopped {
						reports = logtest.Following(t, dir, n)
					}
					logtest.WantPart(t, reports(), filepath.Base(edited), "has taken the place of a log")
					want(t, logtest.SeriesOf(t, filepath.Join(dir, "r.jsonl")), "first rotated rotated rotated")
					want(t, site{n, t, dir}.verify(always).Code, audit.CodeLogMisnamed)
				})
			})
		}
	}
}

// A program may rotate to app.log.bak and repeat its heading, which looks like an edit beside a backup.
func TestAnEditorsBackupIsReportedButSignsNoRestart(t *testing.T) {
	for _, row := range []struct {
		backup, next string
		warns        bool
		code         record.Code
	}{
		{"app.log~", "one\n2\nthree\n", true, audit.CodeLogUnordered},
		{"app.log.bak", "one\ntwo\nfour\n", true, audit.CodeLogUnordered},
		{"app.log.bak", "two\nthree\nfour\n", true, audit.CodeLogUnordered},
		{"app.log.bak", "one\nfour\nfive\n", false, audit.CodeLogUnordered},
		{"app.log.1", "one\ntwo\nthree\n", false, record.CodeValid},
	} {
		atSite(t, func(s site) {
			s.log("app.log", "one\ntwo\nthree\n")
			reports := s.follow()
			s.rotate(row.backup, row.next)
			want(s.t, strings.Contains(reports(), "may be an edited copy"), row.warns)
			want(s.t, logtest.SeriesOf(s.t, s.path("r.jsonl")), "first rotated")
			want(s.t, s.verify(always).Code, row.code)
		})
	}
}
