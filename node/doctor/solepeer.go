package doctor

import (
	"cmp"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// checkSolePeer notes that a validator depends on one peer. That may be intended, as behind a hub, so it is no problem.
func (c *checker) checkSolePeer(ctx context.Context) []Result {
	if !slices.ContainsFunc(c.validators, func(v client.Validator) bool { return v.Own }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	peers, _ := c.api.Peers(ctx) // checkNode reports a node that does not answer.
	sole := solePeer(c.validators, peers)
	if sole == "" {
		return nil
	}
	risk := note("this validator reaches the other validators only through %s, and is cut off from them if that peer stops", cmp.Or(c.nameOf(sole), sole))
	risk.Fix = "give the address of another validator or hub with --bootstrap or lp2pnode peers connect, and let the firewalls pass that connection"
	return []Result{risk}
}

// solePeer returns the id of a node's only direct peer, if a working validator lies behind that peer, and otherwise "".
// A relayed connection does not count, because it ends with its relay, and neither does a reader.
func solePeer(validators []client.Validator, peers []client.Peer) string {
	direct := filter(peers, func(p client.Peer) bool {
		return p.State == client.PeerConnected && p.Transport != "relay" && !p.Reader
	})
	if len(direct) != 1 {
		return ""
	}
	for _, v := range validators {
		isBehind := !v.Own && string(v.Address) != direct[0].ID
		hasLeft := v.Missing != "" || v.Disconnected.After(v.LastVote)
		if isBehind && !hasLeft {
			return direct[0].ID
		}
	}
	return ""
}
