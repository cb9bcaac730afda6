package health

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
	"github.com/lp2pnode/lp2pnode/node/internal/usage"
)

// growing returns a ledger of four whose disk lasts for 100 days.
func growing(change func(*usage.Sample)) *Facts {
	f := &Facts{
		Params: chain.Params{Consensus: "authority", Organisations: map[string]chain.Address{"north": "a"}},
		Disk: Disk{Room: 100e9, MaxPace: time.Second, Validators: chain.Validators{"a": 1, "b": 1, "c": 1, "d": 1}, Week: usage.Sample{
			BytesPerDay: 1e9, PairsPerSecond: 1, Overhead: 0.2,
			Writers:   []usage.Share{{Name: "north", Fraction: 0.4}, {Name: "east", Fraction: 0.3}},
			Producers: []usage.Share{{Name: "a", Fraction: 0.34}},
		}},
	}
	change(&f.Disk.Week)
	return f
}

func TestAdviceOnGrowthFitsItsCause(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*usage.Sample)
	}{
		{"move the node", func(*usage.Sample) {}},
		{"ask north to record in batches", func(s *usage.Sample) { s.Writers[0].Fraction = 0.9 }},
		{"82% of the growth are pairs of blocks and not records: set --pace 1s", func(s *usage.Sample) { s.Overhead, s.PairsPerSecond, s.Writers[0].Fraction = 0.82, 17, 1 }},
		{"ask north", func(s *usage.Sample) { s.Overhead, s.Writers[0].Fraction = 0.84, 1 }}, // No pace is slower.
		{"validator a has made 90%", func(s *usage.Sample) { s.Producers[0].Fraction, s.Writers[0].Fraction = 0.9, 0.9 }},
	} {
		f := growing(c.change)
		notes := Notes(f)
		f.Disk.Growth = &blockwatch.Growth{Shares: []blockwatch.Share{{Producer: "a", Fraction: f.Disk.Week.Producers[0].Fraction}}}
		for _, got := range [][]Check{notes, Growth(f)} {
			if len(got) != 1 || !strings.HasPrefix(got[0].Fix, c.want) || !strings.Contains(got[0].Detail, "east (30%)") {
				t.Errorf("want the advice %q and the organisations, got %+v", c.want, got)
			}
		}
	}
}

func TestNoteComesHalfAYearAheadAndIsNoWarning(t *testing.T) {
	f := growing(func(*usage.Sample) {})
	if notes := Notes(f); len(notes) != 1 || !strings.Contains(notes[0].Detail, "1.0 GB a day of the last week, the disk is full in 100 days") || Growth(f) != nil {
		t.Errorf("got the notes %+v and the warnings %+v", notes, Growth(f))
	}
	f.Disk.Room = 184e9
	if notes := Notes(f); notes != nil {
		t.Errorf("184 days ahead: %+v", notes)
	}
}

func TestForecastNamesThePeriodThatWasMeasured(t *testing.T) {
	for age, want := range map[time.Duration]string{0: "week", time.Hour: "hour", 5 * time.Hour: "5 hours", 70 * time.Hour: "3 days"} {
		notes := Notes(&Facts{Disk: Disk{Room: 1e9, Week: usage.Sample{BytesPerDay: 1e8, Age: age}}})
		if len(notes) != 1 || !strings.Contains(notes[0].Detail, "a day of the last "+want+",") {
			t.Errorf("want a note about the last %s, got %+v", want, notes)
		}
	}
}
