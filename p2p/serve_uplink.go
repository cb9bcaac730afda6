package p2p

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// If many peers fetch from a slow uplink at once, each answer can fall below the floor, and none of them would ever end.
// So when the answer that has come furthest gets less than half of the slowest link,
// the others have to wait. Their peers mostly get the data
// from the peer that was served first.
const (
	minUplinkRate = transfer.LinkFloor / 2
	// uplinkCheck is how often that is checked, and how long an answer runs before it counts.
	uplinkCheck = 5 * time.Second
	// maxUplinkPause is how long an answer may stand still before its reader is taken to have stopped.
	maxUplinkPause = time.Minute
)

// mayBeLarge reports whether a request asks for blocks or transactions.
func mayBeLarge(request any) bool {
	switch request.(type) {
	case blocksRequest, blockTxsRequest, transactionsRequest, wholePoolRequest:
		return true
	}
	return false
}

// isUplinkTaken reports whether a stream has to leave the node's uplink to another one. A peer with a quick round trip
// never has to, so slow readers cannot keep it out. A peer that had to wait does so until the other stream ends,
// because its own request would fill the link again.
func (s *server) isUplinkTaken(st *syncStream) bool {
	first, rate := s.slots.furthest()
	if first == nil || first == st {
		return false
	}
	if rate < minUplinkRate && s.n.client.IsSlow(st.peer) && s.n.client.slowMajority() != nil {
		first.followers.Store(st.peer, nil)
	}
	_, mustWait := first.followers.Load(st.peer)
	return mustWait
}

// awaitUplink reports whether the uplink is free for a stream, now or after a wait. Refusing at once would fill the link
// with repeated requests, and after a longer wait the peer would take the answer for withheld.
func (s *server) awaitUplink(ctx context.Context, st *syncStream) bool {
	if !s.isUplinkTaken(st) {
		return true
	}
	waits.Sleep(ctx, transfer.Silence*4/5)
	return !s.isUplinkTaken(st)
}

// shareUplink resets a stream as soon as it has to leave the uplink to another one. The result ends that watch.
func (s *server) shareUplink(st *syncStream) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	first := time.AfterFunc(uplinkCheck, func() {
		for ctx.Err() == nil {
			if s.isUplinkTaken(st) {
				_ = st.Reset()
				return
			}
			waits.Sleep(ctx, uplinkCheck)
		}
	})
	return func() {
		first.Stop()
		cancel()
	}
}

// furthest returns the stream that has sent most, and its bytes a second. It returns nil if that stream is new.
func (s *slots) furthest() (first *syncStream, rate float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, st := range s.served {
		if moved := st.Moved(); moved != st.moved || st.movedAt.IsZero() {
			st.moved = moved
			st.movedAt = time.Now()
		}
		hasStopped := time.Since(st.movedAt) > maxUplinkPause
		if !hasStopped && (first == nil || st.moved > first.moved) {
			first = st
		}
	}
	if first == nil || time.Since(first.since) < uplinkCheck {
		return nil, 0
	}
	return first, float64(first.Moved()) / time.Since(first.since).Seconds()
}
