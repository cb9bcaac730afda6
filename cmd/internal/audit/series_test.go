package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

var always audit.Period

func (r *recorder) erase(d, line int) {
	check(archive.Erase(context.Background(), r.receiptPath(d), fmt.Sprint(line)))
}

func says(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in: %s", part, text)
		}
	}
}

func TestSeriesSaysFromWhenToWhenItIsUnbroken(t *testing.T) {
	r := newRecorder(t, "logrotate").record(5).save()
	v := r.verify(t, always)
	expect(t, v.Verdict, record.Valid)
	says(t, v.Summary, `"app-log"`, string(address(writer)), "unbroken from 1 Mar 2026 00:00:00 UTC to 5 Mar 2026 18:00:00 UTC, with 20 lines in logs 1 to 5")
	for i, l := range v.Logs {
		if l.Number != uint64(i+1) || l.File != r.logPath(i+1) || l.Receipt != r.receiptPath(i+1) || l.Lines != 4 {
			t.Errorf("log %d: got %+v", i+1, l)
		}
	}
	for _, member := range []string{r.receiptPath(2), r.linksPath()} {
		if got := must(audit.Series(t.Context(), member, r.options(always))); got.Summary != v.Summary {
			t.Errorf("%s: got %s", member, got.Summary)
		}
	}
	says(t, r.verify(t, days(3, 4)).Summary, "logs 3 to 4")
	o := r.options(always)
	o.Path = ""
	expect(t, r.verifyWith(t, o).Verdict, record.Valid, record.CodeNotCompared)
}

func TestSeriesNamesEachFaultyDay(t *testing.T) {
	r := newRecorder(t, "dateext").record(9).save()
	r.remove(2)
	r.remove(3)
	r.writeLog(5, []string{"#Version: 1.0", "morning 5", "noon 50", "evening 5"})
	check(os.Remove(r.logPath(6)))
	r.cut(7)
	r.writeLog(8, r.logs[8].lines)
	r.writeLog(9, r.logs[7].lines)
	v := r.verify(t, always)
	expect(t, v.Verdict, record.NotValid, record.CodeDiffers, audit.CodeLogCut, audit.CodeLogMissing, audit.CodeLogMisnamed)
	for i, parts := range [][]string{
		{"log 5, recorded between 5 Mar", "line 3 of " + r.logPath(5)},
		{"log 7, recorded between 7 Mar"},
		{"logs 2 to 3, recorded between 1 Mar 2026 18:00:00 UTC and 4 Mar"},
		{"log 6, recorded between 6 Mar", r.receiptPath(6)},
		{r.logPath(8) + " has log 9"},
	} {
		says(t, v.Findings[i].Text, parts...)
	}
	expect(t, r.verify(t, days(4, 4)).Verdict, record.NotValid, audit.CodeLogMissing, audit.CodeLogMisnamed, audit.CodeOtherFile) // log 3 ran for a minute of that day
	expect(t, r.verify(t, audit.Period{Since: day(4).Add(time.Hour), Until: days(4, 4).Until}).Verdict, record.Valid, audit.CodeLogMisnamed, audit.CodeOtherFile)
}

func TestADeletionAtAnEndShowsOnlyAgainstAPeriod(t *testing.T) {
	r := newRecorder(t, "logrotate").record(6).save()
	r.remove(1)
	check(os.Remove(r.logPath(2)))
	r.removeAfter(4)
	v := r.verify(t, always)
	expect(t, v.Verdict, record.Valid)
	says(t, v.Summary+v.Basis, "in logs 3 to 4", "logs 1 to 2 are gone", "whether the newest lines or logs were removed")
	expect(t, r.verify(t, days(3, 3)).Verdict, record.Valid)
	expect(t, r.verify(t, days(2, 3)).Verdict, record.NotValid, audit.CodeLogMissing)
	expect(t, r.verify(t, days(1, 1)).Verdict, record.NotValid, audit.CodeLogMissing)
	expect(t, r.verify(t, days(3, 5)).Verdict, record.NotProved, audit.CodePeriodOpen)
	expect(t, r.verify(t, audit.Period{Since: day(6)}).Verdict, record.NotProved, audit.CodePeriodOpen)
	expect(t, r.save().verify(t, days(-9, -5)).Verdict, record.NotProved, audit.CodePeriodOpen)
}

