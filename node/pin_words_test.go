package node

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

func TestPinIsDoubtedOnlyUntilHeadersHaveLedToIt(t *testing.T) {
	for state, wantsAdvice := range map[chainsync.State]bool{{}: true, {Claimed: true}: true, {Proven: true}: false} {
		if why := describePinWait(chain.Hash{1}, state); strings.Contains(why, "check the hash") != wantsAdvice {
			t.Errorf("in the state %+v, got %q", state, why)
		}
	}
}
