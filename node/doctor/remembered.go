package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/bootstrap"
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
	if len(peers) == 0 {
		return nil
	}
	h, err := c.newHost()
	if err != nil {
		return []Result{problem("", "%s", err)}
	}
	defer func() { _ = h.Close() }()
	ctx, cancel := context.WithTimeout(ctx, entryTimeout)
	defer cancel()
	answers, tries := make(chan error), 0
	for _, p := range peers[:min(len(peers), maxRemembered)] {
		for _, a := range p.Addrs {
			tries++
			go func() { answers <- answersAt(ctx, h, p.ID, a) }()
		}
	}
	var reached bool
	var first error
	for range tries {
		if err := <-answers; err == nil {
			reached = true
			cancel()
		} else {
			first = cmp.Or(first, err)
		}
	}
	if !reached {
		return []Result{ok("no remembered peer answers (%d tried): %s; if one is running, check the firewalls, or give its address with --bootstrap",
			min(len(peers), maxRemembered), bootstrap.Reason(first))}
	}
	return []Result{ok("a remembered peer answers")}
}

// answersAt only asks who is at an address, because a closed group accepts no connection of doctor.
func answersAt(ctx context.Context, h host.Host, id peer.ID, a ma.Multiaddr) error {
	where, _ := peer.SplitAddr(a)
	if len(where) == 0 {
		return errors.New("no address")
	}
	if _, err := where.ValueForProtocol(ma.P_CIRCUIT); err == nil { // its relay has to do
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
