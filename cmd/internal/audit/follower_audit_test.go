package audit_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// verifySeries is verify --series with the genesis file alone. since may be zero.
func verifySeries(t *testing.T, v *logtest.Validator, receiptFile, dir string, since time.Time, unrecorded ...string) *audit.SeriesVerdict {
	o := audit.SeriesOptions{Period: audit.Period{Since: since}}
	o.Genesis, o.Path = v.Genesis, dir
	for _, pattern := range []string{"app-error.*", "app2.log", "other.log", "days/web2-*"} {
		unrecorded = append(unrecorded, must(filepath.Glob(filepath.Join(dir, pattern)))...)
	}
	return apartFrom(t, must(audit.Series(t.Context(), receiptFile, o)), unrecorded)
}

// verify expects a warning about each file that the follower was not meant to record, or has named as lost.
func (s *followed) verify(since time.Time) *audit.SeriesVerdict {
	var unrecorded []string
	for i, f := range s.files {
		if f.path != "" && (i < s.before || f.unrecorded) {
			unrecorded = append(unrecorded, f.path)
		}
	}
	return verifySeries(s.t, s.Validator, s.receipt(), s.dir, since, unrecorded...)
}

// audit checks the verdict on what the follower has left. It may only have a reservation after a loss.
func (s *followed) audit(lost bool) {
	v := s.verify(time.Time{})
	if v.Code != record.CodeValid && (!lost || slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.Code != record.CodeLogRestarted })) {
		s.t.Fatalf("the untouched series is %s (%s): %s", v.Result, v.Code, v.Summary)
	}
	all := s.files[s.before:]
	kept := slices.DeleteFunc(slices.Clone(all), func(f *logFile) bool { return f.path == "" || f.unrecorded })
	if !slices.EqualFunc(v.Logs, kept, func(l audit.SeriesLog, f *logFile) bool {
		return l.File == f.path && l.Lines == uint64(strings.Count(f.text, "\n"))
	}) {
		s.t.Fatalf("want all lines of %d files, got %+v", len(kept), v.Logs)
	}
	if len(kept) < len(all) {
		want(s.t, s.verify(time.Unix(1, 0)).Code, audit.CodeLogMissing)
	}
	if v.Code == record.CodeValid {
		s.tamper(kept, v.Since.Add(time.Millisecond))
	}
}

// tamper checks that no edit of the logs in a period is plainly valid.
func (s *followed) tamper(logs []*logFile, since time.Time) {
	verdictAfter := func(edit func(texts []string)) record.Code {
		var texts []string
		for _, f := range logs {
			texts = append(texts, f.text)
		}
		edit(texts)
		for i, f := range logs {
			must(0, os.RemoveAll(f.path))
			if texts[i] != "" {
				logtest.AppendTo(f.path, texts[i]) // the check tells a compression by content, so it may be left out
			}
		}
		return s.verify(since).Code
	}
	want(s.t, verdictAfter(func([]string) {}), record.CodeValid)
	i := s.IntN(len(logs))
	edits := map[string]func([]string){
		"a changed line": func(texts []string) { texts[i] = strings.Replace(texts[i], " ", "!", 1) },
		"a removed line": func(texts []string) { _, texts[i], _ = strings.Cut(texts[i], "\n") },
		"a removed log":  func(texts []string) { texts[i] = "" },
	}
	if next := (i + 1) % len(logs); next != i {
		edits["two swapped logs"] = func(texts []string) { texts[i], texts[next] = texts[next], texts[i] }
	}
	if len(logs) > 2 {
		edits["reversed rotated logs"] = func(texts []string) { slices.Reverse(texts[:len(texts)-1]) }
	}
	for name, edit := range edits {
		if verdictAfter(edit) == record.CodeValid {
			s.t.Errorf("the series is plainly valid with %s (%s)", name, filepath.Base(logs[i].path))
		}
	}
}
