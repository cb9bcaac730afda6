package p2p

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestPrunedPeerSoonReturnsToTheMesh(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		a.reputation.ReportFailure(b.host.ID(), reputation.ReasonBadBlock, chain.ErrInvalid)
		await(t, "empty meshes", func() bool { return len(a.Mesh())+len(b.Mesh()) == 0 })

		// The end of a ban clears the peer's points.
		must(a.reputation.BanManually(b.host.ID(), time.Hour, ""))
		await(t, "the end of the connection", func() bool { return len(a.Handshaked())+len(b.Handshaked()) == 0 })
		must(a.reputation.Unban(b.host.ID()))
		a.dial(t, b)
		awaitWithin(t, 30*time.Second, "both meshes", func() bool { return len(a.Mesh())+len(b.Mesh()) == 2 })
	})
}
