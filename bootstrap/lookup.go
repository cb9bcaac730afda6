package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// An entry can stand for several nodes, and for other ones tomorrow. So the Connector looks each entry
// up again regularly, even while it is connected to one of them, and keeps the state of each address.

// entryState is an entry of the user and what was found there.
type entryState struct {
	Entry
	addrs     []entryAddr
	peers     []peer.ID // those of addrs, and earlier ones that are still connected
	self      bool      // it leads only to this node
	problem   string    // why its name was not resolved, or ""
	rechecked time.Time // when all addresses were last asked who is there
	outage    outage
	attempts
}

// entryAddr is one address of an entry.
type entryAddr struct {
	addr    ma.Multiaddr
	id      peer.ID // the peer that was last found there, or ""
	problem string  // why nobody answered at the last lookup, or ""
	fix     string  // what to do about problem, if that is something particular
}

// idAt returns the peer that was last found at an address, or "".
func (e *entryState) idAt(addr ma.Multiaddr) peer.ID {
	if i := slices.IndexFunc(e.addrs, func(a entryAddr) bool { return a.addr.Equal(addr) }); i >= 0 {
		return e.addrs[i].id
	}
	return ""
}

// silentAddrs returns the addresses of an entry at which nobody has been found yet. It leaves out those
// from which a peer has connected through its firewall. If peers answer over only one IP version, it also
// leaves out those of the other, which usually belong to the same machines.
func (c *Connector) silentAddrs(e *entryState) (silent []entryAddr) {
	versions, hasSelf := map[int]bool{}, false
	for _, a := range e.addrs {
		isThere := func(p peerInfo) bool { return ma.Contains(p.seen, a.addr) }
		switch {
		case a.id == c.host.ID():
			hasSelf = true
		case a.id != "" || slices.ContainsFunc(c.exchange.known.Load().peers, isThere):
			versions[a.addr[0].Code()] = true
		default:
			silent = append(silent, a)
		}
	}
	if hasSelf && len(silent) > 0 && c.cfg.MachineAddrs != nil { // The node need not listen on all addresses of its machine.
		own, _ := c.cfg.MachineAddrs()
		silent = slices.DeleteFunc(silent, func(a entryAddr) bool { return ma.Contains(own, a.addr[:1]) })
	}
	return slices.DeleteFunc(silent, func(a entryAddr) bool { return len(versions) > 0 && !versions[a.addr[0].Code()] })
}

// setEntries replaces the entries and keeps the state of those that stay.
func (c *Connector) setEntries(entries []Entry, now time.Time) {
	var states []*entryState
	for _, e := range entries {
		i := slices.IndexFunc(c.entries, func(s *entryState) bool { return s.Text == e.Text })
		if i >= 0 {
			states = append(states, c.entries[i])
			continue
		}
		s := &entryState{Entry: e, self: e.ID == c.host.ID(), due: now}
		if e.ID != "" && !s.self {
			s.peers = []peer.ID{e.ID}
		}
		states = append(states, s)
	}
	c.entries = states
	c.updateConfigured()
}

// updateConfigured marks the peers to which entries lead. They are dialled first and are
// never disconnected for others.
func (c *Connector) updateConfigured() {
	configured := map[peer.ID]bool{}
	hasEntries := false
	for _, e := range c.entries {
		hasEntries = hasEntries || !e.self
		for _, id := range e.peers {
			configured[id] = true
			c.book.add(id, true).configured = true
			c.host.ConnManager().Protect(id, configuredTag)
		}
	}
	for id, p := range c.book.peers {
		if p.configured && !configured[id] {
			p.configured = false
			c.host.ConnManager().Unprotect(id, configuredTag)
		}
	}
	c.hasEntries.Store(hasEntries)
	c.hasPeers.Store(hasEntries || c.book.hasHandshaked())
}

// startLookups starts all lookups that are due, and returns when the next one is (zero:
// none).
func (c *Connector) startLookups(ctx context.Context, workers *sync.WaitGroup, now time.Time) (next time.Time) {
	for _, e := range c.entries {
		isFixed := e.ID != "" && !hasName(e.Addr)
		switch {
		case e.running, isFixed && !e.connected.IsZero():
		case !e.due.After(now):
			e.start(now)
			settled := c.settledAddrs(e, now)
			workers.Go(func() {
				limited, cancel := context.WithTimeout(ctx, dialTimeout)
				defer cancel()
				found, err := e.lookUp(limited, c.host, c.cfg.Resolver, settled)
				c.send(ctx, func(now time.Time) { c.handleLookup(e, found, err, now) })
			})
		case next.IsZero() || e.due.Before(next):
			next = e.due
		}
	}
	return next
}

