// Package bootstrap finds peers and keeps them connected. Peers come from the user's
// entries, from mDNS on the LAN, from other peers, and from the peer book, which remembers
// them across restarts. The Connector dials them again and again until ctx ends. It speaks no protocol
// of the chain: the network (p2p) reports which connected peers are of this chain.
package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	pollAtLeast   = 10 * time.Second
	pollAtMost    = 250 * time.Millisecond
	pollForAddrs  = time.Second // while a peer has not said yet where it listens
	repeatReport  = time.Hour
	nextReport    = time.Minute
	configuredTag = "lp2p-bootstrap"

	unreachableFix = "check the address, that the node there runs, and that no firewall blocks its port"
)

// Network is what the Connector needs of p2p. All methods are safe for concurrent use and
// do not block.
type Network interface {
	Handshaked() []peer.ID     // connected peers of this chain
	Ephemeral(id peer.ID) bool // loses its key when it stops, so it never comes back
	Banned(id peer.ID) bool    // must not be dialled now
	Changed() <-chan struct{}  // closed when Handshaked may have changed
	RefreshStatuses()          // asks all peers for their status
}

// Config says where peers may be found.
type Config struct {
	Entries     []Entry // given by the user
	MDNS        bool    // find peers on the LAN, and be found there
	ServiceName string  // of mDNS, protocol §8: `_lp2p-xxxxxxxx._udp`

	FS   vfs.FS // holds the peer book
	Path string // of the peer book, in an existing directory; "" keeps it in memory

	Network Network
	// ProbeHost returns a host that has a new key and does not listen. The Connector uses
	// it to ask whether another node runs with this node's key. If it is nil, the Connector
	// does not ask.
	ProbeHost func() (host.Host, error)
	Resolver  *madns.Resolver // nil is the system's
	// MachineAddrs returns the addresses of this machine. When they change, the Connector
	// connects again. If it is nil, the Connector does not notice.
	MachineAddrs func() ([]ma.Multiaddr, error)
	Logger       *slog.Logger // nil logs nothing
}

// Connector finds peers and keeps them connected.
type Connector struct {
	host       host.Host
	cfg        Config
	log        *slog.Logger
	hasEntries atomic.Bool
	hasPeers   atomic.Bool
	newEntries atomic.Pointer[[]Entry] // of the last SetEntries
	wake       chan struct{}           // asks Run to poll soon
	events     chan func(time.Time)    // run by Run
	duplicates *duplicateWatch

	// Owned by Run once it runs.
	book       *peerBook
	entries    []*entryState
	outbound   []peer.ID // see eclipse.go
	polled     time.Time
	nextPoll   time.Time
	extraAfter time.Time // when a node with enough peers may dial another one
	exchange   exchange
}

// entryState is an entry of the user and what was found there. It is due while none of
// its peers is connected.
type entryState struct {
	Entry
	peers      []peer.ID
	self       bool   // it leads to this node
	reported   string // the last reported fix; "" once a peer is connected
	reportedAt time.Time
	attempts
}

// New reads the peer book. It does not dial.
func New(h host.Host, cfg Config) (*Connector, error) {
	switch {
	case h == nil, cfg.Network == nil:
		return nil, errors.New("bootstrap: a host and a network are needed")
	case cfg.MDNS && cfg.ServiceName == "":
		return nil, errors.New("bootstrap: mDNS needs the chain's service name")
	case cfg.Path != "" && cfg.FS == nil:
		return nil, errors.New("bootstrap: a peer book needs a file system")
	}
	c := &Connector{
		host: h, cfg: cfg, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
		wake: make(chan struct{}, 1), events: make(chan func(time.Time)),
		exchange: exchange{sources: map[peer.ID]*source{}, candidates: map[peer.ID]*candidate{}},
	}
	c.book = openBook(cfg.FS, cfg.Path, c.log)
	c.book.remove(h.ID())
	c.exchange.setKnown(nil, time.Time{})
	h.SetStreamHandler(peersProtocol, c.exchange.serve)
	c.duplicates = newDuplicateWatch(h, cfg.ProbeHost, c.log, c.pollSoon)
	c.setEntries(cfg.Entries, time.Time{})
	return c, nil
}

