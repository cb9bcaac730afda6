package downloads

import (
	"math"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const (
	// rateMemory is the time over which a rate is averaged. On a slow link, bytes arrive in lumps.
	rateMemory = 10 * time.Second
	// busyMemory is the time over which the table judges whether the node mostly waits for bytes.
	busyMemory = 3 * time.Second
	// minBusyRate is what blocks get at least of the slowest supported link, beside votes and gossip.
	minBusyRate = transfer.LinkFloor / 4
	// maxSenders bounds the list of the peers that have sent blocks.
	maxSenders = 16
)

// fading is a sum in which each term fades exponentially.
type fading struct {
	sum  float64
	when time.Time
}

func (f fading) at(now time.Time, memory time.Duration) float64 {
	return f.sum * math.Exp(-now.Sub(f.when).Seconds()/memory.Seconds())
}

func (f *fading) add(term float64, now time.Time, memory time.Duration) {
	*f = fading{f.at(now, memory) + term, now}
}

// fadedTime returns the seconds that a span which ends now adds to a fading sum.
func fadedTime(span, memory time.Duration) float64 {
	return memory.Seconds() * (1 - math.Exp(-span.Seconds()/memory.Seconds()))
}

// load measures how the downloads of blocks and headers use the link. It counts only the time in which one of them
// waits for bytes, so a slow disk or processor does not look like a slow link.
type load struct {
	reading int // downloads that wait for bytes
	counted time.Time
	bytes   fading // over rateMemory
	waited  fading // seconds, over rateMemory
	busy    fading // seconds, over busyMemory
	senders []peer.ID
}

// advance counts the time up to now.
func (l *load) advance(now time.Time) {
	if l.reading > 0 {
		l.waited.add(fadedTime(now.Sub(l.counted), rateMemory), now, rateMemory)
		l.busy.add(fadedTime(now.Sub(l.counted), busyMemory), now, busyMemory)
	}
	l.counted = now
}

// share returns the part of the last seconds in which the node has waited for bytes.
func (l *load) share(now time.Time) float64 { return l.busy.at(now, busyMemory) / busyMemory.Seconds() }

func (l *load) beginRead(now time.Time) {
	l.advance(now)
	if l.reading == 0 && l.share(now) < 0.1 {
		l.senders = l.senders[:0] // They belong to an earlier time of waiting.
	}
	l.reading++
}

func (l *load) endRead(from peer.ID, bytes int, now time.Time) {
	l.advance(now)
	l.reading--
	if bytes > 0 {
		l.bytes.add(float64(bytes), now, rateMemory)
		l.addSender(from)
	}
}

func (l *load) addSender(id peer.ID) {
	if len(l.senders) < maxSenders && !slices.Contains(l.senders, id) {
		l.senders = append(l.senders, id)
	}
}

// BusyLink returns how blocks and headers arrive, if the node has spent most of the last seconds waiting for their
// bytes, and these keep coming. Otherwise it returns nil.
func (t *Table) BusyLink() *BusyLink {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, now := &t.load, time.Now()
	l.advance(now)
	if l.share(now) < 0.5 {
		return nil
	}
	rate := l.bytes.at(now, rateMemory) / l.waited.at(now, rateMemory)
	if rate < minBusyRate {
		return nil
	}
	return &BusyLink{BytesPerSecond: rate, Senders: slices.Clone(l.senders)}
}

// BusyLink describes a link over which blocks or headers keep arriving, but more slowly than the node could take them.
type BusyLink struct {
	BytesPerSecond float64
	Senders        []peer.ID // the peers that have sent some of them, or were found to be no faster
}

// IsOwnLimit reports whether several peers together are no faster, which shows that the node's own link is the limit.
// The link may be nil.
func (l *BusyLink) IsOwnLimit() bool { return l != nil && len(l.Senders) > 1 }