func TestARestartIsNotValidUnlessItIsAccepted(t *testing.T) {
	for _, reason := range []loglink.StartReason{loglink.Lost, loglink.First} {
		r := newRecorder(t, "logrotate").record(2)
		r.begin(reason, "again")
		v := r.save().accepting(t, always, record.CodeErased)
		expect(t, v.Verdict, record.NotValid, record.CodeLogRestarted)
		says(t, v.Basis, "pass --accept log_restarted.")
		v = r.accepting(t, always, record.CodeLogRestarted)
		expect(t, v.Verdict, record.Valid, record.CodeLogRestarted)
		if len(v.Findings) != 1 || strings.Contains(v.Summary, "unbroken") {
			t.Errorf("want one finding and no claim, got %s", v.Summary)
		}
		expect(t, r.verify(t, days(1, 1)).Verdict, record.Valid)
		expect(t, r.verify(t, days(2, 2)).Verdict, record.NotValid, record.CodeLogRestarted) // a file of that day may be lost
		check(os.Remove(r.logPath(2)))
		expect(t, r.accepting(t, always, record.CodeLogRestarted).Verdict, record.NotValid, audit.CodeLogMissing, record.CodeLogRestarted)
		v = r.verify(t, always)
		expect(t, v.Verdict, record.NotValid, audit.CodeLogMissing, record.CodeLogRestarted)
		want(t, strings.Contains(v.Basis, "--accept"), false)
	}
}

func TestNoFindingOfALogHidesAnother(t *testing.T) {
	r := newRecorder(t, "logrotate").record(1)
	r.begin(loglink.Lost, "again", "secret")
	r.add(2, 18, "more")
	r.save().erase(2, 2)
	r.writeLog(2, []string{"again", "", "more", "unread"})
	expect(t, r.accepting(t, audit.Period{Until: day(2).Add(time.Hour)}, record.Acceptable()...).Verdict, record.Valid, record.CodeLogRestarted, record.CodeErased)
	r.unlink(r.logs[1].start) // the salts still have the mark
	expect(t, r.accepting(t, always, record.Acceptable()...).Verdict, record.NotProved, record.CodeLogGrown, audit.CodeStartUnproved, record.CodeLogRestarted, record.CodeErased)
}

func TestLateLinesAreAReservationOnceTheyAreRecorded(t *testing.T) {
	r := newRecorder(t, "logrotate").record(3).save()
	r.writeLog(1, append(r.logs[0].lines, "late", "later"))
	expect(t, r.verify(t, always).Verdict, record.NotProved, record.CodeLogGrown, audit.CodeLogContinued)
	r.add(1, 2*24+19, "late", "later")
	r.record(1).save()
	v := r.verify(t, always)
	expect(t, v.Verdict, record.Valid, audit.CodeLogContinued)
	says(t, v.Summary, "lines 5 to 6 of "+r.logPath(1), "3 Mar 2026 19:00:00")
	check(os.Remove(r.logPath(1)))
	expect(t, r.verify(t, days(3, 3)).Verdict, record.NotValid, audit.CodeLogMissing, audit.CodeLogContinued)
	r.save().remove(2)
	r.unlink(r.logs[0].end)
	expect(t, r.verify(t, days(1, 2)).Verdict, record.NotValid, audit.CodeLogMissing) // the late lines do not close the period
}

func TestLinksNeedTheirReceipts(t *testing.T) {
	r := newRecorder(t, "logrotate").record(3)
	r.save().unlink(r.logs[1].start)
	expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeStartUnproved)
	r.save().unlink(r.logs[0].end)
	expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeEndUnproved)
	r.save().remove(3)
	expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeNoSuccessor)
	expect(t, r.verify(t, days(1, 2)).Verdict, record.Valid, audit.CodeLateLinesUnchecked)
	check(os.Remove(r.save().linksPath()))
	expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeStartUnproved)
	for _, state := range []string{"missing", "empty"} {
		if got := r.verify(t, always).Summary; !strings.Contains(got, r.linksPath()+", which is "+state) {
			t.Errorf("want the links file named as %s, got %s", state, got)
		}
		write(r.linksPath(), nil)
	}

	links := string(must(os.ReadFile(r.save().linksPath())))
	write(r.linksPath(), []byte("\uFEFFjunk\r\n"+strings.ReplaceAll(links+links, "\n", "\r\n")+`{"cut`))
	expect(t, r.verify(t, always).Verdict, record.Valid)
	write(r.linksPath(), []byte(strings.Replace(links, `\"number\":2`, `\"number\":7`, 1)))
	expect(t, r.verify(t, always).Verdict, record.NotValid, record.CodeDamaged, audit.CodeStartUnproved)

	start := must(record.ParseReceipt([]byte(r.logs[0].start))).Transaction.Data
	r.logs[0].start = string(r.send(stranger, day(4), start).Canonical()) + "\n"
	expect(t, r.save().verify(t, always).Verdict, record.NotProved, audit.CodeStartUnproved)
}

