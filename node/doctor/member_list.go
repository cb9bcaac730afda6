package doctor

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/members"
)

// checkAsMember judges a peer that answers and then refuses doctor's own key, as all members of a permissioned
// network do. It reports false if this node is no member, or if that peer does not answer.
func (c *checker) checkAsMember(ctx context.Context, h host.Host, name string, info peer.AddrInfo) (_ Result, isMember bool) {
	list, state, err := c.readMembers()
	if err != nil || !answersAs(ctx, h, info) {
		return Result{}, false
	}
	id := chain.Address(info.ID.String())
	if slices.Contains(list.Members, id) || state.Validators[id] > 0 {
		return ok("%s answers, and is on this node's member list", name), true
	}
	const fix = "start the node with this address in --bootstrap, so that it takes the peer's newer list; if lp2pnode peers then says that it cannot, "
	return problem(fix+problems.NewInvitation, "%s answers, but %s", name, problems.NotListed), true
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

// readMembers reads the member list and the validators that the node knows.
func (c *checker) readMembers() (list *members.Document, state members.State, err error) {
	read := func(name string) ([]byte, error) {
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
	genesis := c.rules.Genesis().Hash
	if text, err := read("group.json"); err == nil {
		state, _ = members.ParseState(text, genesis) // checkDirectory names a damaged file
	}
	text, err := read("members.json")
	if err == nil {
		list, err = members.ParseFile(text, genesis)
	}
	return list, state, err
}
