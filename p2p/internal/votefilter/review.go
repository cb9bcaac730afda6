package votefilter

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// The copies that a Filter withholds would have bypassed a slow link, and exposed an author that sends different
// votes to different validators. In their place, a node announces the id of each vote to two random validators
// shortly after it has accepted the vote. One that still lacks the vote fetches it and passes it on to all. If the
// author's own copy does not follow soon, that validator stops listing the author, and gets the copies again.

const (
	// ReviewDelay is the least time between the acceptance of a vote and its review; the most is twice as much.
	// On a healthy network, the author's own copies have arrived everywhere by then.
	ReviewDelay = 200 * time.Millisecond
	// OverduePause is the least time for which an author stays out of the list after an overdue vote.
	OverduePause = 10 * time.Second
	// announceTo is the number of validators that get each id. One of them may be the author.
	announceTo = 2
)

// reviewVotes reviews and announces the accepted votes in batches, until ctx ends.
func (f *Filter) reviewVotes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.accepted:
		}
		votes := f.takeUnreviewed()
		if !waits.Sleep(ctx, ReviewDelay) {
			return
		}
		peers := f.randomValidators()
		f.announce(f.review(votes, peers), peers...)
	}
}

func (f *Filter) takeUnreviewed() []*freshVote {
	f.mu.Lock()
	defer f.mu.Unlock()
	votes := f.unreviewed
	f.unreviewed = nil
	return votes
}

// review notes whose votes are overdue, and returns the ids of all the votes for an announcement to peers. Only a
// vote that has come in time ends an author's pause, so a quiet ledger does not try a slow link for each record.
func (f *Filter) review(votes []*freshVote, peers []peer.ID) (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range votes {
		if !v.fromAuthor {
			f.overdue[v.author] = time.Now()
		} else if time.Since(f.overdue[v.author]) >= OverduePause {
			delete(f.overdue, v.author)
		}
		v.announcedTo = slices.Clone(peers)
		ids = append(ids, v.id)
	}
	return ids
}

// isOverdue reports whether an author has to stay out of the list because of an overdue vote.
func (f *Filter) isOverdue(author chain.Address) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, found := f.overdue[author]
	return found
}

// takeAnnouncement reports whether the id of a vote may pass the filter to a peer. It does so once for each peer
// that review has chosen, so that GossipSub's own announcements are still withheld.
func (f *Filter) takeAnnouncement(id string, to peer.ID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := f.find(id)
	if v == nil || !slices.Contains(v.announcedTo, to) {
		return false
	}
	v.announcedTo = slices.DeleteFunc(v.announcedTo, func(p peer.ID) bool { return p == to })
	return true
}

// randomValidators returns up to announceTo peers. Their lists play no part in the choice, so that no peer can
// steer it.
func (f *Filter) randomValidators() (ids []peer.ID) {
	for id := range f.filteringPeers(f.validators.Load().ids) {
		ids = append(ids, id)
	}
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:min(announceTo, len(ids))]
}

// announce sends an IHAVE to peers, unless it would be empty.
func (f *Filter) announce(ids []string, peers ...peer.ID) {
	if len(ids) == 0 {
		return
	}
	for _, id := range peers {
		f.net.Announce(ids, id)
	}
}
