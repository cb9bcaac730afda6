package peerlink

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// stream is a stream of yamux whose Write waits for room in the window of its connection.
type stream struct {
	network.MuxedStream
	conn     *conn
	deadline atomic.Pointer[time.Time] // for writing; nil or zero if there is none
	ended    chan struct{}
	ending   sync.Once
	isNew    atomic.Bool // the peer has opened it, and it has had no deadline yet
}

func (c *conn) pace(st network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return &stream{MuxedStream: st, conn: c, ended: make(chan struct{})}, nil
}

func (s *stream) Write(b []byte) (written int, err error) {
	for {
		if err := s.awaitRoom(s.conn.admit(len(b))); err != nil {
			return written, err
		}
		n, err := s.MuxedStream.Write(b[written:min(len(b), written+s.conn.portion())])
		s.conn.queued(n)
		written += n
		if err != nil || written == len(b) {
			return written, err
		}
	}
}

// awaitRoom waits until room is closed, unless that is nil. All streams that have waited then write one portion, so
// they take turns. It also returns nil if the stream has ended, because yamux has the right error for that.
func (s *stream) awaitRoom(room <-chan struct{}) error {
	for room != nil {
		wait := probeInterval
		if deadline := s.deadline.Load(); deadline != nil && !deadline.IsZero() {
			wait = min(wait, time.Until(*deadline))
		}
		if wait <= 0 {
			return os.ErrDeadlineExceeded
		}
		select {
		case <-room:
			return nil
		case <-s.ended:
			return nil
		case <-s.conn.closed:
			return network.ErrReset
		case <-time.After(wait):
			s.conn.Probe() // A peer may drop an answer, and a window that has shrunk may have no ping in it.
		}
	}
	return nil
}

// admit returns nil if a write of this size may begin, or else a channel that is closed when it may.
func (c *conn) admit(bytes int) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.window.admit(bytes) {
		return nil
	}
	if c.room == nil {
		c.room = make(chan struct{})
	}
	return c.room
}

func (c *conn) portion() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.window.portion()
}

func (c *conn) queued(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.window.queued += int64(bytes)
}

// SetDeadline extends the first deadline of a peer's stream, which is the ten seconds in which libp2p wants to agree on
// the protocol. libp2p ignores a write that misses them, so the peer would get an answer without its beginning. Reads get
// more time only on a jammed link, where the peer's own write may have to wait.
func (s *stream) SetDeadline(t time.Time) error {
	read, write := t, t
	if s.isNew.Swap(false) && !t.IsZero() {
		write = t.Add(transfer.Grace)
		if s.conn.IsJammed() {
			read = write
		}
	}
	return errors.Join(s.SetReadDeadline(read), s.SetWriteDeadline(write))
}

func (s *stream) SetWriteDeadline(t time.Time) error {
	s.deadline.Store(&t)
	return s.MuxedStream.SetWriteDeadline(t)
}

func (s *stream) end() { s.ending.Do(func() { close(s.ended) }) }

func (s *stream) Close() error {
	defer s.end()
	return s.MuxedStream.Close()
}

func (s *stream) Reset() error {
	defer s.end()
	return s.MuxedStream.Reset()
}

func (s *stream) ResetWithError(code network.StreamErrorCode) error {
	defer s.end()
	return s.MuxedStream.ResetWithError(code)
}
