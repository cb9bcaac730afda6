package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// site is a directory with app.log and the files of its follower.
type site struct {
	*logtest.Validator
	t   *testing.T
	dir string
}

func atSite(t *testing.T, run func(s site)) {
	logtest.WithoutSyncs(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { run(site{logtest.NewValidator(), t, dir}) })
}

func (s site) path(name string) string { return filepath.Join(s.dir, name) }

func (s site) follow() (stop func() string) { return logtest.Following(s.t, s.dir, s.Validator) }

func (s site) log(name, text string) {
	logtest.AppendTo(s.path(name), text)
	touch(s.path(name))
	synctest.Sleep(40 * time.Second)
}

func (s site) rotate(to, next string) {
	check(os.MkdirAll(filepath.Dir(s.path(to)), 0o700))
	check(os.Rename(s.path("app.log"), s.path(to)))
	s.log("app.log", next)
}

func (s site) receipts(log int) string { return logtest.ReceiptFiles(s.path("r.jsonl"))[log-1] }

func (s site) verify(period audit.Period) audit.Verdict {
	o := audit.SeriesOptions{Period: period}
	o.Genesis, o.Path = s.Genesis, s.dir
	o.Accept = []record.Code{record.CodeErased}
	return must(audit.Series(s.t.Context(), s.path("r.jsonl"), o)).Verdict
}

func TestAnOutageAtTheEndOfAMonthSignsNoRestart(t *testing.T) {
	for i, naming := range logtest.Namings {
		if naming.Numbering != "" || naming.Running != "app.log" { // the sweep has the counters
			continue
		}
		for _, last := range logtest.LastDays {
			t.Run(naming.Name(last, 1, 0), func(t *testing.T) {
				if i > 0 {
					tier.Need(t, tier.Faults)
				}
				atSite(t, func(s site) {
					s.log("app.log", "day 1\n")
					pattern := strings.Repeat("*/", strings.Count(naming.Layout, "/")) + "app*"
					follow := func() {
						ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
						defer cancel()
						_, err := archive.RecordLog(ctx, s, s.path("app.log"), s.path("r.jsonl"), archive.Options{Follow: true, RotatedFiles: s.path(pattern)})
						wantError(s.t, err, context.DeadlineExceeded)
					}
					follow()
					for log := 1; log <= 3; log++ {
						s.rotate(naming.Name(last, log, 0), fmt.Sprintln("day", log+1))
					}
					follow()
					want(s.t, logtest.SeriesOf(s.t, s.path("r.jsonl")), "first rotated rotated rotated")
					want(s.t, bytes.Contains(must(os.ReadFile(s.path("r.jsonl.links"))), []byte("numbering")), false)
					if v := s.verify(always); !naming.Unordered || v.Code != audit.CodeLogUnordered {
						expect(s.t, v, record.Valid)
					}
				})
			})
		}
	}
}

func TestARingOfNamesThatWrapsDuringAnOutageSignsNoRestart(t *testing.T) {
	tier.Need(t, tier.Slow)
	atSite(t, func(s site) {
		s.log("app.log", "a\n")
		stop := s.follow()
		s.rotate("app.log.1", "b\n")
		s.rotate("app.log.2", "c\n")
		stop()
		s.rotate("app.log.3", "d\n")
		s.rotate("app.log.1", "e\n")
		stop = s.follow()
		s.log("app.log", "f\n")
		stop()
		want(s.t, logtest.SeriesOf(s.t, s.path("r.jsonl")), "first rotated rotated rotated rotated")
		want(s.t, s.verify(always).Result, record.Valid)
	})
}

func TestAnErasureIsNoRestart(t *testing.T) {
	tier.Need(t, tier.Slow)
	for _, c := range []struct {
		log                int
		lines, text        string
		stopped, stateless bool
	}{
		{1, "2", "a\nx\n", false, false},
		{2, "1", "x\nd\n", true, false},
		{2, "1", "x\nd\n", true, true},
		{1, "1 2", "x\nx\n", false, false},
	} {
		atSite(t, func(s site) {
			s.log("app.log", "a\nb\n")
			stop, since := s.follow(), time.Now()
			s.rotate("app.log-20260301", "c\nd\n")
			s.rotate("app.log-20260302", "")
			if c.stopped {
				stop()
			}
			if c.stateless {
				check(os.Remove(s.path("r.jsonl.state")))
			}
			check(archive.Erase(s.t.Context(), s.receipts(c.log), strings.Fields(c.lines)...))
			write(s.path(fmt.Sprint("app.log-2026030", c.log)), []byte(c.text))
			if c.stopped {
				stop = s.follow()
			}
			synctest.Sleep(40 * time.Second)
			s.log("app.log", "e\n")
			stop()
			want(s.t, logtest.SeriesOf(s.t, s.path("r.jsonl")), "first rotated rotated")
			want(s.t, s.verify(audit.Period{Since: since}).Result == record.NotValid, false)
			if c.lines == "1 2" {
				expect(s.t, s.verify(always), record.NotProved, record.CodeAllErased, record.CodeErased)
			} else {
				expect(s.t, s.verify(always), record.Valid, record.CodeErased)
			}
		})
	}
}

