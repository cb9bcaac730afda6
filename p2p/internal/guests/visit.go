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
}

func (s *Service) newVisit() visit {
	return visit{arrived: time.Now(), arrivedAt: tipOf(s.cfg.Ledger), seen: s.seen.forVisit()}
}

// replaceInput records that the guest has opened a stream over a connection. It ends the earlier stream, and greets the
// guest again. If that stream was on another connection, the program has started anew, and its old connections would
// swallow blocks. Run opens another stream when they are closed.
func (g *Guest) replaceInput(conn network.Conn, end context.CancelFunc) {
	fresh := g.service.newVisit()
	g.mu.Lock()
	var stale []network.Conn
	if g.inConn != nil {
		g.endInput()
		if g.inConn != conn {
			g.visit = fresh
			g.isOutStale = g.out.Conn() != conn
			stale = []network.Conn{g.inConn, g.out.Conn()}
		}
		g.greet()
	}
	g.inConn = conn
	g.endInput = end
	g.mu.Unlock()
	for _, old := range stale {
		if old != conn {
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
