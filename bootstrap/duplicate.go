package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/time/rate"
)

// If a data directory was copied, two nodes run with one key. Other peers take them
// for one node whose chain changes back and forth, and gossip reaches only one of
// them. So the node that has been in the network for less time leaves it until the
// other one is gone (protocol §8).

const (
	uptimeProtocol = "/lp2p/uptime/1"
	maxUptimeLine  = 14 // bytes: 13 digits and the newline

	duplicateCheck   = 10 * time.Second // between two checks of a known duplicate
	duplicateTimeout = time.Minute      // without an answer, a duplicate is gone
	yieldAfter       = 30 * time.Second // if both are in the network for so long, this node leaves: the other one does not know of it
	suspectRetry     = 2 * time.Second  // between two checks of addresses where a duplicate may be
	suspectTries     = 4
	maxSuspects      = 16 // addresses
)

// DuplicateKey is another node that runs with this node's key.
type DuplicateKey struct {
	Addr  ma.Multiaddr // where it answered last
	Yield bool         // this node stays out of the network until the other one is gone
}

// String describes the problem and what to do.
func (d *DuplicateKey) String() string {
	const move = "move node.key out of its data directory (it owns the node's rewards) and start it again"
	if d.Yield {
		return fmt.Sprintf("another node at %s runs with this node's key, so this node stays out of the network and makes no blocks; stop this node, %s", d.Addr, move)
	}
	return fmt.Sprintf("another node at %s runs with a copy of this node's key and has to stay out of the network; stop that node, %s", d.Addr, move)
}

// duplicateWatch looks for a duplicate at the addresses that suspect gets. current,
// yields and uptime may be called at any time.
type duplicateWatch struct {
	host      host.Host
	probeHost func() (host.Host, error) // nil turns the watch off
	log       *slog.Logger
	changed   func() // called when this node leaves the network or returns

	since    atomic.Pointer[time.Time] // when this node joined the network; nil while it stays out
	current  atomic.Pointer[DuplicateKey]
	report   atomic.Pointer[duplicateReport] // the last one; nil once the duplicate is known to be gone
	probes   sync.Map                        // the peer.ID of each open probe host
	suspects chan []ma.Multiaddr             // holds the latest

	reportProbes rate.Sometimes // limits the checks that reports cause, since any peer can send them

	// Owned by run.
	answered      time.Time // when the duplicate answered last
	conflictSince time.Time // since when both nodes are in the network
}

func newDuplicateWatch(h host.Host, probeHost func() (host.Host, error), log *slog.Logger, changed func()) *duplicateWatch {
	return &duplicateWatch{
		host: h, probeHost: probeHost, log: log, changed: changed, suspects: make(chan []ma.Multiaddr, 1),
		reportProbes: rate.Sometimes{Interval: duplicateTimeout},
	}
}

// yields reports whether this node stays out of the network.
func (w *duplicateWatch) yields() bool {
	d := w.current.Load()
	return d != nil && d.Yield
}

// uptime returns for how long this node has been in the network: 0 while it stays out.
func (w *duplicateWatch) uptime() time.Duration {
	if since := w.since.Load(); since != nil {
		return max(time.Since(*since), time.Millisecond)
	}
	return 0
}

// suspect schedules a check of addresses at which this node's id was found. It does not
// block.
func (w *duplicateWatch) suspect(addrs []ma.Multiaddr) {
	own, err := w.host.Network().InterfaceListenAddresses()
	addrs = ma.FilterAddrs(addrs, func(a ma.Multiaddr) bool { return usable(a) && !relayed(a) && (err != nil || !ma.Contains(own, a)) })
	if len(addrs) == 0 || w.probeHost == nil {
		return
	}
	select {
	case w.suspects <- addrs:
	default: // others are waiting; these will be found again
	}
}

// duplicateReport is a peer's word that it is connected to another node with this node's key.
type duplicateReport struct {
	text string
	at   time.Time
}

// noteReport records such a report. It proves nothing, so it only leads to a warning.
func (w *duplicateWatch) noteReport(from peer.ID, addrs []ma.Multiaddr) {
	where := ""
	if len(addrs) > 0 {
		where = " at " + addrs[0].String()
	}
	report := &duplicateReport{fmt.Sprintf("peer %s reports that another node%s runs with this node's key", from, where), time.Now()}
	if last := w.report.Swap(report); last == nil || report.at.Sub(last.at) > duplicateTimeout {
		w.log.Warn(report.text)
	}
}

// ReportedDuplicate describes a peer's recent report that another node runs with this node's key. It
// returns "" if there is none, or if Duplicate has the proof.
func (c *Connector) ReportedDuplicate() string {
	report := c.duplicates.report.Load()
	if report == nil || time.Since(report.at) > duplicateTimeout || c.Duplicate() != nil {
		return ""
	}
	return report.text
}

