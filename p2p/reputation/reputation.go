// Package reputation remembers how each peer has behaved, over all its connections,
// and decides what follows.
//
// A Tracker keeps one record for each peer. ReportFailure adds a failure with its reason; the
// table in score.go says how long sync then leaves the peer alone and how many penalty
// points it gets. Points fade by 100 an hour. They lower the peer's score in GossipSub,
// and at 100 points the peer is banned. docs/defence.md explains this to users.
//
// The API of this package may change in any release.
package reputation

import (
	"cmp"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/internal/lru"
)

const (
	maxRecords = 1024 // peers that are remembered
	maxEvents  = 8    // of one peer
	// MaxDetail is the longest detail of a ban or an event, in bytes.
	MaxDetail = 300

	banPoints  = 100
	fadePeriod = time.Hour        // in which banPoints fade
	avoidTime  = 10 * time.Minute // without dialling a peer of another chain
)

// Config is what a Tracker needs. The zero value remembers bans only in memory.
type Config struct {
	Bans          []Ban             // saved by an earlier run
	Save          func([]Ban) error // called with each new list of bans, one call at a time
	BlockInterval time.Duration     // of the chain, for the limit of gossiped blocks
	Pairs         bool              // the chain can adopt chain.PairRules, under which honest peers send more
	Logger        *slog.Logger
	Now           func() time.Time // nil is time.Now
}

// Record is what a Tracker remembers of a peer, for people.
type Record struct {
	PausedUntil time.Time // sync does not ask the peer before; zero: it may
	PauseReason Reason
	BannedUntil time.Time   // zero: the peer is not banned
	Events      []PeerEvent // latest last
}

// record is all that a Tracker remembers of a peer.
type record struct {
	Record               // without BannedUntil
	points     float64   // at the time scored
	scored     time.Time // when points last changed
	failures   int       // of sync in a row
	avoidUntil time.Time // do not dial the peer before
	limits     *Limits
}

// Tracker remembers peers and bans. It is safe for concurrent use.
type Tracker struct {
	cfg      Config
	onChange func(peer.ID)
	excuses  func(peer.ID, Reason) bool
	saving   sync.Mutex // held while a list of bans is saved

	mu      sync.Mutex
	records lru.Cache[peer.ID, *record] // guarded by mu
	bans    map[peer.ID]Ban             // guarded by mu; some have expired, see banMemory
	counts  map[EventCount]uint64       // guarded by mu; keys have Count 0
}

// New returns a Tracker that starts with the saved bans.
func New(cfg Config) *Tracker {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	records, err := lru.New[peer.ID, *record](maxRecords)
	if err != nil {
		panic(err) // only for a size below 1
	}
	t := &Tracker{cfg: cfg, records: records, bans: map[peer.ID]Ban{}, counts: map[EventCount]uint64{}}
	t.onChange = func(peer.ID) {}
	t.excuses = func(peer.ID, Reason) bool { return false }
	for _, ban := range cfg.Bans {
		t.bans[ban.ID] = ban
	}
	return t
}

// record returns a peer's record, a new one if there is none. The caller holds mu.
func (t *Tracker) record(id peer.ID) *record {
	r, ok := t.records.Get(id)
	if !ok {
		r = &record{limits: newLimits(t.cfg.BlockInterval, t.cfg.Pairs)}
		t.records.Add(id, r)
	}
	return r
}

// pointsAt returns the penalty points that have not faded yet.
func (r *record) pointsAt(now time.Time) float64 {
	return max(r.points-banPoints*now.Sub(r.scored).Seconds()/fadePeriod.Seconds(), 0)
}

// OnChange sets a function that is called after a peer was paused, banned or unbanned, and
// for each connection of a banned peer that was refused. Call it before the Tracker is in use.
func (t *Tracker) OnChange(f func(peer.ID)) { t.onChange = f }

// Excuse sets a function that reports whether a failure earns no penalty points, because this node may be the
// one that is wrong. The function must not block or call the Tracker. Call Excuse before the Tracker is in use.
func (t *Tracker) Excuse(f func(peer.ID, Reason) bool) { t.excuses = f }

// ReportFailure records that a peer failed or broke a rule. err says how.
func (t *Tracker) ReportFailure(id peer.ID, reason Reason, err error) {
	defer t.onChange(id)
	if t.penalize(id, reason, err) {
		if err := t.saveBans(); err != nil {
			t.cfg.Logger.Warn("cannot save the list of bans: this ban ends with the next restart", "peer", id, "error", err)
		}
	}
}

