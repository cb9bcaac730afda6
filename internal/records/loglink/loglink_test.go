package loglink_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

var (
	one, two       = chain.Hash{0: 1}, chain.Hash{0: 2}
	oneHex, twoHex = "01" + strings.Repeat("0", 62), "02" + strings.Repeat("0", 62)
	startData      = `{"first":"` + oneHex + `","name":"app-log","number":3,"numbering":"ascending","previous":"` + twoHex + `","reason":"rotated","type":"lp2p.log-start"}`
	endData        = `{"last":"` + twoHex + `","type":"lp2p.log-end"}`
)

func TestRecordsHaveTheBytesOfTheProtocol(t *testing.T) {
	start := loglink.Start{First: one, Name: "app-log", Number: 3, Numbering: loglink.Ascending, Previous: two, Reason: loglink.Rotated}
	if got, ok := loglink.ParseStart(startData); !ok || got != start || start.String() != startData {
		t.Errorf("read %+v, wrote %s", got, start)
	}
	end := loglink.End{Last: two}
	if got, ok := loglink.ParseEnd(endData); !ok || got != end || end.String() != endData {
		t.Errorf("read %+v, wrote %s", got, end)
	}
}

func TestAStartMustFitItsReason(t *testing.T) {
	for start, want := range map[loglink.Start]bool{
		{First: one, Number: 1, Reason: loglink.First}:                                 true,
		{First: one, Number: 2, Reason: loglink.Lost}:                                  true,
		{First: one, Number: 2, Previous: two, Reason: loglink.Lost}:                   true,
		{First: one, Number: 1, Reason: loglink.First, Name: strings.Repeat(`"`, 256)}: true,
		{First: one, Number: 1, Reason: loglink.First, Name: strings.Repeat("a", 257)}: false,
		{First: one, Number: 1, Reason: loglink.First, Name: "a\x1b"}:                  false,
		{First: one, Number: 2, Reason: loglink.Lost, Numbering: "up"}:                 false,
		{Number: 1, Reason: loglink.First}:                                             false,
		{First: one, Number: 2, Reason: loglink.First}:                                 false,
		{First: one, Number: 1, Previous: two, Reason: loglink.First}:                  false,
		{First: one, Number: 2, Reason: loglink.Rotated}:                               false,
		{First: one, Number: 1, Reason: loglink.Lost}:                                  false,
		{First: one, Number: 2, Previous: two, Reason: "moved"}:                        false,
	} {
		if _, got := loglink.ParseStart(start.String()); got != want {
			t.Errorf("%s: accepted = %v", start, got)
		}
	}
}

func TestAllReceiptFilesOfASeriesShareOneLinksFile(t *testing.T) {
	at := time.Date(2026, 3, 1, 0, 0, 4, 0, time.UTC)
	for _, name := range []string{"app.jsonl", "dir.d/app", "app.log.jsonl", ".jsonl"} {
		dated := loglink.DatedName(name, at)
		if undated, got, ok := loglink.ParseDatedName(dated); !ok || undated != name || !got.Equal(at) {
			t.Errorf("%s is read as %s at %v", dated, undated, got)
		}
		if want := name + ".links"; loglink.FileName(name) != want || loglink.FileName(dated) != want {
			t.Errorf("%s and %s have the links %s and %s", name, dated, loglink.FileName(name), loglink.FileName(dated))
		}
	}
}

func TestReadNamesEachDamagedLineAndGoesOn(t *testing.T) {
	var got []loglink.DamageError
	for _, err := range loglink.Read(strings.NewReader("\uFEFF{}\r\n\r\n{\"hea")) {
		damage, ok := errors.AsType[*loglink.DamageError](err)
		if !ok {
			t.Fatalf("got %v, want damage", err)
		}
		got = append(got, *damage)
	}
	if len(got) != 2 || got[0].Line != 1 || got[0].Cut || got[1].Line != 3 || !got[1].Cut {
		t.Errorf("got %+v", got)
	}
}

func FuzzLinks(f *testing.F) {
	f.Add(startData)
	f.Add(endData)
	f.Add(" " + endData)
	f.Fuzz(func(t *testing.T, data string) {
		if start, ok := loglink.ParseStart(data); ok && start.String() != data {
			t.Errorf("a second encoding of %s", start)
		}
		if end, ok := loglink.ParseEnd(data); ok && end.String() != data {
			t.Errorf("a second encoding of %s", end)
		}
		for link, err := range loglink.Read(strings.NewReader(data)) {
			if err == nil && (link.Start == nil) == (link.End == nil) {
				t.Errorf("line %d is not one record", link.Line)
			}
		}
	})
}

func TestTheMarkOfAnEndedLogKeepsTheOtherMarks(t *testing.T) {
	var plain, lost, counting [16]byte
	copy(lost[:], loglink.LostMark)
	loglink.NewLate(2, 3).Mark(&counting)
	for start, salt := range map[string][16]byte{"LATE\x00\x00": plain, "lostLT": lost, "LATE\x02\x03": counting} {
		marked := salt
		loglink.MarkEnded(&marked)
		keepsOthers := loglink.HasLostMark(marked) == loglink.HasLostMark(salt) && loglink.LateIn(marked) == loglink.LateIn(salt)
		if loglink.HasEndedMark(salt) || !loglink.HasEndedMark(marked) || !keepsOthers || string(marked[:len(start)]) != start {
			t.Errorf("%q has become %q", salt, marked)
		}
	}
}
