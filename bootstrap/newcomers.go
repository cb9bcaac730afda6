package bootstrap

import (
	"math/rand/v2"
	"slices"
	"time"
)

// The answers to one query of mDNS reach all nodes in the same order. If each node dialled in that order, a few would
// become hubs with a connection to everybody. So a node collects the newcomers of a round, and chooses its first dials
// among them at random. After that, dialOrder applies again, by which earlier forgeries do not delay a real peer.
const (
	roundLength = 150 * time.Millisecond // in which the answers arrive
	randomFor   = time.Second            // from the beginning of the round

	// A neighbour answers at most once a second, so a node that starts among others hears of a crowd only bit by bit. Until it
	// can have heard all, it dials as if it were in one.
	censusLength = 1500 * time.Millisecond
)

// announcementRound has the times of the announcements.
type announcementRound struct {
	began      time.Time // the latest round
	censusEnds time.Time // zero before the first one
}

func (r *announcementRound) noteAnnouncement(now time.Time) {
	if r.began.IsZero() {
		r.censusEnds = now.Add(censusLength)
	}
	if now.Sub(r.began) >= roundLength {
		r.began = now
	}
}

func (r *announcementRound) hasNewcomer(p *knownPeer) bool {
	isUntried := !p.handshaked && p.began.IsZero()
	return isUntried && !p.required() && !p.announced.Before(r.began)
}

// spread leaves the newcomers out of the due peers until the round has ended, and then shuffles them. It also returns
// when to call it again, or zero.
func (r *announcementRound) spread(due []*knownPeer, now time.Time) (_ []*knownPeer, again time.Time) {
	switch age := now.Sub(r.began); {
	case age < roundLength:
		return slices.DeleteFunc(due, r.hasNewcomer), r.began.Add(roundLength)
	case age < randomFor:
		var at []int
		for i, p := range due {
			if r.hasNewcomer(p) {
				at = append(at, i)
			}
		}
		rand.Shuffle(len(at), func(i, j int) { due[at[i]], due[at[j]] = due[at[j]], due[at[i]] })
	}
	if now.Before(r.censusEnds) {
		return due, r.censusEnds
	}
	return due, time.Time{}
}
