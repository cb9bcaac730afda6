package health

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyValidatorsWithSignsOfFailureAreMissing(t *testing.T) {
	now := time.Now()
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	connected, never := Sighting{IsPeer: true, Connected: ago(100)}, time.Time{}
	left := Sighting{Connected: ago(100), Disconnected: ago(5)}
	for name, row := range map[string]struct {
		voted, newest time.Time
		peer          Sighting
		want          string
	}{
		"idle":                     {ago(50), ago(50), connected, ""},
		"idle, behind other nodes": {ago(50), ago(50), Sighting{}, ""},
		"nobody has voted":         {never, never, Sighting{}, ""},
		"votes through others":     {ago(2), ago(2), left, ""},
		"restarting":               {ago(50), ago(50), Sighting{Disconnected: ago(0)}, ""},
		"back":                     {ago(50), ago(3), Sighting{IsPeer: true, Connected: ago(2), HasLapsed: true}, ""},
		"stopped":                  {ago(50), ago(50), left, "disconnected 5m0s ago"},
		"connected, but silent":    {ago(50), ago(3), Sighting{IsPeer: true, Connected: ago(100), HasLapsed: true}, "not voted for 50m0s"},
		"late for one decision":    {ago(50), ago(3), connected, ""},
		"gone before the start":    {never, ago(100), Sighting{}, "not voted for 1h40m0s"},
	} {
		row.peer.Voted = row.voted
		if got := (Timeline{Started: ago(100), NewestVote: row.newest, Now: now}).WhyMissing(row.peer); (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
			t.Errorf("%s: want %q, got %q", name, row.want, got)
		}
	}
}

func TestValidatorIsMissingIfABlockWaitsForItsVote(t *testing.T) {
	now := time.Now()
	ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
	for name, row := range map[string]struct {
		voted, connected, waiting time.Time
		missing                   bool
	}{
		"no block waits":     {ago(900), ago(999), time.Time{}, false},
		"silent":             {ago(91), ago(999), ago(90), true},
		"voted once":         {ago(90), ago(999), ago(90), false},
		"the block is new":   {ago(900), ago(999), ago(30), false},
		"it has just joined": {ago(900), ago(5), ago(90), false},
	} {
		if got := (Timeline{Started: ago(999), Waiting: row.waiting, Now: now}).WhyMissing(Sighting{Voted: row.voted, Connected: row.connected, IsPeer: true}); (got != "") != row.missing {
			t.Errorf("%s: want missing %t, got %q", name, row.missing, got)
		}
	}
}
