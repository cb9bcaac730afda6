// Package sync catches up with peers that have a better chain, and fetches the
// transactions of their pools that gossip has lost (protocol §8).
//
// The status of a peer only claims a better chain. Sync first checks the peer's headers in
// memory, which proves the work (headers.go). Then it fetches the blocks from several
// peers and adds them in order (blocks.go, queue.go). It checks the headers of several
// peers at a time, so that no peer can delay it by being slow or by lying.
//
// Package p2p fetches branches with a scheduler of its own. Sharing this one would save a few hundred lines, but the
// fetches that votes wait for would queue behind sync's single chain, and every defence would have to be proved again.
//
// The API of this package may change in any release.
package sync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// The limits of the requests of protocol §8.
const (
	MaxLocator      = 64   // hashes
	MaxHeaders      = 2000 // of one answer
	MaxBlocks       = 128  // of one request
	MaxPool         = 2000 // transaction ids of one answer
	MaxTransactions = 128  // of one request, and ids of one line of an answer
)

const (
	hedgeAfter = 2 * time.Second  // then another peer is asked for the same blocks
	maxWait    = 30 * time.Second // for claims, for missing blocks, and for the headers of one peer before others come first
	retryAfter = 5 * time.Second  // an error of this node
)

// ErrInternal is wrapped by errors for which no peer is responsible.
var ErrInternal = errors.New("internal error")

// Ledger is what sync needs of the ledger.
type Ledger interface {
	Tip() chain.State
	StateAt(hash chain.Hash) (chain.State, error)
	Locator() ([]chain.Hash, error)
	// Certified returns the block of the newest certificate of the validators, which may be
	// missing here. It is zero on chains without validators.
	Certified() chain.Cursor
	// Final returns the last final block.
	Final() chain.Final
	// Required returns the final or notarized block that the best chain must contain, or zero.
	Required() chain.Cursor
	// Pin returns the block that the operator has pinned, or zero. A missing one has only its hash.
	Pin() (block chain.Cursor, isMissing bool)

	Has(hash chain.Hash) (bool, error)
	AddBlocks(src chain.Source, blocks ...*chain.Block) (int, error)
	// NoteProvedWork says how much work headers have proved for the branch on which AddBlocks has met a panic.
	NoteProvedWork(panicked *chain.RulePanicError, work chain.Work)
	WritesPaused() error
}

// Pool is what sync needs of the transactions that wait for a block.
type Pool interface {
	TransactionIDs(limit int) []chain.Hash
	MissingTransactions(ids []chain.Hash) ([]chain.Hash, error) // in the order of ids
	AddTransaction(src chain.Source, tx *chain.Transaction) (ready bool, err error)
	VerifiedTransaction(id chain.Hash) *chain.Transaction // nil unless this node has just checked its signature
}

// Peer is a peer with the chain that it claims to have.
type Peer struct {
	ID         peer.ID
	Head       chain.Head   // of its last status
	Conn       network.Conn // over which the status came; nil: use any
	Online     bool         // it is connected and has sent a status since
	Configured bool         // the user named it
	Outbound   bool         // this node dialled it
	Connected  time.Time
	Latency    time.Duration
	Reason     reputation.Reason // why it disconnected, if it did

	record reputation.Record
}

// Network is what sync needs of the network. Errors of requests carry the reason to report
// (reputation.ReasonOf). take gets each line of the answer, in memory of its own.
type Network interface {
	// Peers returns the peers whose last status matches, even if they have disconnected.
	Peers(match func(chain.Head) bool) []Peer
	// Changed is closed at the next change of a peer.
	Changed() <-chan struct{}
	// Announce makes this node exchange statuses with all peers, so that they learn of
	// its new blocks.
	Announce()

	// BusyLink returns nil unless the node has spent most of the last seconds receiving blocks or headers.
	BusyLink() *downloads.BusyLink
	// IsSlow reports whether round trips to a peer wait in the queue of a slow link.
	IsSlow(id peer.ID) bool
	// HasEmptyPool reports whether a peer has recently reported an empty pool.
	HasEmptyPool(id peer.ID) bool

	AskStatus(ctx context.Context, p Peer) (chain.Head, error)
	AskHeaders(ctx context.Context, p Peer, locator []chain.Hash, take func(line []byte) error) error
	AskBlocks(ctx context.Context, p Peer, hashes []chain.Hash, take func(line []byte) error) error
	// AskPool returns the ids of a peer's pool, best first, or none if they are the same as ids.
	AskPool(ctx context.Context, id peer.ID, ids []chain.Hash) ([]chain.Hash, error)
	AskTransactions(ctx context.Context, id peer.ID, ids []chain.Hash, take func(line []byte) error) error
}

