package bootstrap

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	mrand "math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	dialTimeout   = 30 * time.Second // of one try, with all names and addresses
	maxDials      = 16               // at once
	maxOtherDials = 12               // of those, to peers that are not configured

	firstWait   = 500 * time.Millisecond // after the first failure; doubles with each
	shortWait   = 15 * time.Second       // longest wait for a configured peer and for one of the LAN
	longWait    = 5 * time.Minute        // longest wait for any other
	stableAfter = 30 * time.Second       // a shorter connection counts as a failure
	recent      = 24 * time.Hour         // a LAN peer seen since then is expected back soon

	// A node with enoughPeers connections dials another peer only every extraPause.
	// So a LAN of 500 nodes does not become a complete graph, but two parts of it that
	// were separated find each other within minutes.
	enoughPeers = 32
	extraPause  = 10 * time.Second
)

// attempts schedules the tries to reach a peer or an entry.
type attempts struct {
	running   bool      // a try is under way
	failures  int       // in a row
	due       time.Time // of the next try
	connected time.Time // since when; zero without a connection
}

func (a *attempts) idle() bool { return !a.running && a.connected.IsZero() }

// fail counts a failure and doubles the wait, up to longest. The last quarter of the
// wait is random, so that nodes which lost the same peer do not return at once.
func (a *attempts) fail(now time.Time, longest time.Duration) {
	wait := min(firstWait<<min(a.failures, 10), longest)
	a.failures++
	a.due = now.Add(wait - mrand.N(wait/4+1))
}

// reset makes the next try due soon, unless one is under way or has succeeded.
func (a *attempts) reset(now time.Time) {
	if a.idle() {
		a.failures, a.due = 0, now.Add(mrand.N(firstWait))
	}
}

// observe records whether there is a connection. The loss of a short one counts as a
// failure, because the peer or something between does not accept it.
func (a *attempts) observe(connected bool, now time.Time, longest time.Duration) {
	switch {
	case connected && a.connected.IsZero():
		a.connected = now
	case !connected && !a.connected.IsZero():
		short := now.Sub(a.connected) < stableAfter
		a.connected = time.Time{}
		if short {
			a.fail(now, longest)
		} else {
			a.reset(now)
		}
	}
}

// longestWait returns the limit of the wait between two tries to reach the peer.
func (p *knownPeer) longestWait(now time.Time, hasEnoughPeers bool) time.Duration {
	onLAN := slices.ContainsFunc(p.Addrs, manet.IsPrivateAddr)
	if p.configured || p.handshaked && onLAN && !hasEnoughPeers && now.Sub(p.Seen) < recent {
		return shortWait
	}
	return longWait
}

