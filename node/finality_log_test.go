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
