package node

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

func TestPinIsDoubtedOnlyUntilHeadersHaveLedToIt(t *testing.T) {
	for state, wantsAdvice := range map[chainsync.State]bool{{}: true, {Claimed: true}: true, {Proven: true}: false} {
		if why := describePinWait(chain.Hash{1}, state, nil, "check the hash"); strings.Contains(why, "check the hash") != wantsAdvice {
			t.Errorf("in the state %+v, got %q", state, why)
		}
	}
}

func TestOnlyTheFirstRefusedPeersAreNamed(t *testing.T) {
	peers := []chainsync.Peer{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}}
	for count, want := range map[int]string{1: "peer ", 3: "the peers ", 4: "4 peers, including "} {
		got := describeRefused(peers[:count])
		if !strings.HasPrefix(got, want) || strings.Count(got, "at height") != min(count, 3) {
			t.Errorf("%d peers: got %q", count, got)
		}
	}
}