func TestARunningLogIsValidForAPeriodThatHasEnded(t *testing.T) {
	r := newRecorder(t, "logrotate").record(2)
	r.seal(r.logs[1], []string{"waits"})
	r.save().writeLog(2, append(r.logs[1].lines, "unread"))
	if v := r.verify(t, always); v.Result != record.NotProved || v.Code != record.CodeLogGrown {
		t.Errorf("want a grown log, got %s", v.Summary)
	}
	untilNoon := audit.Period{Until: day(2).Add(12 * time.Hour)}
	expect(t, r.verify(t, untilNoon).Verdict, record.Valid)
	r.writeLog(2, r.logs[1].lines[1:])
	if v := r.verify(t, untilNoon); v.Code != record.CodeDiffers {
		t.Errorf("want a changed log, got %s", v.Summary)
	}
}

func TestSeriesPassesOnDemands(t *testing.T) {
	r := newRecorder(t, "logrotate").record(2).save()
	r.erase(1, 1)
	expect(t, r.verify(t, always).Verdict, record.NotValid, record.CodeErased)
	with := func(change func(*audit.SeriesOptions)) audit.Verdict {
		o := r.options(always)
		o.Accept = []record.Code{record.CodeErased}
		change(&o)
		return r.verifyWith(t, o).Verdict
	}
	expect(t, with(func(o *audit.SeriesOptions) { o.From, o.Subject = "", "app-log" }), record.Valid, record.CodeErased)
	for code, change := range map[record.Code]func(*audit.SeriesOptions){
		record.CodeErased:          func(o *audit.SeriesOptions) { o.Complete = true },
		record.CodeWrongSender:     func(o *audit.SeriesOptions) { o.From = address(stranger) },
		record.CodeSubjectUnproved: func(o *audit.SeriesOptions) { o.Subject = "other" },
		record.CodeStatusUnknown:   func(o *audit.SeriesOptions) { o.Current = true },
		record.CodeNoTrust:         func(o *audit.SeriesOptions) { o.Genesis = nil },
	} {
		if v := with(change); v.Result == record.Valid || v.Code != code {
			t.Errorf("want %s, got %s: %s", code, v.Code, v.Summary)
		}
	}
}

func TestANewKeyBeginsANewSeries(t *testing.T) {
	r := newRecorder(t, "logrotate").record(1)
	r.key = stranger
	r.begin(loglink.First, "with a new key")
	o := r.save().options(always)
	o.From = ""
	v := r.verifyWith(t, o)
	expect(t, v.Verdict, record.Valid, audit.CodeOtherSender)
	says(t, v.Summary, string(address(stranger)), r.receiptPath(1))
	o.Period.Since = day(2).Add(time.Minute)
	expect(t, r.verifyWith(t, o).Verdict, record.Valid)
	expect(t, r.verify(t, audit.Period{Until: day(1).Add(time.Hour)}).Verdict, record.Valid)
}

func utf16LE(text string) (encoded []byte) {
	for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
		encoded = append(encoded, byte(unit), byte(unit>>8))
	}
	return encoded
}

