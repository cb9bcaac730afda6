// Package downloads keeps a full link from carrying the same bytes twice.
//
// Gossip, sync, the finalizer and the relay of transactions all fetch from whichever peer they choose. That makes a
// node fast, and safe from a slow peer, for as long as its link has room. A node cannot know beforehand whether a
// download is slow because of the peer or because of its own link, so it lets a second one try, under one rule:
//
// Of two downloads of the same thing that have both run for two seconds, the one with fewer bytes gives way, unless it
// is more than twice as fast. All blocks from one peer count as the same thing, since they share a connection and
// often their transactions. A block that finality has ruled out counts as the same thing as any other, since its
// transactions come again in a later one. Transactions compete with every other download, and give way to blocks. While
// the node's own link is full, even fast ones give way to a block that is vouched for, unless their peer has done so lately.
// The link counts as full while the round trips to more than half of the peers, and to at least two, wait in a queue.
// The missing transactions of a validator's block are vouched for, as are blocks that validators have voted for, and new
// blocks from a validator or a bootstrap peer.
//
// A download that has run for two seconds also ends if the node has meanwhile stored its last block, or the one that is
// arriving and has over 64 KiB.
//
// A peer that has given way does not try again for some minutes, unless the winner falls to a quarter of their joint speed.
// Downloads over a fast link end before any of this applies. Giving way wastes little, since package peerlink keeps
// queues short.
package downloads

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// Trial is how long a download runs before it is compared with others.
	Trial = 2 * time.Second
	// checkInterval is how often it is compared from then on.
	checkInterval = Trial / 4
	// A peer that has given way waits for at least shortestWait, and until all such trials cost a twentieth of the link.
	shortestWait = 2 * time.Minute
	longestWait  = 16 * time.Minute
	// leftover is about what still arrives of a download that has given way.
	leftover = 24 << 10
)

// ErrGaveWay means that another download has the link, or has brought what this one was for. No peer is to blame.
var ErrGaveWay = errors.New("another download comes first")

// ErrUnanswered means that the caller gave up on a download of which no byte had arrived, although round trips to the
// peer met no queue meanwhile. A full link does not explain that.
var ErrUnanswered = errors.New("the peer had not begun to answer")

// Kind is what a download carries.
type Kind int

// These are the kinds of downloads.
const (
	Blocks       Kind = iota + 1 // whole blocks, or the missing transactions of one
	Headers                      // the headers after a block
	Transactions                 // transactions that wait for a block, or their ids
)

// Want describes a download.
type Want struct {
	Kind Kind
	Peer peer.ID
	Keys []chain.Hash // the blocks, or the one that the headers follow
	// HeadStart is how many bytes of a block are here already.
	HeadStart int64
	// IsSlow is whether round trips to the peer wait in a queue.
	IsSlow bool
	// IsVouchedFor is whether a validator has signed or voted for the block, or the peer is no stranger.
	IsVouchedFor bool
	// IsNeedless reports whether the download is bringing what the node has. It may be nil.
	IsNeedless func() bool
	// IsRuledOut reports whether a rival of the block is final, so that only its transactions are of use. It may be nil.
	IsRuledOut func() bool
}

// competesWith reports whether w has to give way to another download that is ahead.
func (w Want) competesWith(other Want) bool {
	isShared := func(key chain.Hash) bool { return slices.Contains(other.Keys, key) }
	isSame := w.Peer == other.Peer || slices.ContainsFunc(w.Keys, isShared)
	return w.Kind == Transactions || w.Kind == other.Kind && isSame
}

// Table holds the running downloads of a node. Its zero value is ready, and it is safe for concurrent use.
type Table struct {
	// IsOwnLinkFull reports whether round trips show a queue on the node's own link. It may be nil, and is set before any use.
	IsOwnLinkFull func() bool

	mu      sync.Mutex
	running []*Download     // guarded by mu, and so are their fields; oldest first
	losses  map[loser]*loss // guarded by mu
	load    load            // guarded by mu
}

// loser is a peer that has given way with one kind of download.
type loser struct {
	peer peer.ID
	kind Kind
}

// loss says that a peer was not much faster than another download.
type loss struct {
	at   time.Time
	rate float64 // of both together, or the highest that the winner has had since
}

// Download is one entry of a Table.
type Download struct {
	want    Want
	table   *Table
	began   time.Time
	bytes   int64
	recent  fading // bytes
	timer   *time.Timer
	giveWay func()
}

