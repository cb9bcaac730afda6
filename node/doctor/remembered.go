package doctor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// maxRemembered is how many peers of the book are tried, the latest first.
const maxRemembered = 8

// checkRemembered tries the peers that a stopped node remembers. A running node reports that itself.
// That none answers is no problem yet, because an operator may have stopped all nodes.
func (c *checker) checkRemembered(ctx context.Context) []Result {
	if c.running || c.cfg.Node.DataDir == "" || len(c.cfg.Node.Bootstrap) > 0 {
		return nil
	}
	peers, _ := bootstrap.Remembered(c.fs, c.fs.PathJoin(c.cfg.Node.DataDir, bootstrap.BookName)) // checkDirectory names a damaged book
	list, state, _ := c.readMembers()                                                             // nil unless the node is a member
	peers = slices.DeleteFunc(peers, func(p peer.AddrInfo) bool { return list != nil && !lists(list, state, p.ID) })
	if len(peers) == 0 {
		return c.withStoredRemoval()
	}
	banned := c.savedBans()
	peers = slices.DeleteFunc(peers, func(p peer.AddrInfo) bool { return banned[p.ID] })
	if len(peers) == 0 {
		return c.withStoredRemoval(note("this node has banned every peer that it remembers; once it runs, lp2pnode ban list says why, and lp2pnode ban remove lifts a ban"))
	}
	h, err := c.newHost()
	if err != nil {
		return []Result{problem("", "%s", err)}
	}
	defer func() { _ = h.Close() }()
	ctx, cancel := context.WithTimeout(ctx, entryTimeout)
	defer cancel()
	type answer struct {
		from peer.AddrInfo
		err  error
	}
	answers, tries := make(chan answer), 0
	for _, p := range peers[:min(len(peers), maxRemembered)] {
		for _, a := range p.Addrs {
			tries++
			go func() {
				answers <- answer{peer.AddrInfo{ID: p.ID, Addrs: []ma.Multiaddr{a}}, answersAt(ctx, h, p.ID, a)}
			}()
		}
	}
	var result Result // about the peer that does best
	asked := map[peer.ID]bool{}
	var first error
	for range tries {
		switch a := <-answers; {
		case a.err != nil:
			first = cmp.Or(first, a.err)
		case result.OK, asked[a.from.ID]:
		case ctx.Err() != nil && result.Found != "": // There is no time left to ask.
		case list == nil || isRelayed(a.from.Addrs[0]):
			result = ok("a remembered peer answers")
		default:
			asked[a.from.ID] = true
			result = c.checkMember(ctx, "the remembered peer at "+a.from.Addrs[0].String(), a.from, list, state)
		}
		if result.OK {
			cancel()
		}
	}
	if result.Found == "" && c.storedRemoval != nil {
		return c.withStoredRemoval()
	}
	if result.Found == "" {
		return []Result{ok("no remembered peer answers (%d tried): %s; if one is running, check the firewalls, or give its address with --bootstrap or lp2pnode peers connect",
			min(len(peers), maxRemembered), bootstrap.Reason(first))}
	}
	return c.withStoredRemoval(result)
}

// savedBans returns the peers whose bans are still in force, from the file of a stopped node.
func (c *checker) savedBans() map[peer.ID]bool {
	var bans []reputation.Ban
	if text, err := c.readFile(datadir.BansName); err != nil || json.Unmarshal(text, &bans) != nil {
		return nil // checkDirectory names a damaged file
	}
	now := time.Now
	if c.cfg.Node.Now != nil {
		now = c.cfg.Node.Now
	}
	banned := map[peer.ID]bool{}
	for _, ban := range bans {
		banned[ban.ID] = ban.Active(now())
	}
	return banned
}

// withStoredRemoval puts the removal of a stopped node before the results about its peers, unless one of them states it.
func (c *checker) withStoredRemoval(results ...Result) []Result {
	isStated := slices.ContainsFunc(results, func(r Result) bool { return r.isFor(condition.Removed) })
	if c.storedRemoval == nil || isStated {
		return results
	}
	return slices.Insert(results, 0, note("%s; %s", c.storedRemoval.Detail, c.storedRemoval.Fix).as(condition.Removed))
}

func isRelayed(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_CIRCUIT)
	return err == nil
}

// answersAt only asks who is at an address, because a closed group accepts no connection of doctor.
func answersAt(ctx context.Context, h host.Host, id peer.ID, a ma.Multiaddr) error {
	where, _ := peer.SplitAddr(a)
	if len(where) == 0 {
		return errors.New("no address")
	}
	if isRelayed(where) { // its relay has to do
		relay, _ := ma.SplitFunc(where, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
		if where, id = peer.SplitAddr(relay); len(where) == 0 {
			return errors.New("no address of a relay")
		}
	}
	found, err := bootstrap.Entry{Addr: where}.FindPeers(ctx, h, nil)
	if err == nil && !slices.ContainsFunc(found, func(i peer.AddrInfo) bool { return i.ID == id }) {
		err = fmt.Errorf("another peer answers at %s", where)
	}
	return err
}