func TestSeriesFindsLogsInOrdinaryForms(t *testing.T) {
	r := newRecorder(t, "dated").record(4).save()
	text := func(d int) string { return strings.Join(r.logs[d-1].lines, "\r\n") }
	write(r.logPath(1), utf16LE(text(1)))
	write(r.logPath(2), []byte("\uFEFF"+text(2)))
	writeText(r.logPath(3)+".gz", r.logs[2].lines) // gzip has not removed the original yet
	write(filepath.Join(r.dir, "logs", "web-2026-03-05.log"), nil)
	_ = os.Symlink(r.logPath(4), filepath.Join(r.dir, "logs", "web.log")) // Windows may refuse it
	expect(t, r.verify(t, always).Verdict, record.Valid)
	o := r.options(always)
	o.Path = r.dir // which has the receipt files too
	expect(t, r.verifyWith(t, o).Verdict, record.Valid)

	writeText(filepath.Join(r.dir, "logs", "web-2026-03-05.log"), []string{"not recorded yet"})
	expect(t, r.verify(t, always).Verdict, record.NotProved, audit.CodeLogUnrecorded)
	expect(t, r.verify(t, days(1, 3)).Verdict, record.Valid, audit.CodeOtherFile)
	check(os.Remove(r.save().logPath(2)))
	write(r.logPath(2)+".zip", []byte("PK\x03\x04 and so on"))
	expect(t, r.verify(t, always).Verdict, record.NotProved, record.CodeUnreadable)
}

func TestSeriesAcceptsAHardLinkToTheCurrentFile(t *testing.T) {
	r := newRecorder(t, "dated").record(4).save()
	check(os.Link(r.logPath(4), filepath.Join(r.dir, "logs", "web.log")))
	expect(t, r.verify(t, always).Verdict, record.Valid)
}

func TestSeriesRefusesWhatIsNoSeries(t *testing.T) {
	r := newRecorder(t, "logrotate").record(1).save()
	for path, want := range map[string]string{r.dir: "is a directory", r.logPath(1): "not the receipt file of a log", r.logPath(1) + "x": "app.logx"} {
		_, err := audit.Series(t.Context(), path, r.options(always))
		says(t, fmt.Sprint(err), want)
	}
	o := r.options(always)
	o.Path = r.logPath(1)
	_, err := audit.Series(t.Context(), r.receiptPath(1), o)
	says(t, fmt.Sprint(err), "is not a directory")
}

func TestHandOverCopiesAValidPairOfARunningLog(t *testing.T) {
	r := newRecorder(t, "logrotate").record(3)
	running := r.logs[2]
	check(running.writer.Add(&record.Leaf{Line: []byte("pay 1"), Unended: true}))
	r.prove(running, day(3).Add(20*time.Hour), r.seal(running, nil))
	check(running.writer.AddAgain(&record.Leaf{Line: []byte("pay 100")}))
	r.seal(running, nil)
	r.save()
	proved := strings.Join(running.lines, "\r\n") + "\r\npay 1"
	for _, log := range [][]byte{[]byte(proved + "00\r\nunread\r\n"), utf16LE(proved + "00\r\n")} {
		write(r.logPath(3), log)
		for d, want := range map[int]string{1: strings.Join(r.logs[0].lines, "\n") + "\n", 3: proved} {
			dir := t.TempDir()
			to := audit.Pair{Receipt: filepath.Join(dir, "audit.jsonl"), Log: filepath.Join(dir, "audit.log")}
			h := must(audit.HandOver(t.Context(), audit.Pair{Receipt: r.receiptPath(d), Log: r.logPath(d)}, to))
			if got := must(os.ReadFile(to.Log)); string(got) != want || h.Lines != uint64(strings.Count(strings.TrimSpace(want), "\n")+1) {
				t.Errorf("day %d: got %d lines: %q", d, h.Lines, got)
			}
			if l := r.logs[d-1]; string(must(os.ReadFile(h.Links))) != l.start+l.end {
				t.Errorf("day %d: want only its own links", d)
			}
			o := r.options(audit.Period{Until: day(d).Add(time.Hour)})
			o.Path = dir
			expect(t, must(audit.Series(t.Context(), to.Receipt, o)).Verdict, record.Valid)
			if v := must(archive.Verify(t.Context(), to.Receipt, to.Log, archive.VerifyOptions{Options: o.Options})); v.Code != record.CodeValid {
				t.Errorf("day %d: got %s", d, v.Summary)
			}
		}
	}
}

func TestHandOverLeavesNothingOfAnotherLog(t *testing.T) {
	r := newRecorder(t, "logrotate").record(1).save()
	whole, dir := must(os.ReadFile(r.logPath(1))), t.TempDir()
	for _, log := range [][]byte{nil, whole[:20], bytes.Replace(whole, []byte("evening 1"), []byte("evening 10"), 1)} {
		write(r.logPath(1), log)
		_, err := audit.HandOver(t.Context(), audit.Pair{Receipt: r.receiptPath(1), Log: r.logPath(1)}, audit.Pair{Receipt: filepath.Join(dir, "a"), Log: filepath.Join(dir, "b")})
		if left := must(os.ReadDir(dir)); !errors.Is(err, audit.ErrOtherLog) || len(left) > 0 {
			t.Errorf("%q: got %v and the files %v", log, err, left)
		}
	}
}

