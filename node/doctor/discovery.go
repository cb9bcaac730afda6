package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// checkMissing names the peers that the running node fails to reach. A validator or a remembered peer is
// no problem by itself, because votes also travel through other nodes, and peers may leave.
func (c *checker) checkMissing(ctx context.Context) (results []Result) {
	if c.status == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	c.discovery, _ = c.api.Discovery(ctx) // Another check reports a node that does not answer.
	if c.discovery == nil {
		return nil
	}
	if c.status.CutOff != "" {
		cutOff := note("the node is cut off, because %s", c.status.CutOff)
		cutOff.isCutOff = true
		results = append(results, cutOff)
	}
	for _, m := range c.discovery.Missing {
		missing := note("%s; %s", m, m.Fix)
		if m.Source == bootstrap.SourceBootstrap || m.Source == bootstrap.SourceMDNS && !c.hasNodes() {
			missing = problem(m.Fix, "%s", m).as(condition.PeerUnreachable)
		}
		results = append(results, missing.about(cmp.Or(m.ID, m.Entry)))
	}
	return results
}

// checkInterfaces names the interfaces on which mDNS does not work. Most machines have some.
func (c *checker) checkInterfaces(context.Context) (results []Result) {
	var interfaces []client.Interface
	if c.discovery != nil {
		interfaces = c.discovery.Interfaces
	} else if c.cfg.Node.MDNS {
		for _, i := range bootstrap.SkippedInterfaces() {
			interfaces = append(interfaces, client.Interface(i))
		}
	}
	names := map[string][]string{} // by problem
	for _, i := range interfaces {
		if i.Problem != "" {
			names[i.Problem] = append(names[i.Problem], i.Name)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		found := note("mDNS does not work on %s: %s", strings.Join(names[why], ", "), why)
		if c.status != nil && c.status.CutOff != "" {
			found.Found += "; if the peers are on that network, repair its link or its addresses first"
			found.isOwnLink = true
		}
		results = append(results, found)
	}
	return results
}

// checkLinks names the interfaces without a link if a node that does not use mDNS is cut off, or misses other machines
// and may lack a link. With mDNS, checkInterfaces names them. It sees only the interfaces of this machine, so the node
// has to run here.
func (c *checker) checkLinks(context.Context) []Result {
	if c.discovery == nil || len(c.discovery.Interfaces) > 0 || !c.isLocal {
		return nil
	}
	isCutOff := c.status.CutOff != ""
	missesMachines := slices.ContainsFunc(c.discovery.Missing, func(m client.MissingPeer) bool { return isRemote(m.Address) })
	mayLackLink := c.reportsByCause() && missesMachines && c.machine.hasOnlyDeadLinks()
	if !isCutOff && !mayLackLink {
		return nil
	}
	var names []string
	for _, i := range c.machine.interfaces {
		if !i.HasCarrier() && (i.IsPhysical() || i.IsTunnel()) {
			names = append(names, i.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	found := note("there is no link on %s; if the peers are on that network, repair the link first", strings.Join(names, ", "))
	found.isOwnLink = isCutOff
	return []Result{found}
}

// checkGossip names each reason for which the running node has dropped a peer's gossip within the last hour.
// That is no problem of this node, since any peer can cause it.
func (c *checker) checkGossip(ctx context.Context) (results []Result) {
	if c.status == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	c.peers, _ = c.api.Peers(ctx) // checkNode reports a node that does not answer.
	for _, p := range c.peers {
		for _, e := range p.Events {
			if e.Event == string(reputation.EventDropped) && time.Since(e.At) < time.Hour {
				results = append(results, note("gossip of peer %s was dropped (%s): %s", p.ID, e.Reason, e.Detail))
			}
		}
	}
	return results
}
