package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
)

// The peer book keeps the user's entry of a peer beside its IP addresses. So after a restart without
// the entry, the node still follows a name to a new address, and passes it to a proxy.

// BookName is the name of the peer book in a data directory.
const BookName = "peers.json"

const (
	maxPeerNames = 4                // addresses with a name that newer IP addresses do not displace
	aloneAfter   = 10 * time.Second // a shorter time without peers is not reported
)

// hasName reports whether an address begins with a name of DNS.
func hasName(a ma.Multiaddr) bool {
	return len(a) > 0 && slices.Contains([]int{ma.P_DNS, ma.P_DNS4, ma.P_DNS6, ma.P_DNSADDR}, a[0].Code())
}

// trimAddrs returns the first different addresses that the book has room for, with the first names.
func trimAddrs(addrs []ma.Multiaddr) []ma.Multiaddr {
	addrs = unique(addrs, len(addrs))
	names := unique(ma.FilterAddrs(addrs, hasName), maxPeerNames)
	for i := len(addrs) - 1; len(addrs) > 2*maxPeerAddrs; i-- {
		if !ma.Contains(names, addrs[i]) {
			addrs = slices.Delete(addrs, i, i+1)
		}
	}
	return addrs
}

// rememberEntries adds the address of each entry to those of its connected peers.
func (c *Connector) rememberEntries() {
	for _, e := range c.entries {
		for _, id := range e.peers {
			c.rememberEntry(e.Entry, id)
		}
	}
}

// rememberEntry adds the address of an entry to those of a peer, if that is a connected peer of the book.
func (c *Connector) rememberEntry(e Entry, id peer.ID) {
	p, a := c.book.peers[id], e.Addr
	if len(a) == 1 { // the book takes /dnsaddr/NAME only with an id
		a = a.Encapsulate(ma.StringCast("/p2p/" + id.String()))
	}
	if p != nil && p.handshaked && c.connected(id) && usable(a) && !ma.Contains(p.Addrs, a) {
		p.Addrs = trimAddrs(append(slices.Clone(p.Addrs), a))
		c.book.changed = c.book.changed || ma.Contains(p.Addrs, a)
	}
}

// dialKnown connects to a peer of the book. It looks names up only if the other addresses fail, so
// that a slow DNS delays no peer that is still where it was.
func (c *Connector) dialKnown(ctx context.Context, to peer.AddrInfo) (err error) {
	isLookup := func(a ma.Multiaddr) bool { return hasName(a) && !needsName(a) && !relayed(a) }
	names, direct := ma.FilterAddrs(to.Addrs, isLookup), slices.DeleteFunc(slices.Clone(to.Addrs), isLookup)
	if len(direct) > 0 {
		if err = dial(ctx, c.host, peer.AddrInfo{ID: to.ID, Addrs: direct}); err == nil {
			return nil
		}
	}
	lookup, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var moved []ma.Multiaddr
	for _, name := range names[:min(len(names), maxPeerNames)] {
		where, _ := peer.SplitAddr(name)
		found, lookupErr := Entry{Addr: where, ID: to.ID}.resolve(lookup, cmp.Or(c.cfg.Resolver, madns.DefaultResolver))
		for _, full := range found {
			if a, id := peer.SplitAddr(full); cmp.Or(id, to.ID) == to.ID && !ma.Contains(direct, a) {
				moved = append(moved, a)
			}
		}
		err = cmp.Or(err, lookupErr)
	}
	if len(moved) == 0 {
		return cmp.Or(err, errors.New("its name leads to other peers"))
	}
	return dial(ctx, c.host, peer.AddrInfo{ID: to.ID, Addrs: moved})
}

// isolation says that a node has no peer, although it remembers some.
type isolation struct {
	remembered int    // peers of the book
	reason     string // why the latest of them is not reached
	fix        string
}

const isolationFix = "check that they run and that no firewall blocks them, or give a current address with --bootstrap or lp2pnode peers connect; " +
	"lp2pnode peers --missing shows each error, and how to forget a peer that has left for good"

// Isolation returns the problem and what to do, if the node has tried for some seconds, and has reached
// none of the peers that it remembers. Otherwise both are empty. It may be called at any time.
func (c *Connector) Isolation() (problem, fix string) {
	state := c.isolation.Load()
	if state == nil {
		return "", ""
	}
	return fmt.Sprintf("none connected, %d remembered: %s", state.remembered, state.reason), state.fix
}

// updateIsolation reports an isolation when it begins, and each hour.
func (c *Connector) updateIsolation(connected bool, now time.Time) {
	var state isolation
	var latest *knownPeer
	for _, p := range c.book.peers {
		if p.isRemembered() {
			state.remembered++
			if p.failures > 0 && (latest == nil || p.Seen.After(latest.Seen)) {
				latest = p
			}
		}
	}
	if connected || state.remembered == 0 {
		if c.isolation.Swap(nil) != nil && connected && !c.aloneReported.IsZero() {
			c.log.Info("a peer is connected again")
		}
		c.aloneSince, c.aloneReported = time.Time{}, time.Time{}
		c.rejectionReported = false
		return
	}
	if c.aloneSince.IsZero() {
		c.aloneSince = now
	}
	if latest == nil || now.Sub(c.aloneSince) < aloneAfter {
		return
	}
	state.reason = cmp.Or(latest.problem, closesProblem)
	state.fix = cmp.Or(latest.fix, isolationFix)
	if latest.rejects() {
		state.reason = rejectsProblem
		state.fix = rejectsFix
	}
	c.isolation.Store(&state)
	warns := !c.HasEntries() && !c.cfg.MayBeAlone // an entry has its own warning
	isNews := latest.rejects() && !c.rejectionReported && c.entryOf(latest.ID) == nil
	isDue := c.aloneReported.IsZero() || now.Sub(c.aloneReported) >= repeatReport
	if warns && isDue || isNews {
		c.rejectionReported = c.rejectionReported || latest.rejects()
		c.aloneReported = now
		c.log.Warn("no remembered peer reached, trying again", "remembered", state.remembered, "error", state.reason, "fix", state.fix)
	}
}

// Remembered returns the peers of a peer book, the latest first. It changes nothing.
func Remembered(disk vfs.FS, path string) ([]peer.AddrInfo, error) {
	var book peerBook
	data, err := readFile(disk, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err == nil {
		err = book.decode(data)
	}
	var peers []peer.AddrInfo
	for _, p := range book.peers {
		peers = append(peers, peer.AddrInfo{ID: p.ID, Addrs: p.Addrs})
	}
	slices.SortFunc(peers, func(a, b peer.AddrInfo) int {
		return cmp.Or(book.peers[b.ID].Seen.Compare(book.peers[a.ID].Seen), strings.Compare(string(a.ID), string(b.ID)))
	})
	return peers, err
}
