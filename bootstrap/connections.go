package bootstrap

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// libp2p assumes that all connections with one peer id lead to one living process, and GossipSub uses
// just one of them. But a connection is dead if the peer has moved or lost its power, and leads to
// another process if its key was copied. So the Connector asks over each of several connections which
// process is there. It closes those that stay silent, and tells copies of each other (protocol §8).
const (
	instanceProtocol protocol.ID = "/lp2p/instance/1"

	// A connection is dead if it is still silent so long after a newer one has answered.
	staleAfter   = 1500 * time.Millisecond
	recheckConns = 15 * time.Second
	// Two nodes that find each other often dial at the same moment. Their connections lead along one path to one
	// process, so they fail together, which the exchange of statuses notices.
	recheckTwins   = 5 * time.Minute
	maxCheckedConn = 8 // of one peer
)

// instanceLine is the request and the answer of instanceProtocol. The answer describes the responder.
// The request describes another process with the responder's key, or is empty.
type instanceLine struct {
	Addresses []string `json:"addresses"`
	Instance  string   `json:"instance"`
}

func (l instanceLine) encode() []byte {
	raw, _ := canonical.Marshal(l) // The other side refuses an empty line.
	return append(raw, '\n')
}

// addrs returns the first addresses that begin with an IP address.
func (l instanceLine) addrs() (addrs []ma.Multiaddr) {
	for _, text := range l.Addresses[:min(len(l.Addresses), maxPeerAddrs)] {
		if a, err := ma.NewMultiaddr(text); err == nil && manet.IsThinWaist(a) && !relayed(a) && isPlainASCII(text) && len(text) <= maxAddrSize {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// connCheck is the last check of a peer's connections.
type connCheck struct {
	newest   network.Conn
	at       time.Time
	cancel   context.CancelFunc
	areTwins atomic.Bool // it has found that all connections lead along one path to one process
}

// isDue reports whether the check has to be repeated.
func (c *connCheck) isDue(now time.Time) bool {
	if c.areTwins.Load() {
		return now.Sub(c.at) >= recheckTwins
	}
	return now.Sub(c.at) >= recheckConns
}

// checkConnections starts the checks that are due: after each further connection of a peer, and then regularly.
func (c *Connector) checkConnections(ctx context.Context, workers *sync.WaitGroup, now time.Time) {
	maps.DeleteFunc(c.checks, func(id peer.ID, _ *connCheck) bool { return !c.connected(id) })
	for _, p := range c.exchange.known.Load().peers {
		conns := c.host.Network().ConnsToPeer(p.id) // the oldest first
		if len(conns) < 2 {
			continue
		}
		newest, last := conns[len(conns)-1], c.checks[p.id]
		isNew := last == nil || last.newest != newest
		if !isNew && !last.isDue(now) {
			continue
		}
		if last != nil {
			last.cancel()
		}
		checking, cancel := context.WithCancel(ctx)
		check := &connCheck{newest: newest, at: now, cancel: cancel}
		c.checks[p.id] = check
		workers.Go(func() {
			defer cancel()
			isOneProcess := c.compareConnections(checking, conns[max(0, len(conns)-maxCheckedConn):], isNew)
			check.areTwins.Store(isOneProcess && haveOnePath(conns))
		})
	}
}

// haveOnePath reports whether connections are direct, and lead to one IP address.
func haveOnePath(conns []network.Conn) bool {
	first, _ := manet.ToIP(conns[0].RemoteMultiaddr()) // nil equals no address
	return !slices.ContainsFunc(conns, func(conn network.Conn) bool {
		ip, err := manet.ToIP(conn.RemoteMultiaddr())
		return err != nil || !ip.Equal(first) || relayed(conn.RemoteMultiaddr())
	})
}

// compareConnections asks over each connection of a peer. If the last one is new and has answered, it does not wait
// long for those over which nothing at all arrives. It reports whether one process has answered over all.
func (c *Connector) compareConnections(ctx context.Context, conns []network.Conn, lastIsNew bool) (isOneProcess bool) {
	answers, silent := make([]instanceLine, len(conns)), make([]bool, len(conns))
	alive := make([]bool, len(conns))
	newestAnswered := make(chan struct{})
	var all sync.WaitGroup
	for i, conn := range conns {
		asking, cancel := context.WithCancel(ctx)
		link := peerlink.Of(conn)
		before := link.Received()
		all.Go(func() {
			if awaitStale(asking, newestAnswered) && link.Received() == before {
				cancel()
			}
		})
		all.Go(func() {
			defer cancel()
			answer, err := askInstance(asking, conn, instanceLine{Addresses: []string{}})
			answers[i] = answer
			alive[i] = err == nil || errors.Is(err, multistream.ErrNotSupported[protocol.ID]{})
			silent[i] = !alive[i] && (asking.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded))
			if alive[i] && lastIsNew && i == len(conns)-1 {
				close(newestAnswered)
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil || !slices.Contains(alive, true) {
		return false // The exchange of statuses decides about the peer as a whole.
	}
	for i, conn := range conns {
		other := slices.IndexFunc(answers, func(a instanceLine) bool { return a.Instance != "" && a.Instance != answers[i].Instance })
		switch {
		case silent[i]:
			c.log.Debug("closing a dead connection", "peer", conn.RemotePeer(), "addr", conn.RemoteMultiaddr())
			_ = conn.Close()
		case answers[i].Instance != "" && other >= 0:
			report := describeCopy(answers[other], conns[other].RemoteMultiaddr())
			all.Go(func() { _, _ = askInstance(ctx, conn, report) }) // The next check repeats it.
		}
	}
	all.Wait()
	isOther := func(a instanceLine) bool { return a.Instance != answers[0].Instance }
	return !slices.Contains(alive, false) && !slices.ContainsFunc(answers, isOther)
}

// awaitStale reports whether staleAfter passes after the newest connection has answered, before ctx ends.
func awaitStale(ctx context.Context, newestAnswered <-chan struct{}) bool {
	select {
	case <-newestAnswered:
	case <-ctx.Done():
		return false
	}
	return waits.Sleep(ctx, staleAfter)
}

// describeCopy returns where a process listens, given its answer and the address from which it is connected.
func describeCopy(answer instanceLine, from ma.Multiaddr) instanceLine {
	var addrs []ma.Multiaddr
	for _, a := range answer.addrs() {
		if manet.IsIPUnspecified(a) && !relayed(from) {
			a = ma.Join(from[:1], a[1:])
		}
		addrs = append(addrs, a)
	}
	return instanceLine{Addresses: texts(unique(ma.FilterAddrs(addrs, usable), maxPeerAddrs)), Instance: answer.Instance}
}

// askInstance sends a request of instanceProtocol over one particular connection.
func askInstance(ctx context.Context, conn network.Conn, request instanceLine) (answer instanceLine, err error) {
	st, err := peerstream.OpenOver(ctx, conn, instanceProtocol)
	if err != nil {
		return answer, err
	}
	raw, err := peerstream.Fetch(ctx, st, request.encode(), maxRequestBytes)
	if err != nil {
		return answer, err
	}
	if err := decodeLine(raw, &answer); err != nil {
		return instanceLine{}, err
	}
	return answer, nil
}

// serveInstance answers instanceProtocol.
func (c *Connector) serveInstance(st network.Stream) {
	var other instanceLine
	if readLine(st, &other) != nil {
		_ = st.Reset()
		return
	}
	conn := st.Conn()
	if other.Instance != "" && other.Instance != c.instance {
		c.duplicates.noteReport(conn.RemotePeer(), other.addrs())
		c.duplicates.reportProbes.Do(func() {
			c.duplicates.suspect(ma.FilterAddrs(other.addrs(), func(a ma.Multiaddr) bool { return maySuggest(conn, a) }))
		})
	}
	listens := ma.Unique(ma.FilterAddrs(c.host.Network().ListenAddresses(), manet.IsThinWaist))
	reply(st, instanceLine{Addresses: texts(unique(listens, maxPeerAddrs)), Instance: c.instance}.encode())
}
