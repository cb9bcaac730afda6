package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// Node 0 is the bootstrap node. The next ones announce a port that is closed, as behind a router.
func TestSettledNodeFindsANewcomerThatCannotDialIt(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, c := range []struct{ hidden, open int }{{1, 0}, {3, 0}, {1, 2}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{Chain: ToyChain(1), Lean: true}
				cfg.Chain.RetargetWindow = 0
				s := New(t, cfg)
				add := func(isHidden bool) *Node {
					n := must(newNode(s, len(s.Nodes), s.addMachine(DSL50(0))))
					n.entries = addrsOf(s.Nodes[:min(1, n.Index)])
					s.Nodes = append(s.Nodes, n)
					if isHidden {
						n.configure = func(cfg *node.Config) { cfg.Announce = []string{fmt.Sprintf("/ip4/%s/tcp/1", n.Machine.Addr())} }
					}
					s.start(n)
					return n
				}
				for i := range 1 + c.hidden + c.open {
					add(i > 0 && i <= c.hidden)
				}
				time.Sleep(9 * time.Minute)
				newcomer := add(false)
				time.Sleep(3 * time.Minute)
				s.Leave(s.Nodes[0])
				s.await("the newcomer's peers", time.Minute, func() bool {
					return len(newcomer.Network().NodesAndReaders()) == c.hidden+c.open && !slices.Contains(newcomer.Network().NodesAndReaders(), s.Nodes[0].id)
				})
				for _, p := range newcomer.Network().Peers() {
					if p.ID == s.Nodes[1].id && p.Direction != "inbound" {
						t.Errorf("the newcomer could dial the settled node: %+v", p)
					}
				}
			})
		})
	}
}
