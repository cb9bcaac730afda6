package follower_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// datedLog is a directory of logs with a follower, in virtual time.
type datedLog struct {
	t            *testing.T
	dir, receipt string
	notary       *logtest.Notary
	rotated      string // the option RotatedFiles
	warnings     string
	stop         func()
}

func withDatedLog(t *testing.T, name string, test func(*datedLog)) {
	t.Run(name, func(t *testing.T) {
		logtest.WithoutSyncs(t)
		d := &datedLog{dir: t.TempDir(), receipt: filepath.Join(t.TempDir(), "r.jsonl"), notary: logtest.NewNotary("a", 1)}
		synctest.Test(t, func(t *testing.T) {
			d.t = t
			d.stop = func() {}
			defer func() { d.stop() }()
			test(d)
		})
	})
}

func (d *datedLog) path(name string) string { return filepath.Join(d.dir, name) }

func (d *datedLog) follow(name string) {
	ctx, cancel := context.WithCancel(d.t.Context())
	ended := make(chan error, 1)
	o := archive.Options{Follow: true, RotatedFiles: d.rotated, Warn: func(why error) { d.warnings += why.Error() + "\n" }}
	go func() {
		_, err := archive.RecordLog(ctx, d.notary, d.path(name), d.receipt, o)
		ended <- err
	}()
	d.stop = func() {
		cancel()
		wantError(d.t, <-ended, context.Canceled)
		d.stop = func() {}
	}
	synctest.Sleep(5 * time.Second)
}

// add appends a text to a file, gives it the virtual time, and lets a follower read it.
func (d *datedLog) add(name, text string) {
	must(0, os.MkdirAll(filepath.Dir(d.path(name)), 0o700))
	logtest.AppendTo(d.path(name), text)
	must(0, os.Chtimes(d.path(name), time.Now(), time.Now()))
	synctest.Sleep(8 * time.Second)
}

func (d *datedLog) remove(name string) { must(0, os.Remove(d.path(name))) }

func (d *datedLog) compress(name string) {
	text := string(must(os.ReadFile(d.path(name))))
	d.add(name+".gz", logtest.Zipped(text))
	d.remove(name)
}

// want stops the follower, and checks the lines of each receipt file, the reasons of the starts, and parts of the warnings.
func (d *datedLog) want(logs, reasons string, warnings ...string) {
	d.t.Helper()
	synctest.Sleep(15 * time.Second)
	d.stop()
	var got []string
	for _, path := range logtest.ReceiptFiles(d.receipt) {
		got = append(got, strings.Join(logtest.ReadRecorded(path).Lines, " "))
	}
	want(d.t, strings.Join(got, " | "), logs)
	if reasons != "" {
		want(d.t, logtest.SeriesOf(d.t, d.receipt), reasons)
	}
	logtest.WantPart(d.t, d.warnings, warnings...)
	if len(warnings) == 0 {
		want(d.t, d.warnings, "")
	}
}

func TestAPatternIsFollowedThroughRotationsAndAnOutage(t *testing.T) {
	for name, row := range map[string]string{ // a pattern, and five of its files
		"PostgreSQL":  "pg-*.log pg-2027-03-01_000000.log pg-2027-03-01_093000.log pg-2027-03-02_000000.log pg-2027-03-03_000000.log pg-2027-03-04_000000.log",
		"Tomcat":      "access.*.txt access.2026-12-30.txt access.2026-12-31.txt access.2027-01-01.txt access.2027-01-02.txt access.2027-01-03.txt",
		"IIS":         "u_ex*.log u_ex261230.log u_ex261231.log u_ex270101.log u_ex270102.log u_ex270103.log",
		"counters":    "a-*.log a-2027-03-01.8.log a-2027-03-01.9.log a-2027-03-01.10.log a-2027-03-02.0.log a-2027-03-02.1.log",
		"day first":   "a-*.log a-30-01-2027.log a-31-01-2027.log a-01-02-2027.log a-02-02-2027.log a-03-02-2027.log",
		"directories": "*/*/a.log 2026/11/a.log 2026/12/a.log 2027/01/a.log 2027/02/a.log 2027/03/a.log",
	} {
		withDatedLog(t, name, func(d *datedLog) {
			pattern, files := strings.Fields(row)[0], strings.Fields(row)[1:]
			d.add(files[1], "a\n")
			d.add(files[0], "before\n") // The names decide, and not the times.
			d.follow(pattern)
			d.add(files[2], "")
			d.add(files[1], "b\n")
			d.add(files[2], "c\n")
			d.stop()
			d.add(files[2], "d\n")
			d.add(files[3], "e\n")
			d.add(files[4], "g\n")
			d.add(files[3], "f\n")
			d.compress(files[2])
			d.follow(pattern)
			d.add(files[4], "h\n")
			d.want("a b | c d | e f | g h", "first rotated rotated rotated")
		})
	}
}

