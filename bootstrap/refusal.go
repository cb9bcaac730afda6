package bootstrap

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	closesProblem = "the last connection lasted only seconds"
	closesFix     = "if that repeats, read its log; if its network admits only members, ask the owner for an invitation, which lp2pnode invite prints, and pass that to lp2pnode join"
)

// entryOf returns the first entry that leads to a peer, or nil.
func (c *Connector) entryOf(id peer.ID) *entryState {
	if i := slices.IndexFunc(c.entries, func(e *entryState) bool { return slices.Contains(e.peers, id) }); i >= 0 {
		return c.entries[i]
	}
	return nil
}

// skipRefused postpones a peer that the network does not allow to dial, and records why.
func (c *Connector) skipRefused(p *knownPeer, now time.Time) {
	p.due = now.Add(shortWait)
	p.problem = "it is banned, or follows another chain"
	p.fix = refusedFix
	if c.cfg.ExplainRefusal != nil {
		p.problem, p.fix = c.cfg.ExplainRefusal(p.ID, c.addressOf(p))
	}
	c.reportRefusal(p, p.problem, p.fix, now)
}

// addressOf returns an address of a peer as a user would type it.
func (c *Connector) addressOf(p *knownPeer) string {
	if e := c.entryOf(p.ID); e != nil {
		return e.Text
	}
	if addrs := p.dialAddrs(); len(addrs) > 0 {
		return addrs[0].String() + "/p2p/" + p.ID.String()
	}
	return "ADDRESS"
}

// reportClosing warns of a peer that has accepted several connections, and closed each before the handshake.
func (c *Connector) reportClosing(p *knownPeer, now time.Time) {
	keepsClosing := p.problem == "" && p.failures >= manyFailures
	if keepsClosing && !p.handshaked {
		c.reportRefusal(p, closesProblem, closesFix, now)
	}
}

// reportRefusal logs why the peer of an entry is of no use, although it answers. It repeats the same
// advice only after an hour.
func (c *Connector) reportRefusal(p *knownPeer, problem, fix string, now time.Time) {
	e := c.entryOf(p.ID)
	if e == nil {
		return
	}
	last := c.refusals[e.Text]
	silence := nextReport
	if fix == last.fix {
		silence = repeatReport
	}
	if now.Sub(last.at) < silence {
		return
	}
	c.refusals[e.Text] = refusalReport{fix, now}
	c.log.Warn("cannot use a bootstrap peer", "entry", e.Text, "error", problem, "fix", fix)
}

// refusalReport is the last warning of reportRefusal about an entry.
type refusalReport struct {
	fix string
	at  time.Time
}
