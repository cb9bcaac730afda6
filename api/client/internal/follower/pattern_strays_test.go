package follower_test

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestAStrayDoesNotEndTheRunningLog(t *testing.T) {
	const pattern, first, second = "a-*.log", "a-2027-03-02.log", "a-2027-03-03.log"
	for stray, text := range map[string]string{"a-errors.log": "x\n", "a-2027-03-02 copy.log": "a\n"} {
		for _, when := range []string{"before the start", "while it runs", "in an outage"} {
			withDatedLog(t, stray+" "+when, func(d *datedLog) {
				d.add(first, "a\n")
				if when != "before the start" {
					d.follow(pattern)
				}
				if when == "in an outage" {
					d.stop()
				}
				d.add(stray, text)
				if when == "before the start" {
					d.follow(pattern)
				}
				d.add(first, "b\n")
				d.stop()
				d.follow(pattern)
				d.add(stray, "note\n")
				d.add(second, "a\n") // A new day may repeat a text.
				d.remove(stray)
				d.want("a b | a", "first rotated", stray+" matches the pattern, but is not recorded")
			})
		}
	}
	withDatedLog(t, "its warning recurs only if it grows", func(d *datedLog) {
		d.add(first, "a\n")
		d.follow(pattern)
		d.add("a-still.log", "x\n")
		for range 7 {
			d.add("a-growing.log", "y\n")
			synctest.Sleep(9 * time.Minute)
		}
		d.want("a", "first", "follow it by its own name")
		want(d.t, strings.Count(d.warnings, "a-still.log"), 1)
		want(d.t, strings.Count(d.warnings, "a-growing.log"), 2)
	})
	withDatedLog(t, "a copy takes the place of its original", func(d *datedLog) {
		d.add(first, "a\n")
		d.rotated = d.path("old/a-*")
		d.follow(pattern)
		d.add("old/"+first, "a\n")
		synctest.Sleep(time.Minute)
		d.remove(first)
		d.add(second, "b\n")
		d.want("a | b", "first rotated", "is a copy of a log")
	})
	withDatedLog(t, "a long heading is a copy only until it grows", func(d *datedLog) {
		heading := strings.Repeat("h", 2000)
		d.add(first, heading+"\na\n")
		d.follow(pattern)
		d.add("a-2027-03-02.1.log", heading+"\n")
		d.add("a-2027-03-02.1.log", "b\n")
		synctest.Sleep(time.Minute)
		d.want(heading+" a | "+heading+" b", "first rotated", "is a copy of a log")
	})
	withDatedLog(t, "a link to the current file sorts first", func(d *datedLog) {
		if runtime.GOOS == "windows" { // It has no inodes.
			return
		}
		d.add(first, "old\n")
		d.add(second, "a\n")
		must(0, os.Link(d.path(second), d.path("a-+.log")))
		d.follow(pattern)
		d.add(second, "b\n")
		d.want("a b", "first")
	})
	withDatedLog(t, "an old one grows", func(d *datedLog) {
		d.add("a-errors.log", "x\n")
		d.add(first, "a\n")
		d.follow(pattern)
		d.add("a-errors.log", "y\n")
		d.want("a", "first", "follow it by its own name")
	})
	withDatedLog(t, "the program returns to its undated name", func(d *datedLog) {
		d.add("a-now.log", "a\n")
		d.follow(pattern)
		d.stop()
		must(0, os.Rename(d.path("a-now.log"), d.path(first)))
		d.follow(pattern)
		d.add("a-now.log", "b\n")
		d.want("a | b", "first rotated")
	})
}

func TestALogThatRepeatsAnEarlierOneIsRecordedIfItIsShort(t *testing.T) {
	for name, row := range map[string]string{ // a pattern, and three of its files
		"counters": "a-*.log a-20270302.log a-20270302_001.log a-20270302_002.log",
		"months":   "*/a.csv 2027-03/a.csv 2027-04/a.csv 2027-05/a.csv",
		"runs":     "*/a-*.log run-9/a-20270302.log run-10/a-20270302.log run-11/a-20270302.log",
	} {
		withDatedLog(t, name, func(d *datedLog) {
			pattern, files := strings.Fields(row)[0], strings.Fields(row)[1:]
			d.add(files[0], "heading\n")
			d.follow(pattern)
			d.add(files[1], "heading\n")
			d.add(files[2], "heading\n")
			d.add(files[2], "a\n")
			d.want("heading | heading | heading a", "first rotated rotated")
		})
	}
	withDatedLog(t, "a directory with a random name", func(d *datedLog) {
		d.add("web-7f9c/a-20270302.log", "heading\na\n")
		d.follow("*/a-*.log")
		d.add("web-xk/a-20270302.log", "heading\n")
		d.add("web-xk/a-20270302.log", "b\n")
		synctest.Sleep(time.Minute)
		d.want("heading a | heading b", "first rotated", "is a copy of a log")
	})
}

func TestRunningFileFollowsThoseThatWereCompressedAfterItsLastLine(t *testing.T) {
	const first, second = "a-2027-03-02-size.log", "a-2027-03-03-size.log"
	withDatedLog(t, "in an outage", func(d *datedLog) {
		d.add("a-2027-03-01-size.log", "before\n")
		d.add("a.log", "a\n")
		d.follow("a*.log")
		d.stop()
		must(0, os.Rename(d.path("a.log"), d.path(first)))
		d.add(second, "b\n")
		d.add("a.log", "c\n")
		d.compress(first)
		d.compress(second)
		d.follow("a*.log")
		d.want("a | b | c", "first rotated rotated")
	})
}