func TestDatesAreComparedAcrossDirectoriesAndSpellings(t *testing.T) {
	r := newRecorder(t, "dateext").record(5)
	for _, layout := range []string{"old/app.log-20060102", "app.log.2006-01-02"} {
		named := func(d int) string { return filepath.Join(r.dir, "logs", day(d).Format(layout)) }
		check(os.Remove(r.save().logPath(2)))
		writeText(named(2), r.logs[1].lines)
		expect(t, r.verify(t, days(2, 3)).Verdict, record.Valid)
		check(os.Rename(named(2), named(3)))
		check(os.Rename(r.logPath(3), r.logPath(2)))
		expect(t, r.verify(t, days(2, 3)).Verdict, record.Valid, audit.CodeLogMisnamed)
	}
}

func TestOnlyZerosAfterTheRunningLogAreNoLine(t *testing.T) {
	r := newRecorder(t, "logrotate").record(2)
	with := func(d int, end string) audit.Verdict {
		write(r.save().logPath(d), []byte(strings.Join(r.logs[d-1].lines, "\n")+"\n"+end))
		return r.verify(t, always).Verdict
	}
	for _, size := range []int{1, 2 << 20} {
		zeros := string(make([]byte, size))
		expect(t, with(2, zeros), record.Valid)
		for _, end := range []string{"x" + zeros, zeros + "x", "x\n" + zeros, zeros + "\n"} {
			expect(t, with(2, end), record.NotProved, record.CodeLogGrown)
		}
		expect(t, with(1, zeros), record.NotProved, record.CodeLogGrown, audit.CodeLogContinued)
	}
}

func TestTheAuditorsNumberingReplacesTheSignedOne(t *testing.T) {
	r := newRecorder(t, "log4j").record(4).save()
	o := r.options(always)
	expect(t, r.verifyWith(t, o).Verdict, record.Valid)
	o.Numbering = loglink.Descending
	expect(t, r.verifyWith(t, o).Verdict, record.Valid, audit.CodeLogMisnamed)
}

func TestAHeadingAloneDoesNotMakeARemovedLogAChangedOne(t *testing.T) {
	for reason, name := range map[loglink.StartReason]string{loglink.Rotated: "other.log", loglink.Lost: "app.log.1"} {
		r := newRecorder(t, "logrotate").record(1)
		r.begin(reason, "#Version: 1.0", "today")
		check(os.Remove(r.save().logPath(1)))
		r.writeLog(2, append(r.logs[1].lines, "unread"))
		writeText(filepath.Join(r.dir, "logs", name), []string{"#Version: 1.0", "never recorded"})
		if v := r.accepting(t, always, record.CodeLogRestarted); v.Code != record.CodeLogGrown {
			t.Errorf("%s: got %s", name, v.Summary)
		}
		if v := r.verify(t, days(1, 1)); v.Code != audit.CodeLogMissing {
			t.Errorf("%s, with a period: got %s", name, v.Summary)
		}
	}
}

func TestTheFirstLineSaysThatAGrownLogHadEnded(t *testing.T) {
	r := newRecorder(t, "logrotate").record(2).save()
	r.writeLog(1, append(r.logs[0].lines, "late"))
	says(t, r.verify(t, always).Summary, "log 1 had ended on 2 Mar")
	r.unlink(r.logs[0].end)
	says(t, r.verify(t, always).Summary, "log 1 had ended on 2 Mar")
}

func TestUnprovedLinesDoNotHideTheOrganisation(t *testing.T) {
	r := newRecorder(t, "logrotate")
	p := r.rules.Params
	p.Organisations = map[string]chain.Address{"north": address(writer)}
	*r.ledger = *ledgerOf(p)
	for d := 1; d <= 2; d++ {
		r.record(1).save().writeLog(d, append(r.logs[d-1].lines, "unread"))
		says(t, r.verify(t, always).Summary, "(north)")
		says(t, r.verify(t, audit.Period{Until: day(d).Add(time.Hour)}).Summary, "(north) is unbroken")
	}
}
