package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The thief floods through the administrator's own node, which makes no blocks. Its link needs
// several slots for what waits to be sent.
func TestRevocationPassesAFloodBetweenNodes(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Nodes, cfg.Chain.MaxBlockBytes, cfg.Chain.MaxDataBytes = 5, 1<<20, 2048
		named := foundOrganisations(&cfg.Chain)
		l := &life{Sim: New(t, cfg), organisations: named}
		l.team = l.Nodes[:4]
		l.awaitNewFinal(time.Minute, l.Nodes...)
		l.addWriters()
		l.awaitNewFinal(time.Minute, l.Nodes...)
		own, thief := l.Nodes[4], l.spare[0]
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1100 * time.Millisecond))) // early in a slot
		for range 4000 {
			must(l.submit(own, thief, chain.Transaction{Data: strings.Repeat("x", 2000)}))
		}
		time.Sleep(400 * time.Millisecond)
		height := l.Height()
		order := l.administer(own, thief.organisation, chain.RevokeWriterOrder(thief.address, 1))
		l.awaitFinal("the revocation", order)
		if at := must(l.team[0].Node.Store().Transaction(order)); at.Height > height+2 || at.Index != 0 {
			t.Errorf("the revocation is transaction %d of block %d, want the first of block %d at the latest", at.Index, at.Height, height+2)
		}
		l.await("empty pools", 5*time.Second, each(l.Nodes, func(n *Node) bool { return n.Ledger().Pool().Len() == 0 }))
	})
}