// rate returns the recent bytes a second.
func (d *Download) rate(now time.Time) float64 {
	return d.recent.at(now, rateMemory) / max(fadedTime(now.Sub(d.began), rateMemory), time.Millisecond.Seconds())
}

// isAheadOf reports whether d comes before a competing download that has a number of bytes.
func (d *Download) isAheadOf(other Want, bytes int64) bool {
	if d.want.Kind != other.Kind {
		return true // Only transactions compete with another kind.
	}
	return d.want.HeadStart+d.bytes >= other.HeadStart+bytes
}

// Begin adds a download, or returns ErrGaveWay if it has to wait. The table calls giveWay, from another goroutine, if
// the download has to end. The caller reads through Download.Read, and finally calls Download.End.
func (t *Table) Begin(want Want, giveWay func()) (*Download, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.mustWait(want, now) || t.isCrowded(want) {
		return nil, ErrGaveWay
	}
	d := &Download{want: want, table: t, began: now, giveWay: giveWay}
	d.timer = time.AfterFunc(Trial, d.check)
	t.running = append(t.running, d)
	return d, nil
}

// mustWait reports whether a download would give way, to one over the same connection or as its peer did lately. The caller holds mu.
func (t *Table) mustWait(want Want, now time.Time) bool {
	holdsConnection := func(d *Download) bool {
		return d.want.Peer == want.Peer && d.bytes > 0 && now.Sub(d.began) >= Trial && want.competesWith(d.want) && d.isAheadOf(want, 0)
	}
	if slices.ContainsFunc(t.running, holdsConnection) {
		return true
	}
	lost, leftovers := t.recentLoss(want, now)
	if lost == nil {
		return false
	}
	since := now.Sub(lost.at)
	mustWait := false
	for _, d := range t.running {
		if !want.competesWith(d.want) || !d.isAheadOf(want, 0) {
			continue
		}
		isMeasured := now.Sub(d.began) >= Trial
		if isMeasured {
			lost.rate = max(lost.rate, d.rate(now))
		}
		isSettled := isMeasured && since >= 2*leftovers // Until those have arrived, the winner is slow.
		keepsPace := !isSettled || d.rate(now) >= lost.rate/4
		mustWait = mustWait || keepsPace
	}
	if mustWait && want.Kind != Transactions {
		t.load.addSender(want.Peer)
	}
	return mustWait
}

// recentLoss returns the loss that still counts for a download's peer and kind, or nil. It also returns how long the
// leftovers of all losers take on the link. The caller holds mu.
func (t *Table) recentLoss(want Want, now time.Time) (lost *loss, leftovers time.Duration) {
	lost, ok := t.losses[loser{want.Peer, want.Kind}]
	if !ok {
		return nil, 0
	}
	leftovers = time.Duration(float64(len(t.losses)*leftover) / max(lost.rate, transfer.Floor) * float64(time.Second))
	if now.Sub(lost.at) >= min(max(20*leftovers, shortestWait), longestWait) {
		return nil, 0
	}
	return lost, leftovers
}

// isCrowded reports whether a download over a slow link would be the second trial at a time. Several would starve each
// other before any of them had bytes to compare. The caller holds mu.
func (t *Table) isCrowded(want Want) bool {
	competing := 0
	for _, d := range t.running {
		mayBeWithheld := d.bytes == 0 && time.Since(d.began) >= transfer.Silence
		if !mayBeWithheld && d.want.Kind == want.Kind && want.competesWith(d.want) {
			competing++
		}
	}
	return want.IsSlow && competing >= 2
}

// Await waits until a download that has given way may begin again, or ctx ends. It reports whether that is because no
// competing download is left.
func (t *Table) Await(ctx context.Context, want Want) (isAlone bool) {
	for ctx.Err() == nil {
		t.mu.Lock()
		mustWait := t.mustWait(want, time.Now()) || t.isCrowded(want)
		isAlone = !slices.ContainsFunc(t.running, func(d *Download) bool { return want.competesWith(d.want) })
		t.mu.Unlock()
		if !mustWait {
			break
		}
		waits.Sleep(ctx, checkInterval/2)
	}
	return isAlone
}