// Config is what a Syncer needs beside its ledger and network.
type Config struct {
	Rules      *chain.Rules
	Reputation *reputation.Tracker
	Logger     *slog.Logger
	Now        func() time.Time
	MaxBytes   int                      // of blocks that are fetched before they are added; 0 is 32 MiB
	OnChange   func()                   // called after State has changed
	Safely     func(func() error) error // runs a function and turns a panic into an ErrInternal
}

// Syncer catches up with the peers. It is safe for concurrent use.
type Syncer struct {
	ledger Ledger
	pool   Pool
	net    Network
	cfg    Config
	log    *slog.Logger
	seals  *sigbatch.Seals

	headers  map[peer.ID]*headerSync // owned by Run
	rotation rotation                // owned by Run, and by the fetch for which it waits
	stalls   int                     // owned as rotation is; how many fetches in a row awaitStall has ended
	lacking  lru.Cache[peer.ID, lack]
	pulls    chan struct{} // holds one for each batch of pulled transactions that is being checked

	blockSize atomic.Int64 // the mean of the last answer with blocks

	mu             sync.Mutex
	source         peer.ID   // guarded by mu; whose chain is being fetched
	waitFrom       time.Time // guarded by mu; since when the node waits for the next of its blocks; zero: it does not
	lastFetchEmpty bool      // guarded by mu; the last fetch brought no block
	isArriving     bool      // guarded by mu; the node waits for the running fetch while its link is busy
	started        time.Time // guarded by mu; of this node, plus the time in which blocks arrived
	caughtUp       bool      // guarded by mu; the node once had as much work as a configured peer
}

// New returns a Syncer. Run starts it.
func New(l Ledger, pool Pool, net Network, cfg Config) *Syncer {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 32<<20)
	lacking, _ := lru.New[peer.ID, lack](1024) // fails only without a size
	return &Syncer{
		ledger: l, pool: pool, net: net, cfg: cfg, log: cfg.Logger, started: cfg.Now(),
		headers: map[peer.ID]*headerSync{}, pulls: make(chan struct{}, maxPulls), lacking: lacking,
		seals: sigbatch.NewSeals(cfg.Rules, 2*MaxHeaders), // Blocks are fetched for one answer with headers at a time.
	}
}

// Run catches up whenever a peer claims a better chain, until ctx ends.
func (s *Syncer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.net.Changed()
		next, err := s.catchUp(ctx)
		if err != nil && ctx.Err() == nil {
			if !errors.Is(err, chain.ErrWritesPaused) {
				s.log.Error("cannot catch up", "error", err)
			}
			changed, next = nil, s.cfg.Now().Add(retryAfter)
		}
		var due <-chan time.Time
		if !next.IsZero() {
			due = time.After(max(next.Sub(s.cfg.Now()), 100*time.Millisecond))
		}
		select {
		case <-changed:
		case <-due:
		case <-ctx.Done():
		}
	}
}

// catchUp follows better chains until no peer has one. It returns when a pause of a peer
// ends (zero: none). The error is one of this node.
func (s *Syncer) catchUp(ctx context.Context) (next time.Time, err error) {
	s.rotation = rotation{}
	for {
		if err := s.ledger.WritesPaused(); err != nil {
			return next, err
		}
		tip := s.ledger.Tip()
		s.updateCaughtUp(tip.Head())
		s.forgetRefusals(tip.Tip.Hash)
		ready, _, next := s.betterPeers(tip.Head())
		if len(ready) == 0 {
			return next, nil
		}
		s.forgetHeaders()
		best, err := s.findBetterChain(ctx)
		if err != nil || best == nil {
			return next, err
		}
		if err = s.fetch(ctx, best); err != nil {
			return next, err
		}
		if now := s.ledger.Tip(); now.Tip.Hash != tip.Tip.Hash {
			s.net.Announce()
		}
	}
}

// forgetHeaders drops the headerSyncs of peers that have disconnected.
func (s *Syncer) forgetHeaders() {
	peers := s.net.Peers(func(chain.Head) bool { return true })
	maps.DeleteFunc(s.headers, func(id peer.ID, _ *headerSync) bool {
		return !slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == id && p.Online })
	})
}