// The last line of one file and the first of the next may be written within one tick of the file system's clock.
func TestMatchesWithEqualTimesKeepTheirOrder(t *testing.T) {
	shift := func(d *datedLog) {
		for _, names := range [][2]string{{"a.log.1", "a.log.2"}, {"a.log", "a.log.1"}} {
			if err := os.Rename(d.path(names[0]), d.path(names[1])); !os.IsNotExist(err) {
				must(0, err)
			}
		}
	}
	resumeWithEqualTimes := func(d *datedLog, names ...string) {
		for _, name := range names {
			must(0, os.Chtimes(d.path(name), time.Now(), time.Now()))
		}
		d.follow("a.log*")
	}
	for name, seesRotatedName := range map[string]bool{"the program renames its files": false, "the follower has read a renamed file": true} {
		withDatedLog(t, name, func(d *datedLog) {
			d.add("a.log", "a\n")
			d.follow("a.log*")
			d.stop()
			shift(d)
			if seesRotatedName {
				d.follow("a.log*")
				d.stop()
			}
			d.add("a.log", "b\n")
			shift(d)
			d.add("a.log", "c\n")
			resumeWithEqualTimes(d, "a.log.1", "a.log")
			d.want("a | b | c", "first rotated rotated")
		})
	}
	withDatedLog(t, "a compression is no renaming", func(d *datedLog) {
		d.add("a.log.Mon", "a\n")
		d.follow("a.log*")
		d.compress("a.log.Mon")
		d.add("a.log.Sun", "b\n")
		d.stop()
		d.remove("a.log.Mon.gz")
		d.add("a.log.Mon", "c\n")
		d.add("a.log.Tue", "d\n")
		resumeWithEqualTimes(d, "a.log.Mon", "a.log.Tue")
		d.want("a | b | c | d", "first rotated rotated rotated")
	})
	withDatedLog(t, "the program goes on under the next name", func(d *datedLog) {
		d.add("a.log", "before\n")
		d.add("a.log.1", "a\n")
		resumeWithEqualTimes(d, "a.log", "a.log.1")
		d.add("a.log.1", "b\n")
		d.want("a b", "first")
	})
}