// penalize does what follows from a failure. It reports whether that is a new ban.
func (t *Tracker) penalize(id peer.ID, reason Reason, err error) (banned bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	if t.bans[id].Active(now) {
		return false // the ban covers what was under way
	}
	r, p, detail := t.record(id), penalties[reason], detailOf(reason, err)
	if p.pause > 0 {
		t.pause(id, r, reason, detail, now)
	}
	points := p.pointsFor(err)
	if points == 0 || t.excuses(id, reason) {
		return false
	}
	r.points, r.scored = r.pointsAt(now)+points, now
	t.addEvent(r, EventPenalized, reason, detail)
	t.cfg.Logger.Info("peer penalized", "peer", id, "reason", reason, "points", int(r.points), "of", banPoints, "error", err)
	if r.points < banPoints || !t.addBan(Ban{ID: id, Reason: reason, Detail: detail, Since: now}) {
		return false
	}
	r.points = 0 // the ban is for these
	return true
}

// pause stops sync from asking a peer for a while. The time doubles with each failure
// in a row. It is random by half, so that nodes do not come back to a busy peer all at
// once. The caller holds mu.
func (t *Tracker) pause(id peer.ID, r *record, reason Reason, detail string, now time.Time) {
	p := penalties[reason]
	wait := min(p.pause<<min(r.failures, 10), p.longest)
	wait -= rand.N(wait / 2)
	if p.longest > p.pause {
		r.failures++
	}
	r.PausedUntil, r.PauseReason = now.Add(wait), reason
	t.addEvent(r, EventPaused, reason, detail)
	log := t.cfg.Logger.Info
	if reason == ReasonBusy {
		log = t.cfg.Logger.Debug
	}
	log("sync pauses peer", "peer", id, "reason", reason, "for", wait.Round(time.Millisecond), "error", detail)
}

// ResetFailures forgets the failures of a peer that has been useful, unless it is
// paused.
func (t *Tracker) ResetFailures(id peer.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.record(id); !t.cfg.Now().Before(r.PausedUntil) {
		r.failures, r.PausedUntil, r.PauseReason = 0, time.Time{}, ""
	}
}

// Refuse records that the node refused a request of a peer that exceeds its limits. It
// reports whether the peer goes on in spite of hundreds of refusals.
func (t *Tracker) Refuse(id peer.ID, request string) (flooding bool) {
	t.AddEvent(id, EventRefused, ReasonTooMany, request)
	return !t.Limits(id).Refusals.Allow()
}

// PauseDialing records that a peer was refused for a reason that may pass, like another
// genesis: the node does not dial it for ten minutes. It reports whether that is new.
func (t *Tracker) PauseDialing(id peer.ID, reason Reason, detail string) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, now := t.record(id), t.cfg.Now()
	first = !now.Before(r.avoidUntil)
	r.avoidUntil = now.Add(avoidTime)
	t.addEvent(r, EventRefused, reason, detail)
	return first
}

// ResumeDialing ends the pause of PauseDialing. A ban stays.
func (t *Tracker) ResumeDialing(id peer.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r, known := t.records.Peek(id); known {
		r.avoidUntil = time.Time{}
	}
}

// MayDial reports whether the node may dial a peer: it is not banned, and was not found
// on another chain lately (protocol §8).
func (t *Tracker) MayDial(id peer.ID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	r, known := t.records.Peek(id)
	return !t.bans[id].Active(now) && (!known || !now.Before(r.avoidUntil))
}

// Limits returns the limits of a peer's messages and requests.
func (t *Tracker) Limits(id peer.ID) *Limits {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.record(id).limits
}

// Record returns what people may see of a peer's record.
func (t *Tracker) Record(id peer.ID) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	var shown Record
	if r, ok := t.records.Peek(id); ok {
		shown = r.Record
		shown.Events = slices.Clone(r.Events)
	}
	if ban := t.bans[id]; ban.Active(t.cfg.Now()) {
		shown.BannedUntil = ban.Until
	}
	return shown
}

// Event is something that this node did about a peer, or that happened to the
// connection.
type Event string

// The events.
const (
	EventDisconnected Event = "disconnected" // by either side
	EventRefused      Event = "refused"      // the connection or a request
	EventPaused       Event = "paused"       // sync does not ask it for a while
	EventPenalized    Event = "penalized"    // it got points
	EventDropped      Event = "dropped"      // its gossip was not validated; a record has one such event for each reason
	EventBanned       Event = "banned"
	EventUnbanned     Event = "unbanned" // by the operator
)

// PeerEvent is an event in the record of a peer. The same event for the same reason
// several times in a row is one PeerEvent.
type PeerEvent struct {
	Event  Event
	Reason Reason
	Detail string    // for people
	At     time.Time // the last time
	Times  int
}

