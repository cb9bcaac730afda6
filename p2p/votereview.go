package p2p

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The copies that a voteFilter withholds would have bypassed a slow link, and exposed an author that sends different
// votes to different validators. In their place, a node announces the id of each vote to two random validators
// shortly after it has accepted the vote. One that still lacks the vote fetches it and passes it on to all. If the
// author's own copy does not follow soon, that validator stops listing the author, and gets the copies again.

const (
	// reviewDelay is the least time between the acceptance of a vote and its review; the most is twice as much.
	// On a healthy network, the author's own copies have arrived everywhere by then.
	reviewDelay = 200 * time.Millisecond
	// overduePause is the least time for which an author stays out of the list after an overdue vote.
	overduePause = 10 * time.Second
	// announceTo is the number of validators that get each id. One of them may be the author.
	announceTo = 2
)

// reviewVotes reviews and announces the accepted votes in batches, until ctx ends.
func (f *voteFilter) reviewVotes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.accepted:
		}
		votes := f.takeUnreviewed()
		select {
		case <-ctx.Done():
			return
		case <-time.After(reviewDelay):
		}
		peers := f.randomValidators()
		f.announce(f.review(votes, peers), peers...)
	}
}

func (f *voteFilter) takeUnreviewed() []*freshVote {
	f.mu.Lock()
	defer f.mu.Unlock()
	votes := f.unreviewed
	f.unreviewed = nil
	return votes
}

// review notes whose votes are overdue, and returns the ids of all the votes for an announcement to peers. Only a
// vote that has come in time ends an author's pause, so a quiet ledger does not try a slow link for each record.
func (f *voteFilter) review(votes []*freshVote, peers []peer.ID) (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range votes {
		if !v.fromAuthor {
			f.overdue[v.author] = time.Now()
		} else if time.Since(f.overdue[v.author]) >= overduePause {
			delete(f.overdue, v.author)
		}
		v.announcedTo = slices.Clone(peers)
		ids = append(ids, v.id)
	}
	return ids
}

// isOverdue reports whether an author has to stay out of the list because of an overdue vote.
func (f *voteFilter) isOverdue(author chain.Address) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, found := f.overdue[author]
	return found
}

// takeAnnouncement reports whether the id of a vote may pass the filter to a peer. It does so once for each peer
// that review has chosen, so that GossipSub's own announcements are still withheld.
func (f *voteFilter) takeAnnouncement(id string, to peer.ID) bool {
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
func (f *voteFilter) randomValidators() (ids []peer.ID) {
	peers := f.filteringPeers(f.validators.Load().ids)
	for _, i := range rand.Perm(len(peers))[:min(announceTo, len(peers))] {
		ids = append(ids, peers[i].ID)
	}
	return ids
}

// announce sends an IHAVE to peers, unless it would be empty. Each peer gets its own RPC, because GossipSub
// changes one that it drops.
func (f *voteFilter) announce(ids []string, peers ...peer.ID) {
	if len(ids) == 0 {
		return
	}
	for _, id := range peers {
		to := &recipients{peers: []peer.ID{id}}
		to.rpc.Control = &pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: new(topicFinality), MessageIDs: ids}}}
		if err := f.n.gossip.sendTo(to, &pubsub.MessageBatch{}); err != nil {
			f.n.log.Debug("cannot announce votes", "peer", id, "error", err)
		}
	}
}