func TestNoLineOfAPatternIsSkippedWithoutAWarning(t *testing.T) {
	const pattern, before, first, second, third = "a-*.log", "a-2027-03-01.log", "a-2027-03-02.log", "a-2027-03-03.log", "a-2027-03-04.log"
	afterTwoFiles := func(name string, test func(*datedLog)) {
		withDatedLog(t, name, func(d *datedLog) {
			d.add(before, "before\n")
			d.add(first, "a\n")
			d.follow(pattern)
			d.add(second, "b\n")
			test(d)
		})
	}
	afterTwoFiles("a late line", func(d *datedLog) {
		d.add(first, "late\n")
		d.add(second, "c\n")
		d.want("a late | b c", "", first+" received more lines")
	})
	afterTwoFiles("a late line in a file from before the start", func(d *datedLog) {
		d.add(before, "late\n")
		d.want("a | b", "first rotated", before+" has got new lines")
	})
	afterTwoFiles("an older file appears", func(d *datedLog) {
		future := time.Now().AddDate(100, 0, 0) // The first start has the real time.
		d.add(second, "c\n")
		logtest.AppendTo(d.path("a-2027-02-02.log"), "old too\n")
		must(0, os.Chtimes(d.path("a-2027-02-02.log"), future, future))
		d.want("a | b c", "first rotated", "a-2027-02-02.log is not recorded")
	})
	afterTwoFiles("the clock is set back", func(d *datedLog) {
		logtest.AppendTo(d.path(third), "c\n")
		must(0, os.Chtimes(d.path(third), time.Unix(1, 0), time.Unix(1, 0)))
		d.want("a | b | c", "first rotated rotated")
	})
	afterTwoFiles("the newest file is deleted", func(d *datedLog) {
		d.remove(second)
		synctest.Sleep(10 * time.Second)
		d.add(third, "c\n")
		d.want("a | b | c", "first rotated lost", "changed, moved or deleted")
	})
	afterTwoFiles("the newest file is deleted in an outage", func(d *datedLog) {
		d.stop()
		d.remove(second)
		d.follow(pattern)
		d.add(third, "c\n")
		d.want("a | b | c", "first rotated lost", "changed, moved or deleted")
	})
	afterTwoFiles("the newest file is cut", func(d *datedLog) {
		d.add(second, "cut\n")
		must(0, os.Truncate(d.path(second), 2))
		d.add(second, "c\n")
		d.want("a | b cut | b c", "first rotated lost", "changed, moved or deleted")
	})
	afterTwoFiles("the newest file is compressed", func(d *datedLog) {
		d.compress(second)
		synctest.Sleep(10 * time.Second)
		d.add(third, "c\n")
		d.want("a | b | c", "first rotated rotated")
	})
	afterTwoFiles("a file is renamed in an outage", func(d *datedLog) {
		d.stop()
		d.add(third+".1", "c\n")
		d.add(third, "d\n")
		d.follow(pattern)
		d.want("a | b | d", "first rotated rotated", third+".1 is not recorded")
	})
	afterTwoFiles("files are moved away in an outage", func(d *datedLog) {
		d.stop()
		d.add("old/"+second, "b\nc\n")
		d.add(third, "d\n")
		d.remove(second) // A file that is created later could get its inode, and would then look truncated.
		d.rotated = d.path("old/a-*")
		d.follow(pattern)
		d.want("a | b c | d", "first rotated rotated")
	})
	afterTwoFiles("the state is lost", func(d *datedLog) {
		d.stop()
		must(0, os.Remove(d.receipt+".state"))
		d.add(third, "c\n")
		d.follow(pattern)
		d.want("a | b | c", "first rotated rotated", "no receipt file has the lines of")
	})
	afterTwoFiles("the program writes zeros in advance", func(d *datedLog) {
		padding := strings.Repeat("\x00", 100)
		d.add(third, "c\n"+padding)
		d.stop()
		must(0, os.Truncate(d.path(third), 2))
		d.add(third, "d\n"+padding)
		d.follow(pattern)
		d.want("a | b | c d", "first rotated rotated")
	})
	afterTwoFiles("a crash follows the compression of the newest file", func(d *datedLog) {
		saved := map[string][]byte{}
		d.stop()
		logtest.ReplaceSync(d.t, func(*os.File) error {
			state, _ := os.ReadFile(d.receipt + ".state")
			if len(saved) == 0 && strings.Contains(string(state), ".gz") {
				for _, path := range must(filepath.Glob(filepath.Join(filepath.Dir(d.receipt), "r*"))) {
					saved[path], _ = os.ReadFile(path)
				}
			}
			return nil
		})
		d.follow(pattern)
		d.compress(second)
		synctest.Sleep(10 * time.Second)
		d.stop()
		must(0, os.RemoveAll(filepath.Dir(d.receipt)))
		must(0, os.Mkdir(filepath.Dir(d.receipt), 0o700))
		for path, text := range saved {
			must(0, os.WriteFile(path, text, 0o600))
		}
		d.add(third, "c\n")
		d.follow(pattern)
		d.want("a | b | c", "first rotated rotated")
	})
	afterTwoFiles("a file is compressed during a scan", func(d *datedLog) {
		d.stop()
		logtest.ReplaceSync(d.t, func(f *os.File) error {
			if filepath.Base(f.Name()) == third && os.Remove(d.path(second)) == nil {
				logtest.AppendTo(d.path(second+".gz"), logtest.Zipped("b\n"))
			}
			return nil
		})
		d.follow(pattern)
		d.add(third, "c\n")
		d.want("a | b | c", "first rotated rotated")
	})
	afterTwoFiles("two logs match", func(d *datedLog) {
		d.add("a-other.log", "x\n")
		d.add(second, "c\n")
		d.add("a-other.log", "y\n")
		d.want("a | b c", "first rotated", "a-other.log matches the pattern, but is not recorded")
	})
	withDatedLog(t, "nothing matches at first", func(d *datedLog) {
		d.follow(pattern)
		d.stop()
		d.add(first, "a\n")
		d.add(second, "b\n")
		d.follow(pattern)
		d.want("a | b", "first rotated", "matches no current log yet")
	})
	withDatedLog(t, "the newest file is compressed at first", func(d *datedLog) {
		d.add("a-2027-02-28.log", "long before\n")
		d.add(before+".gz", logtest.Zipped("before\n"))
		d.follow(pattern)
		d.add(first, "a\n")
		d.want("a", "first", "matches no current log yet")
	})
	withDatedLog(t, "the newest file is empty at first", func(d *datedLog) {
		d.add(before, "before\n")
		d.add(first, "")
		d.follow(pattern)
		d.add(first, "a\n")
		d.want("a", "first")
	})
	withDatedLog(t, "times order the names without a date", func(d *datedLog) {
		d.add("a-5.log", "a\n")
		d.follow(pattern)
		d.stop()
		for _, number := range []string{"6", "3", "4"} {
			d.add("a-"+number+".log", number+"\n")
		}
		d.follow(pattern)
		d.want("a | 6 | 3 | 4", "first rotated rotated rotated")
	})
	withDatedLog(t, "weekdays are overwritten", func(d *datedLog) {
		d.add("a-Sat.log", "before\n")
		d.add("a-Thu.log", "a\n")
		d.follow(pattern)
		for i, name := range []string{"a-Fri.log", "a-Sat.log", "a-Thu.log"} {
			must(0, os.WriteFile(d.path(name), nil, 0o600))
			d.add(name, fmt.Sprintln(i))
		}
		d.want("a | 0 | 1 | 2", "first rotated rotated rotated")
	})
}

