package node

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/p2p"
)

func TestOnlyValidatorsWithSignsOfFailureAreMissing(t *testing.T) {
	now := time.Now()
	ago := func(minutes int) time.Time { return now.Add(-time.Duration(minutes) * time.Minute) }
	connected, never := p2p.Peer{Handshaked: true, Connected: ago(100)}, time.Time{}
	left := p2p.Peer{Handshaked: true, Connected: ago(100), DisconnectedAt: ago(5)}
	for name, row := range map[string]struct {
		voted, newest time.Time
		peer          p2p.Peer
		want          string
	}{
		"idle":                     {ago(50), ago(50), connected, ""},
		"idle, behind other nodes": {ago(50), ago(50), p2p.Peer{}, ""},
		"nobody has voted":         {never, never, p2p.Peer{}, ""},
		"votes through others":     {ago(2), ago(2), left, ""},
		"restarting":               {ago(50), ago(50), p2p.Peer{Handshaked: true, DisconnectedAt: ago(0)}, ""},
		"back":                     {ago(50), ago(3), p2p.Peer{Handshaked: true, Connected: ago(2)}, ""},
		"stopped":                  {ago(50), ago(50), left, "disconnected 5m0s ago"},
		"connected, but silent":    {ago(50), ago(3), connected, "not voted for 50m0s"},
		"gone before the start":    {never, ago(100), p2p.Peer{}, "not voted for 1h40m0s"},
	} {
		if got := whyMissing(row.voted, row.peer, row.newest, ago(100), now); (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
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
		if got := whyAwaited(row.voted, p2p.Peer{Connected: row.connected}, row.waiting, ago(999), now); (got != "") != row.missing {
			t.Errorf("%s: want missing %t, got %q", name, row.missing, got)
		}
	}
}
