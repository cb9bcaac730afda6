package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/peerlist"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// checkAsMember judges a peer that answers and then refuses doctor's own key, as all members of a permissioned
// network do. It reports false if this node is no member, or if that peer does not answer.
func (c *checker) checkAsMember(ctx context.Context, h host.Host, name string, info peer.AddrInfo) (_ Result, isMember bool) {
	list, state, err := c.readMembers()
	if err != nil || !answersAs(ctx, h, info) {
		return Result{}, false
	}
	return c.checkMember(ctx, name, info, list, state), true
}

// checkMember judges a peer that answers. If the node is stopped, it asks the peer with the node's own key, because
// nothing else shows whether the peer admits that key.
func (c *checker) checkMember(ctx context.Context, name string, info peer.AddrInfo, own *members.Document, state members.State) Result {
	const takeList = "start the node with this address in --bootstrap, or give it to the running node with lp2pnode peers connect, so that the node takes the peer's newer list"
	isListed := lists(own, state, info.ID)
	key, err := c.ownKey(ctx)
	switch {
	case err != nil && !isListed:
		return problem(takeList+"; if lp2pnode peers then says that it cannot, "+problems.NewInvitation, "%s answers, but %s", name, problems.NotListed)
	case err != nil && c.isConnected(ctx, info.ID):
		return ok("%s is a member, and this node is connected to it", name)
	case c.running:
		return note("%s answers, and is on this node's member list, but this node is not known to be connected to it", name)
	case err != nil:
		return note("%s answers, and is on this node's member list, but may not admit this node: %s", name, err)
	}
	host := p2p.HostConfig{Key: key.Libp2p(), Options: c.cfg.Node.Libp2p}
	theirs, err := peerlist.Fetch(ctx, host, info, c.rules.Genesis().Hash)
	switch {
	case err != nil && ctx.Err() != nil:
		return note("%s answers, but has not said in time whether it admits this node", name)
	case err != nil && c.storedRemoval != nil:
		return problem(c.storedRemoval.Fix, "%s, so %s closes its connection", c.storedRemoval.Detail, name).as(condition.Removed)
	case err != nil:
		return problem("if this node was removed, "+problems.NewInvitation+"; "+problems.OlderList,
			"%s answers, but closes the connection of this node, as a member does with a node that is not on its list", name)
	case isListed:
		return ok("%s is on this node's member list, and admits this node", name)
	case theirs != nil && theirs.Owner == own.Owner && theirs.Version > own.Version:
		return problem(takeList, "%s answers, but %s, which is older than its own", name, problems.NotListed)
	}
	found, fix := peerlist.Explain(key.Address(), own, theirs)
	return problem(fix, "%s answers, but %s", name, found)
}

// lists reports whether a node with this list and this state admits a peer.
func lists(own *members.Document, state members.State, id peer.ID) bool {
	address := chain.Address(id.String())
	return slices.Contains(own.Members, address) || state.Validators[address] > 0
}

// ownKey returns the key of a stopped node. A second connection with the key of a running node would disturb that node.
func (c *checker) ownKey(ctx context.Context) (*nodekey.Key, error) {
	if c.running {
		return nil, errors.New("the node is running")
	}
	text, err := c.readFile("node.key")
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	key, err := nodekey.Decode(text, c.cfg.Node.NodeSigner)
	if err == nil {
		err = key.Check(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	return key, nil
}

// isConnected reports whether the running node has a peer.
func (c *checker) isConnected(ctx context.Context, id peer.ID) bool {
	if c.status == nil {
		return false
	}
	peers, _ := c.api.Peers(ctx) // checkNode reports a node that does not answer.
	return slices.ContainsFunc(peers, func(p client.Peer) bool { return p.ID == id.String() && p.State == client.PeerConnected })
}

// answersAs reports whether a peer proves its id at one of its addresses.
func answersAs(ctx context.Context, h host.Host, info peer.AddrInfo) bool {
	for _, addr := range info.Addrs {
		found, _ := bootstrap.Entry{Text: addr.String(), Addr: addr}.FindPeers(ctx, h, nil) // none after an error
		if slices.ContainsFunc(found, func(p peer.AddrInfo) bool { return p.ID == info.ID }) {
			return true
		}
	}
	return false
}

// readFile reads a small file of the data directory.
func (c *checker) readFile(name string) ([]byte, error) {
	path := c.fs.PathJoin(c.cfg.Node.DataDir, name)
	if info, err := c.fs.Stat(path); err != nil || !info.Mode().IsRegular() || c.cfg.Node.DataDir == "" {
		return nil, errors.New("no such file")
	}
	f, err := c.fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return input.ReadAll(f, members.MaxBytes)
}

// readMembers reads the member list and the validators that the node knows.
func (c *checker) readMembers() (list *members.Document, state members.State, err error) {
	genesis := c.rules.Genesis().Hash
	if text, err := c.readFile("group.json"); err == nil {
		state, _ = members.ParseState(text, genesis) // checkDirectory names a damaged file
	}
	text, err := c.readFile("members.json")
	if err == nil {
		list, err = members.ParseFile(text, genesis)
	}
	return list, state, err
}