// HasEntries reports whether an entry of the user may lead to another node. It may change
// while Run runs: an entry may turn out to lead back to this node.
func (c *Connector) HasEntries() bool { return c.hasEntries.Load() }

// HasPeers reports whether there are such entries, or the node remembers peers.
func (c *Connector) HasPeers() bool { return c.hasPeers.Load() }

// Configured reports whether an entry of the user leads to this peer. It may be called at
// any time.
func (c *Connector) Configured(id peer.ID) bool {
	return c.host.ConnManager().IsProtected(id, configuredTag)
}

// DuplicateKey returns the other node that runs with this node's key, or nil.
func (c *Connector) Duplicate() *DuplicateKey { return c.duplicates.current.Load() }

// SetEntries replaces the user's entries, and makes the Connector try all peers again soon. Peers
// of removed entries stay connected, but count as any other peer. It does not block.
func (c *Connector) SetEntries(entries []Entry) {
	c.newEntries.Store(&entries)
	c.pollSoon()
}

func (c *Connector) pollSoon() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run finds and dials peers until ctx ends, then saves the peer book and returns nil. It
// must be called at most once, after the host listens.
func (c *Connector) Run(ctx context.Context) error {
	wake := func(network.Network, network.Conn) { c.pollSoon() }
	notifee := &network.NotifyBundle{ConnectedF: wake, DisconnectedF: wake}
	c.host.Network().Notify(notifee)
	defer c.host.Network().StopNotify(notifee)
	defer c.host.RemoveStreamHandler(peersProtocol)

	var workers sync.WaitGroup
	workers.Go(func() { c.duplicates.run(ctx) })
	if c.cfg.MachineAddrs != nil {
		workers.Go(func() { c.watchMachine(ctx) })
	}
	if c.cfg.MDNS {
		m := &mdns{
			host: c.host, service: c.cfg.ServiceName, log: c.log,
			found: func(info peer.AddrInfo) { c.send(ctx, func(now time.Time) { c.handleAnnouncement(info, now) }) },
		}
		workers.Go(func() { m.run(ctx) })
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		changed := c.cfg.Network.Changed()
		now := time.Now()
		if entries := c.newEntries.Swap(nil); entries != nil {
			c.setEntries(*entries, now)
			c.retryAll(now)
		}
		if !now.Before(c.nextPoll) {
			c.poll(now)
		}
		timer.Reset(c.startDue(ctx, &workers, now).Sub(now))
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-changed:
			c.nextPoll = c.polled.Add(pollAtMost)
		case <-c.wake:
			c.nextPoll = c.polled.Add(pollAtMost)
		case event := <-c.events:
			event(time.Now())
		}
	}
	workers.Wait()
	c.poll(time.Now())
	c.book.save(time.Now())
	return nil
}