func TestTheCurrentFileOfAPatternWaitsUntilItCanBeRead(t *testing.T) {
	if os.Getuid() <= 0 { // It is -1 on Windows.
		t.Skip("NOT TESTED: this user can read every file")
	}
	withDatedLog(t, "it grows meanwhile", func(d *datedLog) {
		d.add("a-1.log", "a\n")
		d.follow("a-*.log")
		must(0, os.WriteFile(d.path("a-2.log"), nil, 0o200))
		d.add("a-2.log", "b\n")
		d.add("a-2.log", "c\n")
		synctest.Sleep(time.Minute)
		must(0, os.Chmod(d.path("a-2.log"), 0o600))
		synctest.Sleep(time.Minute)
		d.want("a | b c", "first rotated", "the lines wait in")
	})
}

func TestTheSecondStartOfAPatternStatesThatItsCountersAscend(t *testing.T) {
	for next, numbering := range map[string]loglink.Numbering{"a-2027-03-01.log.1": loglink.Ascending, "a-2027-03-02.log": ""} {
		withDatedLog(t, next, func(d *datedLog) {
			d.add("a-2027-03-01.log", "a\n")
			d.follow("a-*.log*")
			d.add(next, "b\n")
			d.want("a | b", "first rotated")
			var stated loglink.Numbering
			for link := range loglink.Read(strings.NewReader(string(must(os.ReadFile(loglink.FileName(d.receipt)))))) {
				if link.Start != nil {
					stated = link.Start.Numbering
				}
			}
			want(d.t, stated, numbering)
		})
	}
}

