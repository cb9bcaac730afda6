package bootstrap

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/problems"
)

const (
	closesProblem = "the last connection lasted only seconds"
	closesFix     = "if that repeats, read its log, because it may have banned this node; if its network admits only members, ask the owner for an invitation, which lp2pnode invite prints, and pass that to lp2pnode join"

	rejectsProblem = "it answers, but closes each connection before the handshake, as it would with a banned node, or with a node that is not on its list of members"
	rejectsFix     = "it may have banned this node, which lp2pnode peers shows there; if its network admits only members, this node may have been removed: " + problems.NewInvitation + "; " + problems.OlderList + "; otherwise read its log"
)

// rejects reports whether a peer has accepted several connections in a row, and closed each before the handshake.
// It may have completed handshakes earlier, as with a member that has since been removed.
func (p *knownPeer) rejects() bool { return p.problem == "" && p.unanswered >= manyFailures }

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
	p.problem, p.fix = c.explainRefusal(p.ID, c.addressOf(p))
	if e := c.entryOf(p.ID); e != nil {
		e.outage.note(failure{unusable, p.problem, p.fix}, now)
		c.warn(e, now) // The refusal is this node's own, so waiting would not end it.
	}
}

// explainRefusal says why the network does not allow to dial the peer at an address.
func (c *Connector) explainRefusal(id peer.ID, address string) (problem, fix string) {
	if c.cfg.ExplainRefusal == nil {
		return "it is banned, or follows another chain", refusedFix
	}
	return c.cfg.ExplainRefusal(id, address)
}

// noteRefusals replaces the errors of earlier dials for the absent peers that this node now refuses. Until a peer is
// due again, the reports would otherwise blame the network for this node's own decision.
func (c *Connector) noteRefusals(now time.Time) {
	for _, p := range c.book.peers {
		wasRefused := p.isRefused
		p.isRefused = p.isAbsent() && c.cfg.Network.Banned(p.ID)
		if p.isRefused && !wasRefused {
			c.skipRefused(p, now)
		}
	}
}

// ownRefusal is the error of a dial that has failed because this node does not admit the peer.
type ownRefusal struct{ problem, fix string }

func (r *ownRefusal) Error() string { return r.problem }

// resolveRefusal returns the result of a dial. If this node has refused the peer, that is the true
// reason, or the result of another dial once the obstacle is gone.
func (c *Connector) resolveRefusal(ctx context.Context, id peer.ID, err error) error {
	refused := peer.AddrInfo{ID: id, Addrs: gatedAddrs(err)}
	resolve := c.cfg.ResolveRefusal
	if len(refused.Addrs) == 0 || resolve == nil {
		return err
	}
	if problem, fix := resolve(ctx, refused); problem != "" {
		return &ownRefusal{problem, fix}
	}
	return dial(ctx, c.host, refused)
}

// gatedAddrs returns the addresses at which a peer has proved its id, and the host's gater has then refused it.
// libp2p has no type for that error, and words it differently for QUIC.
func gatedAddrs(err error) (addrs []ma.Multiaddr) {
	failed, ok := errors.AsType[*swarm.DialError](err)
	if !ok {
		return nil
	}
	for _, e := range failed.DialErrors {
		text := e.Cause.Error()
		if strings.Contains(text, "gater rejected connection") || strings.Contains(text, "secured connection gated") {
			addrs = append(addrs, e.Address)
		}
	}
	return addrs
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
	if e := c.entryOf(p.ID); e != nil && p.rejects() {
		c.report(e, failure{unusable, rejectsProblem, rejectsFix}, now)
	}
}
