package guests

import (
	"fmt"
	"testing"
	"time"
)

func TestGuestMissesNoBlockOfBurstsThatWaitForRoom(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		s.subscribe(topicBlocks, true)
		s.tree.grow("g", "first")
		s.requireBlocks(t, "first")
		all := []string{"first"}
		for burst := range 4 {
			AwaitRoom(t.Context(), []*Guest{s.Guest}, MaxBurst)
			names := series(fmt.Sprint(burst, "-"), MaxBurst)
			s.tree.grow(all[len(all)-1], names...)
			all = append(all, names...)
		}
		s.requireBlocks(t, all[1:]...)
	})
}

func TestGuestThatMakesNoProgressHoldsUpBlocksOnlyBriefly(t *testing.T) {
	inGossipScene(t, func(t *testing.T, s *scene) {
		stalled := &Guest{service: s.service, visit: s.service.newVisit()}
		waited := func() time.Duration {
			began := time.Now()
			AwaitRoom(t.Context(), []*Guest{stalled}, MaxBurst)
			return time.Since(began)
		}
		s.tree.grow("g", series("a", maxLag)...)
		if got := waited(); got != 0 {
			t.Errorf("want no wait for a guest that reads no blocks, got %s", got)
		}
		stalled.topics[0].subscribed = time.Now()
		if got := waited(); got != roomTimeout {
			t.Errorf("want a wait of %s, got %s", roomTimeout, got)
		}
		s.tree.grow(fmt.Sprint("a", maxLag), "last")
		if got := waited(); got != 0 {
			t.Errorf("want no wait for a guest that goes on at the tip, got %s", got)
		}
	})
}
