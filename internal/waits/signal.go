// Package waits has the two ways of waiting that many packages need: a sleep that a context can end, and a signal that
// wakes all goroutines that wait for a change. Both block only on channels, so they work in the virtual time of
// testing/synctest.
package waits

import "sync"

// Signal wakes all goroutines that wait for a change. It carries no data, so a goroutine calls Next, then reads the
// state, and waits for the channel only if that state is not the one it needs. In this order it misses no change.
//
// The zero value is ready to use. A Signal is safe for concurrent use, also while the caller holds a lock of its own.
type Signal struct {
	mu   sync.Mutex
	next chan struct{} // guarded by mu; nil if no goroutine waits
}

// Next returns a channel that the next call of Notify closes. Until then, all calls return the same channel.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Notify closes the channel that Next has returned, if there is one. It neither blocks nor allocates.
func (s *Signal) Notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
