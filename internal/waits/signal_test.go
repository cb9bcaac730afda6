package waits

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestNotifyClosesOnlyTheChannelThatWasTakenBeforeIt(t *testing.T) {
	var s Signal
	s.Notify()
	before := s.Next()
	if isClosed(before) || s.Next() != before {
		t.Fatal("want the same open channel until the next call of Notify")
	}
	s.Notify()
	s.Notify()
	if after := s.Next(); !isClosed(before) || isClosed(after) {
		t.Errorf("want only the earlier channel closed, got earlier %t and later %t", isClosed(before), isClosed(after))
	}
}

// synctest fails this test if a goroutine stays blocked.
func TestNoGoroutineMissesTheLastChange(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		const changes = 100
		var s Signal
		var state atomic.Int32
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for changed := s.Next(); state.Load() < changes; changed = s.Next() {
					<-changed
				}
			})
		}
		synctest.Wait()
		for range changes {
			state.Add(1)
			s.Notify()
		}
		all.Wait()
	})
}

func TestNotifyDoesNotAllocate(t *testing.T) {
	var s Signal
	if got := testing.AllocsPerRun(10, s.Notify); got != 0 {
		t.Errorf("got %v allocations", got)
	}
}