// dialOrder sorts peers that are due. Failed tries weigh more than the source of a
// peer, so a thousand forged announcements do not delay the peers found after them.
func dialOrder(a, b *knownPeer) int {
	return cmp.Or(
		trueFirst(a.anchor, b.anchor),
		trueFirst(a.configured, b.configured),
		cmp.Compare(a.failures, b.failures),
		trueFirst(a.announced, b.announced),
		trueFirst(a.Dialled, b.Dialled),
		b.Seen.Compare(a.Seen),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// startDue starts all lookups and dials that are due, and returns when to call it again.
func (c *Connector) startDue(ctx context.Context, workers *sync.WaitGroup, now time.Time) time.Time {
	if c.duplicates.yields() {
		return c.nextPoll
	}
	next := earlier(c.nextPoll, c.startLookups(ctx, workers, now))
	next = earlier(next, c.findMore(ctx, workers, now))
	due, running, later := c.book.due(now)
	next = earlier(next, later)
	enough := len(due) > 0 && c.hasEnoughPeers() && len(c.outbound) >= maxOutbound
	for _, p := range due {
		limit := maxOtherDials
		if p.configured {
			limit = maxDials
		}
		if running >= limit {
			break // handleDial calls again
		}
		switch extra := enough && !p.configured; {
		case c.cfg.Network.Banned(p.ID):
			p.due = now.Add(shortWait)
			continue
		case extra && now.Before(c.extraAfter):
			return earlier(next, c.extraAfter)
		case extra:
			c.extraAfter = now.Add(extraPause)
		}
		running++
		p.running, p.anchor = true, false
		info := peer.AddrInfo{ID: p.ID, Addrs: p.Addrs}
		dialPeer := c.dialKnown
		if c.isNamedByQUIC(p) {
			dialPeer = c.dialQUICFirst
		}
		workers.Go(func() {
			err := dialPeer(ctx, info)
			c.send(ctx, func(now time.Time) { c.handleDial(p, err, now) })
		})
	}
	return next
}

// earlier returns a, or b if that is earlier and not zero.
func earlier(a, b time.Time) time.Time {
	if b.IsZero() || a.Before(b) {
		return a
	}
	return b
}

// handleDial records the result of a dial.
func (c *Connector) handleDial(p *knownPeer, err error, now time.Time) {
	p.running = false
	if err == nil || c.connected(p.ID) {
		p.connected, p.Seen, p.problem = now, now, ""
		c.pollSoon()
		return
	}
	p.fail(now, p.longestWait(now, c.hasEnoughPeers()))
	c.log.Debug("peer not reached", "peer", p.ID, "error", Reason(err), "again_in", p.due.Sub(now))
	p.problem = Reason(err)
	problem, fix := p.problem, unreachableFix
	others := answers(err, c.host.ID())
	named := slices.ContainsFunc(c.entries, func(e *entryState) bool { return e.ID == p.ID })
	if named && len(others) > 0 {
		at := others[0].Addrs[0].String()
		problem = "another peer answers at " + at
		fix = "check who runs the node there; to accept it, write " + at + "/p2p/" + others[0].ID.String()
	}
	for _, e := range c.entries {
		if slices.Contains(e.peers, p.ID) && (named || len(others) == 0) {
			c.report(e, problem, fix, now)
		}
	}
	if !named {
		for _, other := range others {
			c.replacePeer(p, other, now)
		}
	}
}

// replacePeer handles another peer at an address of p: the address now belongs to the peer
// that answers.
func (c *Connector) replacePeer(p *knownPeer, other peer.AddrInfo, now time.Time) {
	c.host.Peerstore().SetAddrs(p.ID, other.Addrs, 0)
	p.Addrs = ma.FilterAddrs(p.Addrs, func(a ma.Multiaddr) bool { return !a.Equal(other.Addrs[0]) })
	if len(p.Addrs) == 0 && !p.configured {
		c.book.remove(p.ID)
	}
	c.handleAnnouncement(other, now)
}

// dial connects to a peer at the given addresses and at those in the peerstore. It
// clears libp2p's own backoff, which grows beyond longWait.
func dial(ctx context.Context, h host.Host, to peer.AddrInfo) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if s, ok := h.Network().(interface{ Backoff() *swarm.DialBackoff }); ok {
		s.Backoff().Clear(to.ID)
	}
	return h.Connect(ctx, to)
}

// identify returns the peers that answer at the addresses. It dials a random peer id:
// every handshake fails, and its error names the peer that answered.
func identify(ctx context.Context, h host.Host, addrs []ma.Multiaddr) ([]peer.AddrInfo, error) {
	nobody := randomPeerID()
	defer func() {
		h.Peerstore().ClearAddrs(nobody)
		h.Peerstore().RemovePeer(nobody)
	}()
	err := dial(ctx, h, peer.AddrInfo{ID: nobody, Addrs: addrs})
	return answers(err, h.ID()), err
}

func randomPeerID() peer.ID {
	_, public, _ := crypto.GenerateEd25519Key(rand.Reader) // rand.Reader never fails
	id, _ := peer.IDFromPublicKey(public)                  // nor does this, for Ed25519
	return id
}

// answers returns the peers that answered in place of the one that was dialled.
func answers(err error, self peer.ID) []peer.AddrInfo {
	var failed *swarm.DialError
	if !errors.As(err, &failed) {
		return nil
	}
	var found []peer.AddrInfo
	for _, e := range failed.DialErrors {
		var mismatch sec.ErrPeerIDMismatch
		switch {
		case errors.As(e.Cause, &mismatch):
			found = append(found, peer.AddrInfo{ID: mismatch.Actual, Addrs: []ma.Multiaddr{e.Address}})
		case errors.Is(e.Cause, swarm.ErrDialToSelf):
			found = append(found, peer.AddrInfo{ID: self, Addrs: []ma.Multiaddr{e.Address}})
		}
	}
	return found
}

// Reason returns the cause of a failed dial or lookup in one short line.
func Reason(err error) string {
	var failed *swarm.DialError
	switch {
	case err == nil:
		return "no peer answered"
	case errors.Is(err, context.DeadlineExceeded) && !errors.As(err, &failed):
		return "no answer in time"
	case !errors.As(err, &failed) || len(failed.DialErrors) == 0:
		return oneLine(err)
	}
	var parts []string
	for _, e := range failed.DialErrors[:min(3, len(failed.DialErrors))] {
		cause := e.Cause
		for errors.Unwrap(cause) != nil {
			cause = errors.Unwrap(cause)
		}
		text := oneLine(cause)
		// Only QUIC uses certificates. A node makes its own when it starts.
		if _, dates, expired := strings.Cut(text, "certificate has expired or is not yet valid"); expired {
			text = "the clocks of the two machines differ by more than an hour" + dates
		}
		parts = append(parts, e.Address.String()+": "+text)
	}
	return strings.Join(parts, "; ")
}
