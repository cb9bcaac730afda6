package guests

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/protocol"
)

func (s *scene) announce(topic string, ids ...string) {
	s.send(&pb.RPC{Control: &pb.ControlMessage{Ihave: []*pb.ControlIHave{{TopicID: &topic, MessageIDs: ids}}}})
}

func TestNodeThatWasPrunedReturnsToTheMeshOnlyWithASubscription(t *testing.T) {
	for name, row := range map[string]struct {
		protocol       protocol.ID
		steps          string
		grafts, prunes int // of the node, with the two GRAFTs of its first hello
	}{
		"the first subscription":       {pubsub.GossipSubID_v11, "subscribe subscribe wait graft", 3, 0},
		"a new stream":                 {pubsub.GossipSubID_v11, "reopen", 4, 0},
		"a new stream after a PRUNE":   {pubsub.GossipSubID_v11, "prune reopen", 3, 0},
		"a subscription after a PRUNE": {pubsub.GossipSubID_v11, "prune wait subscribe", 2, 0},
		"the GRAFT of a subscription":  {pubsub.GossipSubID_v11, "prune wait subscribe graft wait graft", 2, 0},
		"the GRAFT of a heartbeat":     {pubsub.GossipSubID_v11, "prune subscribe wait subscribe graft wait graft", 2, 2},
		"GossipSub 1.0":                {pubsub.GossipSubID_v10, "prune subscribe wait graft", 3, 0},
		"FloodSub":                     {pubsub.FloodSubID, "subscribe", 0, 0},
	} {
		inScene(t, row.protocol, func(t *testing.T, s *scene) {
			steps := map[string]func(){
				"subscribe": func() { s.subscribe(topicBlocks, true) },
				"wait":      func() { time.Sleep(2 * pruneBackoff) },
				"reopen":    s.reopen,
				"graft": func() {
					s.send(&pb.RPC{Control: &pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: new(topicBlocks)}}}})
				},
				"prune": func() {
					s.send(&pb.RPC{Control: &pb.ControlMessage{Prune: []*pb.ControlPrune{{TopicID: new(topicBlocks)}}}})
				},
			}
			for step := range strings.FieldsSeq(row.steps) {
				steps[step]()
			}
			s.locked(func() {
				if len(s.grafts) != row.grafts || s.prunes != row.prunes {
					t.Errorf("%s: want %d GRAFTs and %d PRUNEs, got %q and %d", name, row.grafts, row.prunes, s.grafts, s.prunes)
				}
			})
		})
	}
}

func TestAnnouncedMessageIsAskedForAndCheckedOnce(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		send := func(seqno, data string) {
			rpc := publishing(topicBlocks, "guest", data)
			rpc.Publish[0].Seqno = []byte(seqno)
			s.send(rpc)
		}
		s.subscribe(topicBlocks, true)
		s.tree.grow("g", "a1")
		s.requireBlocks(t, "a1")
		author, _ := s.service.authorOf(hashOf("a1"))
		send("1", "first")
		send("1", "first")
		for range 3 {
			s.announce(topicBlocks, "guest1", "guest2", string(author)+string(seqnoOf(1)), strings.Repeat("x", maxIDBytes+1))
			s.announce("other", "guest3")
		}
		send("2", "second")
		send("2", "another with the same number")
		s.locked(func() {
			if !slices.Equal(s.wanted, []string{"guest2"}) || len(s.checked) != 3 {
				t.Errorf("want one IWANT and three checks, got %q and %d", s.wanted, len(s.checked))
			}
		})
	})
}

func TestIDsBeyondTheLimitWaitForTheirNextAnnouncement(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		var ids []string
		for i := range 2000 {
			ids = append(ids, fmt.Sprintf("%0*d", maxIDBytes, i))
		}
		s.locked(func() { _ = s.from.Close() }) // The node cannot ask for a second.
		synctest.Wait()
		s.announce(topicTransactions, ids...)
		time.Sleep(2 * reopenPause)
		if s.logged(tooFastReason) != 1 || len(s.wanted) == 0 || len(s.wanted)*maxIDBytes > maxWantedBytes {
			t.Errorf("want a part of the ids and a line in the log, got %d ids and:\n%s", len(s.wanted), &s.log)
		}
		s.wanted = s.wanted[:heededWants*idsPerWant] // The node asks for the others again.
		s.announce(topicTransactions, ids...)
		if !slices.Equal(s.wanted, ids) {
			t.Errorf("want each of %d ids once, got %d", len(ids), len(s.wanted))
		}
	})
}

func TestIDsThatALibraryMayHaveIgnoredAreAskedForAgain(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		ids := series("guest", heededWants+2)
		heartbeat := func() (wanted []string) {
			time.Sleep(time.Second)
			for _, id := range ids { // Each gets an IWANT of its own.
				s.announce(topicTransactions, id)
			}
			s.locked(func() { wanted, s.wanted = s.wanted, nil })
			return wanted
		}
		if wanted := heartbeat(); !slices.Equal(wanted, ids) {
			t.Errorf("want all ids, got %q", wanted)
		}
		last := publishing(topicTransactions, "guest", "the last message")
		last.Publish[0].Seqno = fmt.Append(nil, len(ids))
		s.send(last)
		if wanted := heartbeat(); !slices.Equal(wanted, ids[heededWants:heededWants+1]) {
			t.Errorf("want only the eleventh id again, got %q", wanted)
		}
		if wanted := heartbeat(); len(wanted) > 0 {
			t.Errorf("want no third request, got %q", wanted)
		}
	})
}