func TestLaterLinesCoverLateOnes(t *testing.T) {
	tier.Need(t, tier.Slow)
	const old = "app.log-20260301"
	for _, c := range []struct{ goesOn, stateless bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		goesOn := c.goesOn // whether log 2 gets another line
		atSite(t, func(s site) {
			s.log("app.log", "a\n")
			stop := s.follow()
			s.rotate(old, "b\n")
			period := audit.Period{Since: time.Now()}
			var before [][2][]byte
			for range 2 {
				before = append(before, [2][]byte{must(os.ReadFile(s.path(old))), must(os.ReadFile(s.receipts(1)))})
				s.log(old, "late\n")
			}
			period.Until = time.Now()
			stop()
			if c.stateless {
				check(os.Remove(s.path("r.jsonl.state")))
			}
			stop = s.follow()
			if goesOn {
				s.log("app.log", "c\n")
			} else {
				s.rotate("app.log-20260302", "c\n")
			}
			stop()
			expect(s.t, s.verify(period), record.Valid, audit.CodeLogContinued)
			for _, files := range slices.Backward(before) {
				write(s.path(old), files[0])
				write(s.receipts(1), files[1])
				want(s.t, s.verify(period).Code, audit.CodeLogCut)
				want(s.t, s.verify(always).Code, audit.CodeLogCut)
			}
			check(errors.Join(os.Remove(s.path(old)), os.Remove(s.receipts(1))))
			expect(s.t, s.verify(period), record.Valid, audit.CodeLateLinesUnchecked)
			expect(s.t, s.verify(always), record.Valid) // as after retention
			check(archive.Erase(s.t.Context(), s.path("r.jsonl"), map[bool]string{false: "1", true: "2"}[goesOn]))
			if goesOn { // the only line after the period is erased, so it may have been a late one
				expect(s.t, s.verify(period), record.NotProved, audit.CodePeriodOpen, record.CodeErased)
			} else {
				want(s.t, s.verify(period).Code, audit.CodeLateLinesUnchecked)
			}
		})
	}
}

func TestEarlierLateLinesOfAnotherLogDoNotHideARemoval(t *testing.T) {
	tier.Need(t, tier.Slow)
	name := func(log int) string { return fmt.Sprint("app.log-2026030", log) }
	atSite(t, func(s site) {
		s.log("app.log", "a\n")
		stop := s.follow()
		defer stop()
		s.rotate(name(1), "b\n")
		s.rotate(name(2), "c\n")
		s.log(name(2), "late\n")
		s.rotate(name(3), "d\n")
		for log := 4; log <= 6; log++ {
			s.rotate(name(log), fmt.Sprintln("log", log+1))
			period := audit.Period{Since: time.Now()}
			text, receipts := must(os.ReadFile(s.path(name(1)))), must(os.ReadFile(s.receipts(1)))
			s.log(name(1), "late\n")
			period.Until = time.Now()
			s.log("app.log", "more\n")
			expect(s.t, s.verify(period), record.Valid, audit.CodeLogContinued)

			cut := site{s.Validator, s.t, s.t.TempDir()}
			check(os.CopyFS(cut.dir, os.DirFS(s.dir)))
			write(cut.path(name(1)), text)
			write(cut.receipts(1), receipts)
			want(s.t, cut.verify(period).Code, audit.CodeLogCut)
		}
	})
}

func TestReceiptFilesAndCopiesAreAsPrivateAsTheirLog(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs the permissions of Unix")
	}
	atSite(t, func(s site) {
		mode := func(name string) fs.FileMode { return must(os.Stat(s.path(name))).Mode().Perm() }
		s.log("app.log", "a\n")
		stop := s.follow()
		must(audit.HandOver(s.t.Context(), audit.Pair{Receipt: s.path("r.jsonl"), Log: s.path("app.log")}, audit.Pair{Receipt: s.path("x"), Log: s.path("y")}))
		want(s.t, mode("r.jsonl")|mode("r.jsonl.links")|mode("x")|mode("x.links")|mode("y"), 0o600)
		check(os.Chmod(s.path("r.jsonl"), 0o660))
		s.rotate("app.log.1", "b\n")
		want(s.t, strings.Count(stop(), "more users can read it"), 1)
		want(s.t, mode("r.jsonl"), 0o660)
	})
}