// send lets Run handle the result of a worker.
func (c *Connector) send(ctx context.Context, event func(now time.Time)) {
	select {
	case c.events <- event:
	case <-ctx.Done():
	}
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
		s := &entryState{Entry: e, self: e.ID == c.host.ID(), attempts: attempts{due: now}}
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

// poll compares the peer book with the connections.
func (c *Connector) poll(now time.Time) {
	c.polled, c.nextPoll = now, now.Add(pollAtLeast)
	handshaked := c.cfg.Network.Handshaked()
	if c.duplicates.yields() {
		for _, id := range handshaked {
			_ = c.host.Network().ClosePeer(id) // the next poll tries again
		}
		return
	}
	crowded := c.crowded()
	for id, p := range c.book.peers {
		p.observe(c.connected(id), now, p.longestWait(now, crowded))
	}
	for _, e := range c.entries {
		e.observe(slices.ContainsFunc(e.peers, c.connected), now, shortWait)
		if !e.connected.IsZero() && e.reported != "" {
			c.log.Info("bootstrap entry reached", "entry", e.Text)
			e.reported = ""
		}
	}
	var known []peerInfo
	var outbound []outboundPeer
	for _, id := range handshaked {
		at := c.peerInfo(id)
		known = append(known, at)
		if len(at.addrs) == 0 {
			c.nextPoll = now.Add(pollForAddrs)
		}
		t := c.exchange.candidates[id]
		delete(c.exchange.candidates, id)
		p := c.book.recordHandshake(at, now)
		if p == nil {
			continue
		}
		if t != nil {
			p.source = t.source
		}
		p.ephemeral = c.cfg.Network.Ephemeral(id)
		p.observe(true, now, longWait)
		if at.dialled {
			outbound = append(outbound, outboundPeer{id, at.subnet, p.source, p.connected, c.book.isConfigured(p.source)})
		}
	}
	c.keepOutbound(outbound)
	c.updateExchange(known, now)
	c.book.expire(now)
	c.book.saveIfDue(now)
	c.hasPeers.Store(c.hasEntries.Load() || c.book.hasHandshaked())
}

func (c *Connector) connected(id peer.ID) bool {
	return c.host.Network().Connectedness(id) == network.Connected
}

func (c *Connector) crowded() bool { return len(c.host.Network().Peers()) >= enoughPeers }

// peerInfo describes a connected peer. The peer chooses the addresses that it reports, but not
// its subnet.
func (c *Connector) peerInfo(id peer.ID) peerInfo {
	at := peerInfo{id: id}
	var remotes []ma.Multiaddr // without the port
	var relay string           // its subnet
	for _, conn := range c.host.Network().ConnsToPeer(id) {
		remote := conn.RemoteMultiaddr()
		outbound := conn.Stat().Direction == network.DirOutbound
		at.dialled = at.dialled || outbound
		if relayed(remote) {
			relay = subnetOf(remote)
			continue
		}
		if outbound {
			at.addrs = append(at.addrs, remote)
		}
		remotes = append(remotes, remote[:min(1, len(remote))])
		at.subnet = subnetOf(remote)
	}
	if len(remotes) == 0 {
		at.subnet = relay
	}
	onMachine := slices.ContainsFunc(remotes, manet.IsIPLoopback)
	listens := ma.FilterAddrs(c.host.Peerstore().Addrs(id), usable, func(a ma.Multiaddr) bool { return onMachine || !manet.IsIPLoopback(a) })
	slices.SortFunc(listens, func(a, b ma.Multiaddr) int {
		return cmp.Or(trueFirst(ma.Contains(remotes, a[:1]), ma.Contains(remotes, b[:1])), trueFirst(relayed(a), relayed(b)), a.Compare(b))
	})
	at.addrs = unique(append(at.addrs, listens...))
	at.addrs = at.addrs[:min(len(at.addrs), maxPeerAddrs)]
	at.seen = ma.FilterAddrs(at.addrs, func(a ma.Multiaddr) bool {
		if relayed(a) {
			return c.isAt(relayOf(a), a[:1])
		}
		return ma.Contains(remotes, a[:1])
	})
	return at
}

// isAt reports whether id is this node or a directly connected peer, and has this IP address.
func (c *Connector) isAt(id peer.ID, ip ma.Multiaddr) bool {
	matches := func(a ma.Multiaddr) bool { return len(a) > 0 && !relayed(a) && a[:1].Equal(ip) }
	if id == c.host.ID() {
		return slices.ContainsFunc(c.host.Addrs(), matches)
	}
	return slices.ContainsFunc(c.host.Network().ConnsToPeer(id), func(conn network.Conn) bool { return matches(conn.RemoteMultiaddr()) })
}

// keepOutbound protects the outbound peers that chooseOutbound returns.
func (c *Connector) keepOutbound(connected []outboundPeer) {
	before := c.outbound
	c.outbound = chooseOutbound(connected, before)
	for _, id := range before {
		if !slices.Contains(c.outbound, id) {
			c.host.ConnManager().Unprotect(id, outboundTag)
		}
	}
	for _, id := range c.outbound {
		c.host.ConnManager().Protect(id, outboundTag)
	}
	c.book.setAnchors(c.outbound)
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
	enough := c.crowded() && len(c.outbound) >= maxOutbound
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
		workers.Go(func() {
			err := dial(ctx, c.host, info)
			c.send(ctx, func(now time.Time) { c.handleDial(p, err, now) })
		})
	}
	return next
}