// AwaitsBlock reports whether a download that is vouched for has outlasted its trial.
func (t *Table) AwaitsBlock() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.running, func(d *Download) bool { return d.want.IsVouchedFor && time.Since(d.began) >= Trial })
}

// check makes a download give way if it has to, and otherwise schedules the next check.
func (d *Download) check() {
	isNeedless := d.want.IsNeedless != nil && d.want.IsNeedless()
	isRuledOut := d.want.IsRuledOut != nil && d.want.IsRuledOut()
	t := d.table
	mayHoldUp := d.want.Kind == Transactions && t.IsOwnLinkFull != nil && t.IsOwnLinkFull()
	t.mu.Lock()
	if !slices.Contains(t.running, d) {
		t.mu.Unlock()
		return
	}
	now := time.Now()
	winner := t.winnerOver(d, isRuledOut, now)
	if winner == nil && mayHoldUp {
		winner = t.blockHeldUpBy(d, now)
	}
	if winner != nil && winner.want.Peer != d.want.Peer {
		t.noteLoss(loser{d.want.Peer, d.want.Kind}, winner.rate(now)+d.rate(now), now)
	}
	ends := isNeedless || winner != nil
	if ends {
		t.remove(d) // at once, so that two equal downloads do not both give way
	} else {
		d.timer.Reset(checkInterval)
	}
	t.mu.Unlock()
	if ends {
		d.giveWay()
	}
}

// winnerOver returns a download to which d has to give way, or nil. One that has no bytes yet takes nothing from the
// link, and shows nothing about it. The caller holds mu.
func (t *Table) winnerOver(d *Download, isRuledOut bool, now time.Time) *Download {
	if d.bytes == 0 {
		return nil
	}
	for _, other := range t.running {
		competes := d.want.competesWith(other.want) || isRuledOut && other.want.Kind == Blocks
		if other == d || now.Sub(other.began) < Trial || !competes {
			continue
		}
		if other.isAheadOf(d.want, d.bytes) && other.rate(now) >= d.rate(now)/2 {
			return other
		}
	}
	return nil
}

// blockHeldUpBy returns a block to which transactions on a full link give way however fast they are, or nil. A burst fills
// the queue before its block comes, so the block's speed beside it says nothing about its peer. After any recent loss, speed
// counts again, because a peer that is really slow must not keep out the transactions of the others. The caller holds mu.
func (t *Table) blockHeldUpBy(d *Download, now time.Time) *Download {
	if lost, _ := t.recentLoss(d.want, now); lost != nil || d.bytes == 0 {
		return nil
	}
	for _, other := range t.running {
		if other.want.IsVouchedFor && other.bytes > 0 && now.Sub(other.began) >= Trial {
			return other
		}
	}
	return nil
}

// noteLoss remembers that a peer has given way while the link carried a rate. The caller holds mu.
func (t *Table) noteLoss(who loser, rate float64, now time.Time) {
	maps.DeleteFunc(t.losses, func(_ loser, old *loss) bool { return now.Sub(old.at) >= longestWait })
	if t.losses == nil {
		t.losses = map[loser]*loss{}
	}
	t.losses[who] = &loss{at: now, rate: rate}
}

// remove takes a download out of the table. The caller holds mu.
func (t *Table) remove(d *Download) {
	d.timer.Stop()
	t.running = slices.DeleteFunc(t.running, func(other *Download) bool { return other == d })
}

// Progress returns how many bytes have arrived, and for how long the download has run.
func (d *Download) Progress() (bytes int64, took time.Duration) {
	d.table.mu.Lock()
	defer d.table.mu.Unlock()
	return d.bytes, time.Since(d.began)
}

// End removes the download. It may be called more than once.
func (d *Download) End() {
	d.table.mu.Lock()
	defer d.table.mu.Unlock()
	d.table.remove(d)
}

// Read reads from the stream of the download, and counts the bytes and the wait for them.
func (d *Download) Read(stream io.Reader, b []byte) (int, error) {
	t := d.table
	isChain := d.want.Kind != Transactions && d.bytes > 0 // The wait for the first byte is a round trip.
	if isChain {
		t.mu.Lock()
		t.load.beginRead(time.Now())
		t.mu.Unlock()
	}
	n, err := stream.Read(b)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	d.bytes += int64(n)
	d.recent.add(float64(n), now, rateMemory)
	if isChain {
		t.load.endRead(d.want.Peer, n, now)
	}
	return n, err
}
