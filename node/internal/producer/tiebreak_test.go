package producer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func TestOnlyAConnectedNodeCausesABlockThatDecidesATie(t *testing.T) {
	own := chain.Head{Tip: chain.Cursor{Height: 1, Hash: chain.Hash{1}}}
	rival := chain.Head{Tip: chain.Cursor{Height: 1, Hash: chain.Hash{2}}}
	for name, row := range map[string]struct {
		peer p2p.Peer
		want bool
	}{
		"a node with another tip":   {p2p.Peer{Kind: p2p.KindNode, Head: rival}, true},
		"a node with the same tip":  {p2p.Peer{Kind: p2p.KindNode, Head: own}, false},
		"a node that has left":      {p2p.Peer{Kind: p2p.KindNode, Head: rival, DisconnectedAt: time.Unix(1, 0)}, false},
		"a reader with another tip": {p2p.Peer{Kind: p2p.KindReader, Head: rival}, false},
		"a peer without a status":   {p2p.Peer{}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var tie tiebreak
			tie.isDue(own, []p2p.Peer{row.peer})
			time.Sleep(firstTieWait)
			if got := tie.isDue(own, []p2p.Peer{row.peer}); got != row.want {
				t.Errorf("%s: want %t, got %t", name, row.want, got)
			}
		})
	}
}