// settledAddrs returns the peers of those addresses at which a lookup need not ask who is there,
// because it is connected. An address that is not the peer's own may be a load balancer with more nodes
// behind it, so a node with few peers keeps asking there. All are asked again after longWait.
func (c *Connector) settledAddrs(e *entryState, now time.Time) map[string]peer.ID {
	if now.Sub(e.rechecked) >= longWait {
		e.rechecked = now
		return nil
	}
	settled := map[string]peer.ID{}
	hasManyPeers := len(c.exchange.known.Load().peers) >= maxOutbound
	isNew := now.Sub(e.connected) < maxPollInterval
	for _, a := range e.addrs {
		isOwn := ma.Contains(c.host.Peerstore().Addrs(a.id), a.addr)
		if c.connected(a.id) && (isOwn || isNew || hasManyPeers) {
			settled[a.addr.String()] = a.id
		}
	}
	return settled
}

// handleLookup records the result of Entry.lookUp.
func (c *Connector) handleLookup(e *entryState, found []peer.AddrInfo, err error, now time.Time) {
	e.running = false
	e.retry(now, shortWait)
	if !slices.Contains(c.entries, e) {
		return // the user removed it meanwhile
	}
	unanswered, resolved := errors.AsType[unansweredError](err)
	if err != nil && !resolved {
		e.problem = Reason(err) // The addresses of the last lookup stay in use.
		if e.connected.IsZero() && !e.self {
			c.report(e, failure{unreached, e.problem, unreachableFix}, now)
		}
		return
	}
	var addrs []entryAddr
	for _, info := range found {
		isNews := e.idAt(info.Addrs[0]) != info.ID || e.rechecked.Equal(e.began)
		if info.ID == c.host.ID() && isNews {
			c.log.Debug("a bootstrap entry leads to this node", "entry", e.Text)
			c.duplicates.suspect(info.Addrs)
		}
		addrs = append(addrs, entryAddr{addr: info.Addrs[0], id: info.ID})
	}
	for _, failed := range unanswered {
		addrs = append(addrs, entryAddr{addr: failed.addr, id: e.idAt(failed.addr), problem: Reason(failed.err), fix: entryFix(failed.err)})
	}
	c.setAddrs(e, addrs)
	for _, info := range found {
		if p := c.book.peers[info.ID]; p != nil && p.connected.IsZero() {
			hasAnswered := e.ID == "" && p.idle()
			if p.learn(info.Addrs) || hasAnswered {
				p.hurry(now)
			}
		}
	}
	if silent := c.silentAddrs(e); len(silent) > 0 {
		c.report(e, failure{unreached, silent[0].problem, cmp.Or(silent[0].fix, unreachableFix)}, now)
	}
}

// setAddrs replaces the addresses of an entry, and so its peers.
func (c *Connector) setAddrs(e *entryState, addrs []entryAddr) {
	e.addrs, e.problem = addrs, ""
	e.peers = slices.DeleteFunc(e.peers, func(id peer.ID) bool { return !c.connected(id) })
	e.peers = e.peers[:min(len(e.peers), maxResolved)]
	for _, a := range addrs {
		if a.id != "" && a.id != c.host.ID() && !slices.Contains(e.peers, a.id) {
			e.peers = append(e.peers, a.id)
		}
	}
	hasSelf := slices.ContainsFunc(addrs, func(a entryAddr) bool { return a.id == c.host.ID() })
	e.self = hasSelf && len(e.peers) == 0 && len(c.silentAddrs(e)) == 0
	c.updateConfigured()
}

// observeEntries notes which entries have a connection, and logs when a reported problem has ended.
func (c *Connector) observeEntries(handshaked []peer.ID, now time.Time) {
	var reached []*entryState
	for _, e := range c.entries {
		wasConnected := !e.connected.IsZero()
		e.observe(slices.ContainsFunc(e.peers, c.connected), now, shortWait)
		if e.connected.IsZero() || e.outage == (outage{}) {
			continue
		}
		missing := len(c.silentAddrs(e))
		for _, id := range e.peers {
			if !c.connected(id) {
				missing++
			}
		}
		// A peer that refuses this node is connected for a moment too, so only a handshake ends the outage.
		hasHandshake := slices.ContainsFunc(e.peers, func(id peer.ID) bool { return slices.Contains(handshaked, id) })
		switch {
		case missing == 0 && hasHandshake:
			if e.outage.warned {
				reached = append(reached, e)
			}
			e.outage = outage{}
		case missing > 0 && e.outage.warned && !wasConnected:
			c.log.Info("bootstrap entry reached in part", "entry", e.Text, "missing", missing)
		}
	}
	if len(reached) > 0 {
		c.log.Info("bootstrap entry reached", c.logAttrs(reached)...)
	}
}