func TestFallingCountersOfADatedLog(t *testing.T) {
	const log = "a-2027-03-02.log"
	rotate := func(d *datedLog, text string) {
		for _, suffixes := range [][2]string{{".3", ".4"}, {".2", ".3"}, {".1", ".2"}, {"", ".1"}} {
			if err := os.Rename(d.path(log+suffixes[0]), d.path(log+suffixes[1])); !os.IsNotExist(err) {
				must(0, err)
			}
		}
		d.add(log, text)
	}
	afterTwoRotations := func(name string, test func(*datedLog)) {
		withDatedLog(t, name, func(d *datedLog) {
			d.add(log, "a\n")
			d.follow("a-*.log*")
			rotate(d, "b\n")
			rotate(d, "c\n")
			test(d)
		})
	}
	afterTwoRotations("they are shifted in an outage", func(d *datedLog) {
		d.stop()
		for _, text := range []string{"d\n", "e\n", "f\n", "g\n"} {
			rotate(d, text)
		}
		d.follow("a-*.log*")
		synctest.Sleep(time.Minute)
		d.want("a | b | c | d | e | f | g", "first rotated rotated rotated rotated rotated rotated")
	})
	afterTwoRotations("a part is edited beside a stray", func(d *datedLog) {
		d.add("a-errors.log", "x\n")
		d.remove(log + ".1")
		d.add(log+".1", "other\n")
		d.add(log, "d\n")
		d.want("a | b | c d", "first rotated rotated", log+".1 is not recorded")
	})
}

// In virtual time, today is 2000-01-01.
func TestAWrongDateDoesNotStopTheRecording(t *testing.T) {
	const pattern, before, wrong, today = "a-*.log", "a-1999-12-30.log", "a-2000-12-31.log", "a-2000-01-01.log"
	for name, isOutage := range map[string]bool{"while it runs": false, "in an outage": true} {
		withDatedLog(t, name, func(d *datedLog) {
			d.add(before, "a\n")
			d.follow(pattern)
			if isOutage {
				d.stop()
			}
			d.add(wrong, "b\n")
			d.add(today, "c\n")
			d.stop()
			d.follow(pattern)
			d.add(today, "d\n")
			d.want("a | b | c d", "first rotated rotated")
		})
	}
	withDatedLog(t, "before the start", func(d *datedLog) {
		d.add(before, "a\n")
		d.add(wrong, "b\n")
		d.add(today, "c\n")
		d.follow(pattern)
		d.add(today, "d\n")
		d.want("c d", "first", wrong)
		want(d.t, strings.Count(d.warnings, "\n"), 1)
	})
	withDatedLog(t, "the wrong file gets a late line in an outage", func(d *datedLog) {
		d.add(wrong, "a\n")
		d.follow(pattern)
		d.stop()
		d.add(today, "c\n")
		d.add(wrong, "b\n")
		d.follow(pattern)
		d.add(today, "d\n")
		d.want("a b | c d", "first rotated", today+" is not recorded")
	})
	withDatedLog(t, "an earlier log of today is rewritten", func(d *datedLog) {
		const earlier, running = "a-2000-01-01_000000.log", "a-2000-01-01_000010.log"
		d.add(earlier, "a\n")
		d.follow(pattern)
		d.add(running, "b\n")
		d.remove(earlier)
		d.add(earlier, "other\n")
		d.add(running, "c\n")
		d.want("a | b c", "first rotated", earlier+" is not recorded")
	})
	withDatedLog(t, "a day between the last two appears in an outage", func(d *datedLog) {
		d.add("a-1999-12-28.log", "a\n")
		d.follow(pattern)
		d.add(today, "b\n")
		d.stop()
		d.add(before, "restored\n")
		d.follow(pattern)
		d.add(today, "c\n")
		d.want("a | b c", "first rotated", before+" is not recorded")
	})
}

func TestALogThatIsTruncatedInPlaceGetsOneWarning(t *testing.T) {
	for _, row := range []struct {
		name, log, next string
		isOutage        bool
	}{
		{"a name", "a.log", "b", false},
		{"a busy log", "a.log", "much longer", false},
		{"an outage", "a.log", "b", true},
		{"a pattern", "a.log*", "b", false},
		{"a busy pattern", "a.log*", "much longer", false},
		{"a pattern in an outage", "a.log*", "b", true},
	} {
		if row.isOutage && runtime.GOOS == "windows" { // It has no inodes.
			continue
		}
		withDatedLog(t, row.name, func(d *datedLog) {
			d.add("a.log", "first\n")
			d.follow(row.log)
			if row.isOutage {
				d.stop()
			}
			logtest.AppendTo(d.path("a.log.1"), "first\n")
			must(0, os.WriteFile(d.path("a.log"), []byte(row.next+"\n"), 0o600))
			if row.isOutage {
				d.follow(row.log)
			}
			d.want("first | "+row.next, "first rotated", "a.log was truncated")
			want(d.t, strings.Count(d.warnings, "\n"), 1)
		})
	}
}