// EventCount is how often an event happened for a reason, with all peers.
type EventCount struct {
	Event  Event
	Reason Reason
	Count  uint64
}

// EventCounts returns the counts since the start, by event and reason.
func (t *Tracker) EventCounts() []EventCount {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.Collect(maps.Keys(t.counts))
	for i := range list {
		list[i].Count = t.counts[list[i]]
	}
	slices.SortFunc(list, func(a, b EventCount) int {
		return cmp.Or(cmp.Compare(a.Event, b.Event), cmp.Compare(a.Reason, b.Reason))
	})
	return list
}

// AddEvent records something that happened to a peer's connection and has no
// consequences.
func (t *Tracker) AddEvent(id peer.ID, event Event, reason Reason, detail string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addEvent(t.record(id), event, reason, detail)
}

// addEvent counts an event and adds it to a record. The caller holds mu.
func (t *Tracker) addEvent(r *record, event Event, reason Reason, detail string) {
	t.counts[EventCount{Event: event, Reason: reason}]++
	e := PeerEvent{Event: event, Reason: reason, Detail: cleanDetail(detail), At: t.cfg.Now(), Times: 1}
	same := slices.IndexFunc(r.Events, func(old PeerEvent) bool { return old.Event == event && old.Reason == reason })
	if event == EventDropped && same >= 0 { // Drops come in floods, which must not displace the other events.
		e.Times += r.Events[same].Times
		r.Events[same] = e
		return
	}
	if last := len(r.Events) - 1; last >= 0 && r.Events[last].Event == event && r.Events[last].Reason == reason {
		e.Times += r.Events[last].Times
		r.Events = r.Events[:last]
	}
	r.Events = append(r.Events[max(0, len(r.Events)+1-maxEvents):], e)
}

// cleanDetail returns at most MaxDetail bytes of a text, without what a terminal would
// obey or hide.
func cleanDetail(text string) string {
	text = Printable(text)
	if len(text) > MaxDetail {
		text = strings.ToValidUTF8(text[:MaxDetail], "")
	}
	return text
}

// Printable removes from a peer's text what a terminal would obey or hide.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, text)
}

// Limits are the rates of one peer. They outlive its connections, so a peer gains
// nothing by connecting again.
type Limits struct {
	Blocks       *rate.Limiter // new blocks by gossip
	Transactions *rate.Limiter // all transactions by gossip
	Ignored      *rate.Limiter // new ones among them that the pool refused
	Orders       *rate.Limiter // orders to the system account that pass although Ignored is used up
	Votes        *rate.Limiter // new votes of validators by gossip
	Statuses     *rate.Limiter // status exchanges that the peer opens
	Requests     *rate.Limiter // sync requests of the peer
	PoolRequests *rate.Limiter // those for the ids of the pool
	Refusals     *rate.Limiter // refused requests, before the peer counts as flooding
	Asked        *rate.Limiter // sync requests of this node to the peer
}

// newLimits returns the limits of a new peer. Each is several times what an honest peer
// needs: sync asks for up to 128 blocks or 2,000 headers at a time, for the pool every
// few seconds, and waits a second or two after a refusal. Sync and pool requests fetch
// the gossip that is over its limit.
func newLimits(blockInterval time.Duration, pairs bool) *Limits {
	const blocksPerInterval = 20
	blocks := rate.Limit(2)
	if blockInterval > 0 {
		blocks = max(blocks, rate.Every(blockInterval/blocksPerInterval))
	}
	limits := &Limits{
		Blocks:       rate.NewLimiter(blocks, 256),
		Transactions: rate.NewLimiter(10_000, 10_000),
		Ignored:      rate.NewLimiter(300, 3000),
		Orders:       rate.NewLimiter(20, 200),
		Votes:        rate.NewLimiter(2000, 6000), // 100 validators that say three things in 200 ms
		Statuses:     rate.NewLimiter(10, 50),
		Requests:     rate.NewLimiter(400, 800),
		PoolRequests: rate.NewLimiter(1, 10),
		Refusals:     rate.NewLimiter(10, 500),
		// Less than Requests, because the network may deliver requests in a burst.
		Asked: rate.NewLimiter(320, 640),
	}
	if pairs { // On a LAN, a pair and its decision take a few milliseconds.
		limits.Blocks = rate.NewLimiter(1000, 2000)
		limits.Transactions = rate.NewLimiter(50_000, 50_000)
		limits.Votes = rate.NewLimiter(6000, 18_000)
	}
	return limits
}
