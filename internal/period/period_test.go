package period

import (
	"testing"
	"time"
)

func TestATimeIsAsLongAsItsLastUnit(t *testing.T) {
	for text, want := range map[string]string{
		"2026":                       "2025-12-31T23:00:00Z 2026-12-31T23:00:00Z",
		"2024-2":                     "2024-01-31T23:00:00Z 2024-02-29T23:00:00Z",
		"2026-12-31":                 "2026-12-30T23:00:00Z 2026-12-31T23:00:00Z",
		"2026-03-31 9:30":            "2026-03-31T08:30:00Z 2026-03-31T08:31:00Z",
		"2026-03-31 14:30:59 UTC":    "2026-03-31T14:30:59Z 2026-03-31T14:31:00Z",
		"2026-03-31t14:30:00.5z":     "2026-03-31T14:30:00.5Z 2026-03-31T14:30:00.501Z",
		"2026-03-31T14:30:00-05:30":  "2026-03-31T20:00:00Z 2026-03-31T20:00:01Z",
		"2026-03-31T14:30:00 02:00":  "2026-03-31T12:30:00Z 2026-03-31T12:30:01Z",
		"2026-03-31 14:30:00 +0200":  "2026-03-31T12:30:00Z 2026-03-31T12:30:01Z",
		"2026-03-31T00:00:00.123456": "2026-03-30T23:00:00.123Z 2026-03-30T23:00:00.124Z",
	} {
		p, err := Parse(text, time.FixedZone("", 3600))
		if got := p.Start.UTC().Format(time.RFC3339Nano) + " " + p.End.UTC().Format(time.RFC3339Nano); err != nil || got != want {
			t.Errorf("%s: want %s, got %s, %v", text, want, got, err)
		}
	}
	for _, text := range []string{"", "march", "31.03.2026", "03/04/2026", "2026-02-30", "2026-31-03", "2026-00", "2026-03-31 24:00", "1798223000000"} {
		if p, err := Parse(text, time.UTC); err == nil {
			t.Errorf("%q: got %v", text, p)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("2026-03-31T14:30:00.5+02:00")
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := Parse(text, time.UTC); err == nil && !p.Start.Before(p.End) {
			t.Errorf("%q is %v", text, p)
		}
	})
}
