package node

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

func TestLogNamesMissingValidatorsOnceUnlessTheyAreStillFounding(t *testing.T) {
	var out strings.Builder
	l := finalityLog{log: slog.New(slog.NewTextHandler(&out, nil)), missing: map[chain.Address]bool{}, failing: map[string]int{}}
	f := &health.Facts{Self: "N", Finality: &health.Finality{Lag: time.Hour, Validators: []health.Validator{
		{Address: "E", Name: "east", Power: 1, Missing: "silent"},
		{Address: "N", Name: "north", Power: 1},
		{Address: "W", Name: "west", Power: 1, Missing: "silent"},
	}}}
	for _, awaited := range [][]string{{"west", "east"}, {"west", "east"}, nil, nil} {
		l.update(f, awaited)
	}
	want := `^.*INFO msg="waiting for the other founders to connect" names="east and west"
.*WARN msg="a validator is missing" validator=E also=W names="east and west" .*
.*WARN msg="blocks cannot become final" .*do not vote: east, west.*
$`
	if !regexp.MustCompile(want).MatchString(out.String()) {
		t.Errorf("got\n%s", &out)
	}
}

// logOf returns what one update logs about some validators.
func logOf(awaited []string, validators ...health.Validator) string {
	var out strings.Builder
	l := finalityLog{log: slog.New(slog.NewTextHandler(&out, nil)), missing: map[chain.Address]bool{}, failing: map[string]int{}}
	l.update(&health.Facts{Self: "N", Finality: &health.Finality{Lag: time.Hour, Validators: validators}}, awaited)
	return out.String()
}

func TestOneAbsentValidatorDoesNotHideAnother(t *testing.T) {
	crashed := health.Validator{Address: "E", Name: "east", Power: 1, Missing: "disconnected"}
	mute := health.Validator{Address: "S", Name: "south", Power: 1, Missing: "silent", Connected: true}
	late := health.Validator{Address: "W", Name: "west", Power: 1, Missing: "silent"}
	const aboutEast = "validator=E names=east reason=disconnected"
	if got := logOf([]string{"west"}, crashed, mute, late); !strings.Contains(got, aboutEast) || strings.Count(got, "WARN") != 1 {
		t.Errorf("want a warning about east alone while west is awaited, got\n%s", got)
	}
	if got := logOf(nil, crashed, mute); !strings.Contains(got, aboutEast) || !strings.Contains(got, "validator=S names=south reason=silent") {
		t.Errorf("want a warning for each cause, got\n%s", got)
	}
}

func TestLogTellsValidatorsOfOneNameApart(t *testing.T) {
	got := logOf(nil,
		health.Validator{Address: "E", Name: "debian", Power: 1, Missing: "silent"},
		health.Validator{Address: "N", Name: "north", Power: 1},
		health.Validator{Address: "W", Name: "debian", Power: 1, Missing: "silent"})
	if strings.Contains(got, "debian") || !strings.Contains(got, "validator=E also=W") || !strings.Contains(got, "do not vote: E, W") {
		t.Errorf("want addresses in place of the name, got\n%s", got)
	}
}

func TestLogHasOneOrderAndThePluralForSeveralValidators(t *testing.T) {
	got := logOf(nil,
		health.Validator{Address: "A", Name: "west", Power: 1, Missing: "it is silent"},
		health.Validator{Address: "B", Name: "east", Power: 1, Missing: "it left"})
	const want = `names="east and west" reason="east: it left" hint="tell their operators"`
	if !strings.Contains(got, want) || !strings.Contains(got, "do not vote: east, west") {
		t.Errorf("got\n%s", got)
	}
}
