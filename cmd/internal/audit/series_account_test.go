package audit_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// apartFrom demands that a verdict names each unrelated file, and removes the warnings about them, so
// that they cannot pass for the finding that a test expects.
func apartFrom(t testing.TB, v *audit.SeriesVerdict, unrelated []string) *audit.SeriesVerdict {
	t.Helper()
	for _, path := range unrelated {
		if !slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.File == path }) {
			t.Errorf("no finding names %s: %s", path, v.Summary)
		}
	}
	v.Findings = slices.DeleteFunc(v.Findings, func(f audit.Finding) bool {
		return f.Code == audit.CodeOtherFile && slices.Contains(unrelated, f.File)
	})
	v.Code = append(v.Findings, audit.Finding{Code: record.CodeValid})[0].Code
	return v
}

func TestOnlyTheAuditorLeavesOutAFile(t *testing.T) {
	r := newRecorder(t, "dateext").record(3).save()
	o := r.options(always)
	write(filepath.Join(o.Path, "empty.log"), nil)
	expect(t, r.verifyWith(t, o).Verdict, record.Valid)
	others := []string{filepath.Join(o.Path, "x", "app.jsonl.state"), filepath.Join(o.Path, "a.zip")}
	write(others[0], []byte("not the follower's"))
	write(others[1], []byte("PK\x03\x04"))
	if link := filepath.Join(o.Path, "link"); os.Symlink(t.TempDir(), link) == nil { // Windows may refuse it
		others = append(others, link)
	}
	expect(t, apartFrom(t, r.verifyWith(t, o), others).Verdict, record.Valid)
	o.ExcludeFiles = []string{"x/", "*.zip", "link"}
	v := r.verifyWith(t, o)
	expect(t, v.Verdict, record.Valid, record.CodeExcluded)
	says(t, v.Summary, "x/, *.zip, link")
	o.ExcludeFiles = append(o.ExcludeFiles, "*.gz")
	expect(t, r.verifyWith(t, o).Verdict, record.NotValid, audit.CodeLogMissing, record.CodeExcluded)
	o.ExcludeFiles = append(o.ExcludeFiles[:3], filepath.Base(r.logPath(1)))
	says(t, r.verifyWith(t, o).Basis, "excluded or gone")
}

func TestLinesWithoutAReceiptAccountForNoFile(t *testing.T) {
	r := newRecorder(t, "dateext").record(4)
	r.seal(r.logs[0], []string{"forged"})
	expect(t, r.save().verify(t, days(3, 3)).Verdict, record.Valid, audit.CodeOtherFile)
}

func TestASeriesThatBeginsWithinThePeriodDoesNotProveIt(t *testing.T) {
	r := newRecorder(t, "dateext").record(2).save()
	v := r.verify(t, days(0, 1))
	expect(t, v.Verdict, record.NotProved, audit.CodeBegunInPeriod)
	expect(t, r.verify(t, audit.Period{Since: v.Findings[0].Until, Until: days(0, 1).Until}).Verdict, record.Valid)
	says(t, v.Basis, "between 28 Feb 2026 00:00:00 UTC and 1 Mar 2026 23:59:59 UTC")
}

func TestMoreLateBatchesThanASaltCanCountAreAWarning(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := newRecorder(t, "dateext").record(2)
	for range 255 {
		r.add(1, 24+20, "late")
	}
	r.begin(loglink.Rotated, "morning 3").late = loglink.NewLate(2, 256) // the last one, of this day, was removed
	r.add(3, 18, "evening 3")
	v := r.save().verify(t, audit.Period{Since: day(3).Add(time.Hour)})
	expect(t, v.Verdict, record.Valid, audit.CodeLateLinesUnchecked)
	says(t, v.Summary, "logs 1 to 2", "only a node")
}

func TestALogInACompressionThatCannotBeReadIsNotCalledMissing(t *testing.T) {
	r := newRecorder(t, "lumberjack").record(2).save()
	path := r.logPath(1)
	write(path, []byte("\x8b\x00\x80"))
	for _, suffix := range []string{".br", ".lzma", ".zz", ".deflate", ".snappy", ".sz"} {
		check(os.Rename(path, r.logPath(1)+suffix))
		path = r.logPath(1) + suffix
		expect(t, r.verify(t, days(1, 1)).Verdict, record.NotProved, record.CodeUnreadable)
	}
}

func TestAChangedLogAloneInADatedDirectoryIsNoUnrelatedFile(t *testing.T) {
	r := newRecorder(t, "log4j months").record(5).save() // log 4 is the only one of April
	writeText(filepath.Join(r.dir, "logs", ".cache", "x"), r.logs[3].lines)
	r.writeLog(4, []string{"forged"})
	expect(t, r.verify(t, days(4, 4)).Verdict, record.NotProved, audit.CodeLogUnrecorded, audit.CodeLogMisnamed, audit.CodeLogUnordered)
}

func TestALinksFileMayBeIndented(t *testing.T) {
	r := newRecorder(t, "dateext").record(3).save()
	var indented bytes.Buffer
	for line := range bytes.Lines(must(os.ReadFile(r.linksPath()))) {
		indented.WriteString("{\n") // a damaged line
		check(json.Indent(&indented, line, "", "  "))
	}
	write(r.linksPath(), utf16LE(strings.ReplaceAll(indented.String(), "\n", "\r\n")))
	expect(t, r.verify(t, always).Verdict, record.Valid)
}

func TestADamagedOldestReceiptFileIsNamed(t *testing.T) {
	r := newRecorder(t, "dateext").record(3).save().keepLogs(2, 3)
	write(r.receiptPath(1), r.logs[0].file.Bytes()[1:])
	says(t, r.verify(t, always).Summary, r.receiptPath(1), "damaged")
}
