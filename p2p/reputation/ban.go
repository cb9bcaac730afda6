package reputation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// A peer's first ban lasts firstBan. Each ban within banMemory after the end of the
	// one before lasts twice as long, up to longestBan.
	firstBan   = time.Hour
	banMemory  = 24 * time.Hour
	longestBan = 7 * 24 * time.Hour
	// MaxBans is how many peers are banned at a time. Identities cost nothing, so the
	// list is bounded.
	MaxBans = 1024
	// MaxManualBan is the longest manual ban, a hundred years.
	MaxManualBan = 100 * 365 * 24 * time.Hour
)

var (
	// ErrBan is returned for a manual ban that is not possible.
	ErrBan = errors.New("cannot ban")
	// ErrTooManyBans is returned if all MaxBans bans are manual.
	ErrTooManyBans = errors.New("too many bans")
)

// Ban is a time in which this node does not connect to a peer, whatever address the
// peer has. Addresses are never banned, because a whole class may share one.
type Ban struct {
	ID     peer.ID   `json:"id"`
	Reason Reason    `json:"reason"` // ReasonManual, or what the peer did last
	Detail string    `json:"detail"` // for people
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"`
	Times  int       `json:"times"` // automatic bans in a row; 0 if the ban is manual
}

// Active reports whether the ban is in force.
func (b Ban) Active(now time.Time) bool { return now.Before(b.Until) }

// String returns the reason and the detail.
func (b Ban) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s: %s", b.Reason, b.Detail), ": ")
}

// BanManually bans a peer by hand. The ban is in force even if the error says that it could not
// be saved. It returns ErrBan or ErrTooManyBans if there is no ban.
func (t *Tracker) BanManually(id peer.ID, lasts time.Duration, detail string) (Ban, error) {
	if id.Validate() != nil || lasts <= 0 || lasts > MaxManualBan {
		return Ban{}, fmt.Errorf("%w %q for %s: give a peer id and a time of at most %s", ErrBan, id, lasts, MaxManualBan)
	}
	t.mu.Lock()
	now := t.cfg.Now()
	added := t.addBan(Ban{ID: id, Reason: ReasonManual, Detail: detail, Since: now, Until: now.Add(lasts)})
	ban := t.bans[id]
	t.mu.Unlock()
	if !added {
		return Ban{}, fmt.Errorf("%w: %d peers are banned by hand; remove some bans first", ErrTooManyBans, MaxBans)
	}
	defer t.onChange(id)
	if err := t.saveBans(); err != nil {
		return ban, fmt.Errorf("the ban is in force, but ends with the next restart: %w", err)
	}
	return ban, nil
}

// addBan adds a ban. An automatic ban needs no Until: it follows from earlier bans. If
// the list is full, the automatic ban that ends first is dropped; addBan returns false
// if there is none. The caller holds mu.
func (t *Tracker) addBan(ban Ban) bool {
	maps.DeleteFunc(t.bans, func(_ peer.ID, old Ban) bool {
		return !ban.Since.Before(old.Until.Add(banMemory)) || old.Times == 0 && !old.Active(ban.Since)
	})
	old, known := t.bans[ban.ID]
	if !known && len(t.bans) >= MaxBans {
		all := t.sortedBans()
		drop := slices.IndexFunc(all, func(b Ban) bool { return b.Reason != ReasonManual })
		if drop < 0 {
			return false
		}
		delete(t.bans, all[drop].ID)
	}
	ban.Times, ban.Detail = old.Times, cleanDetail(ban.Detail)
	if ban.Reason != ReasonManual {
		ban.Until = ban.Since.Add(min(firstBan<<min(ban.Times, 10), longestBan))
		ban.Times++
	}
	t.bans[ban.ID] = ban
	t.addEvent(t.record(ban.ID), EventBanned, ban.Reason, ban.Detail)
	t.cfg.Logger.Warn("peer banned", "peer", ban.ID, "until", ban.Until.Format(time.RFC3339), "reason", ban.Reason, "detail", ban.Detail)
	return true
}

// Unban ends a ban and forgets the points that led to it. It reports whether there was
// a ban.
func (t *Tracker) Unban(id peer.ID) (bool, error) {
	t.mu.Lock()
	ban, known := t.bans[id]
	delete(t.bans, id)
	active := ban.Active(t.cfg.Now())
	if active {
		r := t.record(id)
		r.points = 0
		t.addEvent(r, EventUnbanned, ReasonManual, "")
		t.cfg.Logger.Info("peer unbanned", "peer", id)
	}
	t.mu.Unlock()
	if !known {
		return false, nil
	}
	defer t.onChange(id)
	if err := t.saveBans(); err != nil {
		return active, fmt.Errorf("the ban has ended, but may return with the next restart: %w", err)
	}
	return active, nil
}

// Bans returns the bans in force. Those that end first come first.
func (t *Tracker) Bans() []Ban {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	return slices.DeleteFunc(t.sortedBans(), func(b Ban) bool { return !b.Active(now) })
}

// FindBan returns the ban in force on a peer.
func (t *Tracker) FindBan(id peer.ID) (Ban, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ban := t.bans[id]
	return ban, ban.Active(t.cfg.Now())
}

// sortedBans returns all bans that are remembered, those that end first before others.
// The caller holds mu.
func (t *Tracker) sortedBans() []Ban {
	all := slices.AppendSeq([]Ban{}, maps.Values(t.bans))
	slices.SortFunc(all, func(x, y Ban) int { return cmp.Or(x.Until.Compare(y.Until), cmp.Compare(x.ID, y.ID)) })
	return all
}

func (t *Tracker) saveBans() error {
	if t.cfg.Save == nil {
		return nil
	}
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	all := t.sortedBans()
	t.mu.Unlock()
	return t.cfg.Save(all)
}

// IsBanned reports whether a ban is in force on a peer.
func (t *Tracker) IsBanned(id peer.ID) bool {
	_, banned := t.FindBan(id)
	return banned
}

// AllowConnection reports whether a peer is not banned. If it is, the refusal is recorded.
func (t *Tracker) AllowConnection(id peer.ID) bool {
	ban, banned := t.FindBan(id)
	if banned {
		t.AddEvent(id, EventRefused, ReasonBanned, ban.String())
		t.onChange(id)
	}
	return !banned
}