// run answers other nodes and checks suspects until ctx ends.
func (w *duplicateWatch) run(ctx context.Context) {
	now := time.Now()
	w.since.Store(&now)
	w.host.SetStreamHandler(uptimeProtocol, w.serveUptime)
	defer w.host.RemoveStreamHandler(uptimeProtocol)
	var addrs []ma.Multiaddr
	tries := 0
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case found := <-w.suspects:
			if tries == 0 && w.current.Load() == nil {
				timer.Reset(0)
			}
			addrs, tries = unique(append(found, addrs...), maxSuspects), suspectTries
			continue
		case <-timer.C:
		}
		if d := w.current.Load(); d != nil {
			addrs = unique(append([]ma.Multiaddr{d.Addr}, addrs...), maxSuspects) // first, so that no announcement displaces it
		}
		if len(addrs) > 0 {
			w.update(w.find(ctx, addrs), time.Now())
			tries = max(0, tries-1)
		}
		switch {
		case w.current.Load() != nil:
			timer.Reset(duplicateCheck)
		case tries > 0:
			timer.Reset(suspectRetry)
		default:
			addrs = nil
		}
	}
}

// uptimeAnswer is an answer of another node with this node's key.
type uptimeAnswer struct {
	addr   ma.Multiaddr
	uptime time.Duration
}

// find asks all addresses at once and returns the answer of a duplicate, or nil.
func (w *duplicateWatch) find(ctx context.Context, addrs []ma.Multiaddr) *uptimeAnswer {
	found := make([]*uptimeAnswer, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			uptime, err := w.askUptime(ctx, addr)
			if err != nil {
				w.log.Debug("no other node with this node's key is there", "address", addr, "error", err)
				return
			}
			found[i] = &uptimeAnswer{addr, uptime}
		})
	}
	wg.Wait()
	return cmp.Or(found...)
}

// update records the result of a check, and decides which of the two nodes leaves.
func (w *duplicateWatch) update(found *uptimeAnswer, now time.Time) {
	before := w.current.Load()
	if found == nil {
		if before != nil && now.Sub(w.answered) >= duplicateTimeout {
			w.log.Info("the other node with this node's key is gone", "address", before.Addr)
			w.current.Store(nil)
			w.report.Store(nil)
			w.join(before, now)
		}
		return
	}
	if found.uptime == 0 || before == nil {
		w.conflictSince = now
	}
	// This node's uptime is read after the answer: a delay cannot make both nodes leave.
	d := &DuplicateKey{Addr: found.addr, Yield: found.uptime > w.uptime() || now.Sub(w.conflictSince) > yieldAfter}
	w.answered = now
	w.current.Store(d)
	if before != nil && before.Yield == d.Yield {
		return
	}
	if d.Yield {
		w.since.Store(nil)
		w.log.Error(d.String(), "peer", w.host.ID())
		w.changed()
		return
	}
	w.log.Warn(d.String(), "peer", w.host.ID())
	w.join(before, now)
}

// join returns to the network if the node had left it.
func (w *duplicateWatch) join(before *DuplicateKey, now time.Time) {
	if before != nil && before.Yield {
		w.since.Store(&now)
		w.changed()
	}
}

// serveUptime answers uptimeProtocol. It does not answer this node's own probe, which
// arrives here if an address leads back to this node. So each answer that a probe
// reads is that of another node, however long a third party delays it.
func (w *duplicateWatch) serveUptime(st network.Stream) {
	if _, own := w.probes.Load(st.Conn().RemotePeer()); own {
		_ = st.Reset()
		return
	}
	reply(st, fmt.Appendf(nil, "%d\n", w.uptime().Milliseconds()))
}

// askUptime returns the uptime of another node with this node's key. An announcement
// and the error of a failed handshake do not prove that a node has the key, so
// askUptime completes a handshake. It does so under another key, because a host does
// not dial itself.
func (w *duplicateWatch) askUptime(ctx context.Context, addr ma.Multiaddr) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	probe, err := w.probeHost()
	if err != nil {
		return 0, err
	}
	defer func() { _ = probe.Close() }()
	w.probes.Store(probe.ID(), struct{}{})
	defer w.probes.Delete(probe.ID())
	if err := probe.Connect(ctx, peer.AddrInfo{ID: w.host.ID(), Addrs: []ma.Multiaddr{addr}}); err != nil {
		return 0, err
	}
	raw, _, err := ask(ctx, probe, w.host.ID(), uptimeProtocol, nil, maxUptimeLine)
	if err != nil {
		return 0, err
	}
	return parseUptime(string(raw))
}

func parseUptime(line string) (time.Duration, error) {
	digits, whole := strings.CutSuffix(line, "\n")
	ms, err := strconv.ParseUint(digits, 10, 43) // 2^43 ms fit into a Duration, and are 278 years
	if err != nil || !whole {
		return 0, fmt.Errorf("uptime: want milliseconds and a newline, got %q", line)
	}
	return time.Duration(ms) * time.Millisecond, nil
}
