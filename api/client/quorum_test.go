package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestQuorumAfterABallot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		v := &Validators{Validators: []Validator{
			{Address: "own", Power: 1, Connected: true, LastVote: now},
			{Address: "peer", Power: 1, Connected: true, LastVote: now.Add(-5 * time.Second)},
			{Address: "behind a peer", Power: 1, LastVote: now},
			{Address: "gone", Power: 1, LastVote: now.Add(-5 * time.Second)},
		}}
		peers := []Peer{{ID: "new", State: PeerConnected}, {ID: "absent", State: PeerDisconnected}}
		for _, row := range []struct {
			who                   chain.Address
			power, online, needed uint64
		}{{"new", 1, 4, 4}, {"absent", 1, 3, 4}, {"gone", 0, 3, 3}, {"peer", 0, 2, 3}, {"gone", 3, 3, 5}} {
			online, needed := v.QuorumAfter(chain.Ballot{Validator: row.who, Power: row.power}, peers)
			if online != row.online || needed != row.needed {
				t.Errorf("%+v: got %d online and %d needed", row, online, needed)
			}
		}
	})
}

func TestMissingValidatorIsNotOnline(t *testing.T) {
	v := &Validators{Validators: []Validator{
		{Address: "own", Power: 1, Connected: true, LastVote: time.Now()},
		{Address: "connected", Power: 1, Connected: true, Missing: "it has not voted for 5m0s, and others have"},
	}}
	if online, needed := v.QuorumAfter(chain.Ballot{Validator: "own", Power: 2}, nil); online != 2 || needed != 3 {
		t.Errorf("got %d online and %d needed, want 2 and 3", online, needed)
	}
}

func TestValidatorBehindAHubStaysOnlineWhileTheChainIsIdle(t *testing.T) {
	voted := time.Now().Add(-time.Hour)
	for name, row := range map[string]struct {
		other  Validator
		online uint64
	}{
		"it took part in the last decision": {Validator{LastVote: voted}, 1},
		"it disconnected before that":       {Validator{LastVote: voted, Disconnected: voted.Add(-time.Minute)}, 1},
		"it has disconnected since":         {Validator{LastVote: voted, Disconnected: time.Now()}, 0},
		"the node has seen no vote at all":  {Validator{}, 0},
	} {
		row.other.Address = "other"
		v := &Validators{Validators: []Validator{row.other}}
		if online, _ := v.QuorumOf(chain.Validators{"other": 1}, nil); online != row.online {
			t.Errorf("%s: want %d online, got %d", name, row.online, online)
		}
	}
}
