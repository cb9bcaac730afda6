package p2p

import (
	"cmp"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestWhichDisconnectionsAreOutdated(t *testing.T) {
	const ephemeral = EphemeralAgent + "1"
	left := time.Date(2027, time.March, 14, 12, 0, 0, 0, time.UTC)
	for name, row := range map[string]struct {
		reason        reputation.Reason // closed unless it is given
		event         reputation.Event
		agent         string
		announced, at time.Duration // after the disconnection
		isConnected   bool
		lacksStatus   bool
		want          bool
	}{
		"announced again":           {announced: time.Second, want: true},
		"announced only before":     {announced: -time.Second, at: time.Hour},
		"pruned":                    {reason: reputation.ReasonPruned, announced: time.Second, want: true},
		"back from sleep":           {reason: reputation.ReasonNoAnswer, announced: time.Second, want: true},
		"never answered":            {reason: reputation.ReasonNoAnswer, lacksStatus: true, announced: time.Second},
		"on another chain":          {reason: reputation.ReasonOtherGenesis, announced: time.Second},
		"banned":                    {reason: reputation.ReasonBanned, announced: time.Second},
		"penalized":                 {event: reputation.EventPenalized, announced: time.Second},
		"its gossip was dropped":    {event: reputation.EventDropped, announced: time.Second},
		"about to be pruned":        {reason: reputation.ReasonPruned, isConnected: true, announced: time.Second},
		"ephemeral, and just gone":  {agent: ephemeral, at: time.Minute},
		"ephemeral, and long gone":  {agent: ephemeral, at: 2 * time.Minute, want: true},
		"ephemeral, and a culprit":  {agent: ephemeral, event: reputation.EventPenalized, at: time.Hour},
		"ephemeral, and still here": {agent: ephemeral, isConnected: true, at: time.Hour},
	} {
		p := Peer{Agent: row.agent, Kind: KindNode, Reason: cmp.Or(row.reason, reputation.ReasonClosed)}
		if row.lacksStatus {
			p.Kind = KindUnknown
		}
		p.Events = []reputation.PeerEvent{{Event: cmp.Or(row.event, reputation.EventDisconnected)}}
		if !row.isConnected {
			p.DisconnectedAt = left
		}
		if got := p.isOutdated(left.Add(row.announced), left.Add(row.at)); got != row.want {
			t.Errorf("%s: want %v, got %v", name, row.want, got)
		}
	}
}