// startLookups starts all lookups that are due, and returns when the next one is (zero:
// none).
func (c *Connector) startLookups(ctx context.Context, workers *sync.WaitGroup, now time.Time) (next time.Time) {
	for _, e := range c.entries {
		switch {
		case !e.idle():
		case !e.due.After(now):
			e.running = true
			workers.Go(func() {
				found, err := c.lookUp(ctx, e.Entry)
				c.send(ctx, func(now time.Time) { c.handleLookup(e, found, err, now) })
			})
		case next.IsZero() || e.due.Before(next):
			next = e.due
		}
	}
	return next
}

func (c *Connector) lookUp(ctx context.Context, e Entry) ([]peer.AddrInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return e.FindPeers(ctx, c.host, c.cfg.Resolver)
}

// earlier returns a, or b if that is earlier and not zero.
func earlier(a, b time.Time) time.Time {
	if b.IsZero() || a.Before(b) {
		return a
	}
	return b
}

// handleLookup takes up the peers that were found at an entry.
func (c *Connector) handleLookup(e *entryState, found []peer.AddrInfo, err error, now time.Time) {
	e.running = false
	e.fail(now, shortWait) // until one of the peers is connected
	if !slices.Contains(c.entries, e) {
		return // the user removed it meanwhile
	}
	var ids []peer.ID
	for _, info := range found {
		if info.ID == c.host.ID() {
			c.duplicates.suspect(info.Addrs)
			continue
		}
		if !slices.Contains(ids, info.ID) {
			ids = append(ids, info.ID)
		}
	}
	if len(ids) > 0 {
		e.peers = ids
	}
	if e.self = len(found) > 0 && len(ids) == 0; e.self {
		c.log.Debug("a bootstrap entry leads to this node", "entry", e.Text)
		e.due = now.Add(longWait)
	}
	c.updateConfigured()
	for _, info := range found {
		if p := c.book.peers[info.ID]; p != nil && p.idle() {
			if e.ID == "" || !ma.Contains(p.Addrs, info.Addrs[0]) {
				p.due = now // it has just answered, or may be at a new address
			}
			p.learn(info.Addrs)
		}
	}
	if err != nil {
		c.report(e, Reason(err), unreachableFix, now)
	}
}

// handleAnnouncement takes up a peer that was announced on the LAN, and dials it at once.
// Anybody can announce anything, so this is logged at debug level. An announcement of this
// node's own id is from before, from a duplicate, or forged.
func (c *Connector) handleAnnouncement(info peer.AddrInfo, now time.Time) {
	if info.ID == c.host.ID() {
		c.duplicates.suspect(info.Addrs)
		return
	}
	if p := c.book.find(info, now); p != nil && p.idle() {
		c.log.Debug("peer found on the LAN", "peer", info.ID, "addresses", info.Addrs)
		p.failures, p.due = 0, now
	}
}

// handleDial records the result of a dial.
func (c *Connector) handleDial(p *knownPeer, err error, now time.Time) {
	p.running = false
	if err == nil || c.connected(p.ID) {
		p.connected, p.Seen = now, now
		c.pollSoon()
		return
	}
	p.fail(now, p.longestWait(now, c.crowded()))
	c.log.Debug("peer not reached", "peer", p.ID, "error", Reason(err), "again_in", p.due.Sub(now))
	problem, fix := Reason(err), unreachableFix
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

// report logs a problem with an entry. It is silent for an hour if the user has to do the
// same as after the last one, else for a minute.
func (c *Connector) report(e *entryState, problem, fix string, now time.Time) {
	silence := nextReport
	if fix == e.reported {
		silence = repeatReport
	}
	if e.reported != "" && now.Sub(e.reportedAt) < silence {
		return
	}
	e.reported, e.reportedAt = fix, now
	c.log.Warn("bootstrap entry not reached, trying again", "entry", e.Text, "error", problem, "fix", fix)
}

// retryAll makes everything due soon, because another network may reach every peer.
func (c *Connector) retryAll(now time.Time) {
	for _, p := range c.book.peers {
		if p.idle() {
			p.reset(now)
		}
	}
	for _, e := range c.entries {
		if e.idle() {
			e.reset(now)
		}
	}
}
