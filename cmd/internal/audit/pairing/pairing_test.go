package pairing_test

import (
	"os"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/internal/audit/pairing"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

func logOf(letters string) (l pairing.Log) {
	for _, line := range letters {
		l.Text = pairing.Text{Lines: l.Text.Lines + 1, Sum: l.Text.Sum<<8 | uint64(line)}
		l.Sample = append(l.Sample, uint64(line))
	}
	return l
}

func fileOf(entry string, logs []string) *pairing.File {
	path, letters, _ := strings.Cut(entry, "=")
	letters, isLink := strings.CutSuffix(letters, "@")
	f := &pairing.File{Path: path, Link: isLink, Name: logname.Parse(path), Text: logOf(letters).Text, Sample: logOf(letters).Sample}
	for _, log := range logs {
		if log == letters {
			f.Has = []pairing.Text{f.Text}
		} else if strings.HasPrefix(letters, log) {
			f.Extends = append(f.Extends, logOf(log).Text)
		}
	}
	return f
}

func describe(r pairing.Result) string {
	var words []string
	for _, m := range r.Matches {
		switch {
		case m.Similar:
			words = append(words, "~"+m.File.Path)
		case m.File != nil:
			words = append(words, m.File.Path)
		case m.StandIn != nil:
			words = append(words, "("+m.StandIn.Path+")")
		default:
			words = append(words, "-")
		}
	}
	for _, f := range r.Others {
		words = append(words, "+"+f.Path)
	}
	for _, d := range r.Disorders {
		words = append(words, map[bool]string{false: "!", true: "?"}[d.Unknown]+d.File.Path)
	}
	return strings.Join(words, " ")
}

func TestCasesArePairedAsWritten(t *testing.T) {
	text, err := os.ReadFile("testdata/cases.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range strings.Split(strings.ReplaceAll(string(text), "\r", ""), "\n\n")[1:] {
		lines := strings.Split(c, "\n")
		var logs []pairing.Log
		for letters := range strings.FieldsSeq(lines[1]) {
			logs = append(logs, logOf(letters))
		}
		var files []*pairing.File
		for entry := range strings.FieldsSeq(lines[2]) {
			files = append(files, fileOf(entry, strings.Fields(lines[1])))
		}
		if got := describe(pairing.Pair(logs, files, "")); got != lines[3] {
			t.Errorf("%s\ngot %s", c, got)
		}
	}
}

func TestAFileThatOnlyBeginsLikeAnEarlierLogIsNotTakenForTheRunningOne(t *testing.T) {
	texts := []string{"h", "ha", "hb"}
	var files []*pairing.File
	for entry := range strings.FieldsSeq("2026-12-30.log=h 2026-12-31.log=ha latest.log=hb error.log=hy") {
		files = append(files, fileOf(entry, texts))
	}
	others := pairing.Pair([]pairing.Log{logOf(texts[0]), logOf(texts[1]), logOf(texts[2])}, files, "").Others
	if len(others) != 1 || others[0].Path != "error.log" || others[0].After != -1 {
		t.Errorf("want error.log as a file without a place among the logs, got %+v", others)
	}
}

func TestAnUnrecordedRunHasItsPlaceAmongTheLogs(t *testing.T) {
	texts := []string{"ab", "cd"}
	for run, after := range map[string]int{"08-00": -1, "11-00": 0, "16-00": 1} {
		var files []*pairing.File
		for _, entry := range []string{"09-15/a.csv=ab", "14-05/a.csv=cd", run + "/a.csv=xy"} {
			files = append(files, fileOf("2026-11-30."+entry, texts))
		}
		others := pairing.Pair([]pairing.Log{logOf(texts[0]), logOf(texts[1])}, files, "").Others
		if len(others) != 1 || others[0].After != after {
			t.Errorf("want the run of %s after log %d, got %+v", run, after, others)
		}
	}
}
