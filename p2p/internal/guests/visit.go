package guests

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
)

// visit is what the node knows about one run of a program. A program with a lasting key can start again before the node
// has noticed its end.
type visit struct {
	arrived   time.Time
	arrivedAt chain.Cursor // the tip at that time
	position  chain.Cursor // the block after which the guest goes on, if it reads blocks
	topics    [len(topics)]topicState
	seen      seen

	needsHello  bool
	wanted      []string // ids that it has announced, and for which the node has yet to ask
	wantedBytes int
	wants       int       // RPCs with an IWANT since the last wantPause
	lastWant    time.Time // of those RPCs
}

func (s *Service) newVisit() visit {
	return visit{arrived: time.Now(), arrivedAt: tipOf(s.cfg.Ledger), seen: s.seen.forVisit()}
}

// replaceInput records that the guest has opened a stream over a connection. It ends the earlier stream, and greets the
// guest again.
//
// A stream on another connection has two causes, which the node cannot tell apart. The program may have started anew, and
// its old connections would then swallow blocks, so they are closed, and Run opens another stream. Or its library has
// made a second connection, and subscribes only once, as that of Rust does. So the subscriptions and the position stay,
// and the earlier stream has some time to deliver a subscription that is still on its way.
func (g *Guest) replaceInput(conn network.Conn, end context.CancelFunc) {
	fresh := g.service.newVisit()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch g.inConn {
	case nil:
	case conn:
		g.endInput()
		g.greet()
	default:
		for i, t := range g.topics {
			fresh.topics[i].subscribed = t.subscribed
		}
		fresh.position = g.position
		g.visit = fresh
		g.isOutStale = g.out.Conn() != conn
		endInput := g.endInput
		stale := []network.Conn{g.inConn, g.out.Conn()}
		time.AfterFunc(supplantTime, func() { g.supplant(endInput, stale) })
		g.greet()
	}
	g.inConn = conn
	g.endInput = end
}

// supplant ends an earlier stream of the guest, and closes connections unless they carry its newest one.
func (g *Guest) supplant(endInput context.CancelFunc, stale []network.Conn) {
	endInput()
	g.mu.Lock()
	newest := g.inConn
	g.mu.Unlock()
	for _, old := range stale {
		if old != newest {
			_ = old.CloseWithError(network.ConnSupplanted) // The connection is gone even after an error.
		}
	}
}

// Uses reports whether a connection carries the stream of the guest or that of the node.
func (g *Guest) Uses(c network.Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.out.Conn() == c || g.inConn == c
}