// betterPeers returns the peers that claim a better chain than head, or may have the missing pin, most work first:
// those that can be asked now, and those that cannot but may have it. next is when the
// next pause ends (zero: none).
func (s *Syncer) betterPeers(head chain.Head) (ready, waiting []Peer, next time.Time) {
	now := s.cfg.Now()
	_, seeksPin := s.ledger.Pin()
	for _, p := range s.net.Peers(func(theirs chain.Head) bool { return seeksPin || theirs.Better(head) }) {
		p.record = s.cfg.Reputation.Record(p.ID)
		paused := now.Before(p.record.PausedUntil)
		switch {
		case now.Before(p.record.BannedUntil), !s.mayBeBetter(p, head): // The match must not read the disk, because it holds a lock of the network.
			continue
		case s.stillLacks(p):
			next = s.nextPinCheck(p, next)
			continue
		case p.Online && !paused:
			ready = append(ready, p)
			continue
		case p.Online && (next.IsZero() || p.record.PausedUntil.Before(next)):
			next = p.record.PausedUntil
		}
		if p.record.PauseReason == "" || p.record.PauseReason.MayHaveMore() {
			waiting = append(waiting, p)
		}
	}
	byWork := func(a, b Peer) int {
		return cmp.Or(b.Head.Work.Cmp(a.Head.Work), cmp.Compare(a.Latency, b.Latency), cmp.Compare(a.ID, b.ID))
	}
	slices.SortFunc(ready, byWork)
	slices.SortFunc(waiting, byWork)
	return ready, waiting, next
}

// choose returns the peer to ask next; better holds the peers with a better chain, most
// work first, and chosen is how many were chosen before. Claims and identities cost
// nothing. So only every other choice follows the claimed work. The others prefer peers
// that this node dialled, and then those that have been connected for longest. attempts is
// how often a peer was asked without a result.
func choose(better []Peer, chosen int, attempts func(peer.ID) int) Peer {
	return slices.MinFunc(better, func(a, b Peer) int {
		fewerAttempts := attempts(a.ID) - attempts(b.ID)
		switch {
		case chosen%2 == 0 || a.Outbound == b.Outbound && fewerAttempts != 0:
			return fewerAttempts
		case a.Outbound != b.Outbound && a.Outbound:
			return -1
		case a.Outbound != b.Outbound:
			return 1
		}
		return a.Connected.Compare(b.Connected)
	})
}

// report records why a request to a peer failed, unless ctx has ended or the peer's chain is
// no longer wanted. It returns errors of this node.
func (s *Syncer) report(ctx context.Context, id peer.ID, err error) error {
	if errors.Is(err, errOvertaken) {
		return nil
	}
	if err == nil || ctx.Err() != nil || errors.Is(err, ErrInternal) {
		return err
	}
	s.cfg.Reputation.ReportFailure(id, reputation.ReasonOf(err), err)
	return nil
}

// hasContentPeer reports whether a peer with quick round trips knows no better chain. A download then does not show that
// this node waits for its link, because a single peer may have mined a block only to send it slowly.
func (s *Syncer) hasContentPeer(own chain.Head) bool {
	content := s.net.Peers(func(theirs chain.Head) bool { return !theirs.Better(own) })
	return !s.areAllSlow(slices.DeleteFunc(content, func(p Peer) bool { return !p.Online }))
}

// State is how far this node is behind its peers.
type State struct {
	Behind  bool   // a peer claims more work, and can be asked for it
	Proven  bool   // headers with more work are here, and their blocks are arriving or did until lately
	Claimed bool   // this node waits for a peer that claims more work
	Waiting string // why that peer cannot be asked now; "" if it can
	Peer    string // whose chain is being fetched, or will be
	Height  uint64 // of this node's tip
	Target  uint64 // the height that the peer claims
}

// MustCatchUp reports whether this node has to catch up: with work that is proven, or with a
// claim that counts (docs/defence.md, "Claims of more work").
func (s State) MustCatchUp() bool { return s.Proven || s.Claimed }