func TestASingleDatedFileGetsAWarningWithItsPattern(t *testing.T) {
	withDatedLog(t, "the pattern continues the series", func(d *datedLog) {
		d.add("a-2027-03-01.log", "before\n")
		d.add("a-2027-03-02.log", "a\n")
		d.follow("a-2027-03-02.log")
		d.want("a", "first", `"`+d.path("a-*.log")+`"`)
		want(d.t, strings.Count(d.warnings, "\n"), 1)
		d.warnings = ""
		d.add("a-2027-03-03.log", "b\n")
		d.follow("a-*.log")
		d.want("a | b", "first rotated")
	})
	withDatedLog(t, "a number needs a newer file", func(d *datedLog) {
		d.add("a-30.log", "before\n")
		d.add("a-31.log", "a\n")
		d.follow("a-31.log")
		d.want("a", "first")
		d.follow("a-31.log")
		d.add("a-01.log", "b\n")
		d.want("a", "first", `"`+d.path("a-*.log")+`"`)
	})
}

func TestAFileWithAStarInItsNameIsNoPattern(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no name has a * on Windows")
	}
	withDatedLog(t, "it exists", func(d *datedLog) {
		d.add("a*.log", "a\n")
		d.add("ab.log", "other\n")
		d.follow("a*.log")
		d.stop()
		must(0, os.Rename(d.path("a*.log"), d.path("a*.log.1")))
		d.add("ac.log", "other too\n")
		d.follow("a*.log")
		d.add("a*.log", "b\n")
		d.want("a | b", "first rotated", "does not exist yet")
	})
	withDatedLog(t, "it appears later", func(d *datedLog) {
		d.follow("a*.log")
		d.add("a*.log", "a\n")
		d.add("ab.log", "other\n")
		d.want("a", "first", "waiting for")
	})
}

func TestAPatternSkipsNoFileSilently(t *testing.T) {
	withDatedLog(t, "the clock was set back during an outage", func(d *datedLog) {
		d.add("a-2027-03-02.log", "a\n")
		d.follow("a-*.log")
		d.stop()
		logtest.AppendTo(d.path("a-1999-03-01.log"), "x\n")
		must(0, os.Chtimes(d.path("a-1999-03-01.log"), time.Unix(920000000, 0), time.Unix(920000000, 0)))
		d.add("a-2027-03-03.log", "b\n")
		d.follow("a-*.log")
		d.want("a | b", "first rotated", "is not recorded")
	})
	withDatedLog(t, "the pattern replaces --rotated", func(d *datedLog) {
		d.add("a-2027-03-01.log", "before the start\n")
		d.add("a-2027-03-02.log", "a\n")
		d.rotated = d.path("a-*.log")
		d.follow("a-2027-03-02.log")
		d.add("a-2027-03-03.log", "b\n")
		synctest.Sleep(20 * time.Second)
		d.stop()
		d.rotated = ""
		d.warnings = ""
		d.follow("a-*.log")
		d.add("a-2027-03-03.log", "c\n")
		d.add("a-2027-03-04.log", "d\n")
		d.want("a | b c | d", "first rotated rotated")
	})
}

func TestDigitsThatAllNamesShareDoNotOrderThem(t *testing.T) {
	const log = "srv-101010.log"
	withDatedLog(t, log, func(d *datedLog) {
		d.add(log, "a\n")
		d.follow(log)
		d.stop()
		must(0, os.Rename(d.path(log), d.path(log+".4")))
		d.add(log+".3", "b\n")
		d.add(log+".2", "c\n")
		d.add(log+".1", "d\n")
		d.add(log+".4", "late\n")
		d.add(log, "e\n")
		d.follow(log)
		d.want("a late | b | c | d | e", "first rotated rotated rotated rotated", "follow the pattern")
	})
}