// State returns the present state.
func (s *Syncer) State() State {
	tip := s.ledger.Tip()
	ready, waiting, _ := s.betterPeers(tip.Head())
	ready = slices.DeleteFunc(ready, s.hasLackedPin)
	waiting = slices.DeleteFunc(waiting, s.hasLackedPin)
	better := slices.Concat(ready, waiting)
	waits := len(better) > 0 && !s.isContradicted(tip.Head())
	isLinkBusy := waits && s.net.BusyLink() != nil && !s.hasContentPeer(tip.Head())
	s.mu.Lock()
	defer s.mu.Unlock()
	counting := slices.DeleteFunc(slices.Clone(better), func(p Peer) bool { return !s.claimCounts(p) })
	state := State{
		Behind:  len(ready) > 0,
		Proven:  waits && (s.cfg.Now().Sub(s.waitFrom) <= maxWait || s.isArriving && isLinkBusy),
		Claimed: waits && len(counting) > 0,
		Height:  tip.Tip.Height,
		Target:  tip.Tip.Height,
	}
	if !state.Behind && !state.MustCatchUp() {
		return state
	}
	better = append(counting, better...)
	best := better[max(0, slices.IndexFunc(better, func(p Peer) bool { return p.ID == s.source }))]
	state.Peer, state.Target, state.Waiting = best.ID.String(), best.Head.Tip.Height, best.waitReason(s.cfg.Now())
	return state
}

// waitReason returns why sync does not ask a peer with more work now, or "" if it does.
func (p Peer) waitReason(now time.Time) string {
	claim := fmt.Sprintf("peer %s claims height %d, but ", p.ID, p.Head.Tip.Height)
	switch {
	case !p.Online:
		return fmt.Sprintf("%sdisconnected (%s) and has sent no status since", claim, p.Reason)
	case p.record.PauseReason == reputation.ReasonAhead && now.Sub(p.record.PausedUntil) < hedgeAfter: // also during the retry
		return claim + "the next block is ahead of this node's clock: check the clocks of both, and correct the wrong one"
	case !now.Before(p.record.PausedUntil):
		return ""
	}
	return fmt.Sprintf("%sdid not answer (%s); asking again in %s", claim, p.record.PauseReason, max(0, p.record.PausedUntil.Sub(now)).Round(time.Second))
}

// claimCounts reports whether this node waits for a peer because it claims more work. A
// claim costs nothing, so the node waits for maxWait in all, not counting the time in
// which blocks arrive. It waits longer for configured peers, but only until it has had as
// much work as one of them. The caller holds mu.
func (s *Syncer) claimCounts(p Peer) bool {
	return s.cfg.Now().Sub(s.started) <= maxWait || p.Configured && !s.caughtUp
}

// updateCaughtUp notes when this node first has as much work as a configured peer.
func (s *Syncer) updateCaughtUp(head chain.Head) {
	reached := func(theirs chain.Head) bool { return !theirs.Better(head) }
	s.mu.Lock()
	before := s.caughtUp
	s.mu.Unlock()
	if !before && slices.ContainsFunc(s.net.Peers(reached), func(p Peer) bool { return p.Configured && p.Online }) {
		s.update(func() { s.caughtUp = true })
	}
}

// update changes fields that mu guards.
func (s *Syncer) update(change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	s.cfg.OnChange()
}

// beginFetch notes whose chain is being fetched. The node waits for its blocks, unless the
// last fetch brought none: a peer that withholds blocks could show the same headers again
// and again.
func (s *Syncer) beginFetch(id peer.ID) {
	s.update(func() {
		s.source = id
		if !s.lastFetchEmpty {
			s.waitFrom = s.cfg.Now()
		}
		s.isArriving = !s.lastFetchEmpty || s.cfg.Rules.Params.HasSchedule() // whose slices end without blocks on a slow link
		s.lastFetchEmpty = true
	})
}

// blocksArrived notes that a fetch has added blocks.
func (s *Syncer) blocksArrived() {
	tip := s.ledger.Tip()
	free := s.mayBeFeigned(tip.Head())
	s.update(func() {
		now := s.cfg.Now()
		if !s.waitFrom.IsZero() && !free {
			s.started = s.started.Add(min(now.Sub(s.waitFrom), maxWait))
		}
		s.waitFrom, s.lastFetchEmpty = now, false
		s.isArriving = true
	})
}

// endFetch notes that no chain is being fetched. If the fetch is not complete, the node
// still waits for the rest, from any peer.
func (s *Syncer) endFetch(complete bool) {
	s.update(func() {
		s.source = ""
		s.isArriving = false
		if complete {
			s.waitFrom = time.Time{}
		}
	})
}
