package system_test

import (
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// relay forwards connections to one node's port. The node announces the relay's address, so a
// test can disconnect it from some of the others. Each node dials from the loopback address on
// which it listens.
type relay struct {
	ln     net.Listener
	target string
	// beforeWrite may delay the data of one direction of a connection.
	beforeWrite atomic.Pointer[func(dialler net.IP, toDialler bool)]

	mu    sync.Mutex
	cut   func(from net.IP) bool // nil disconnects nobody; guarded by mu
	conns map[net.Conn]net.IP    // open connections with the address of the dialler; guarded by mu
	wg    sync.WaitGroup
}

func newRelay(t testing.TB, target string) *relay {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{ln: ln, target: target, conns: map[net.Conn]net.IP{}}
	r.wg.Go(r.accept)
	t.Cleanup(func() {
		_ = ln.Close()
		r.set(func(net.IP) bool { return true })
		r.wg.Wait()
	})
	return r
}

// addr is the address that the node behind the relay announces.
func (r *relay) addr() string {
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", r.ln.Addr().(*net.TCPAddr).Port)
}

// set disconnects all nodes for whose address cut returns true.
func (r *relay) set(cut func(net.IP) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut = cut
	for c, from := range r.conns {
		if cut != nil && cut(from) {
			_ = c.Close()
		}
	}
}

func (r *relay) accept() {
	for {
		in, err := r.ln.Accept()
		if err != nil {
			return
		}
		r.wg.Go(func() { r.serve(in) })
	}
}

func (r *relay) serve(in net.Conn) {
	defer in.Close()
	from := in.RemoteAddr().(*net.TCPAddr).IP
	out, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer out.Close()
	r.mu.Lock()
	if r.cut != nil && r.cut(from) {
		r.mu.Unlock()
		return
	}
	r.conns[in] = from
	r.mu.Unlock()
	done := make(chan struct{}, 2)
	pipe := func(to, source net.Conn) {
		_, _ = io.Copy(delayedWriter{to, r, from, to == in}, source)
		done <- struct{}{}
	}
	go pipe(out, in)
	go pipe(in, out)
	<-done
	_, _ = in.Close(), out.Close()
	<-done
	r.mu.Lock()
	delete(r.conns, in)
	r.mu.Unlock()
}

// delayedWriter is one direction of a connection of a relay.
type delayedWriter struct {
	to        io.Writer
	relay     *relay
	dialler   net.IP
	toDialler bool
}

func (w delayedWriter) Write(b []byte) (int, error) {
	if wait := w.relay.beforeWrite.Load(); wait != nil {
		(*wait)(w.dialler, w.toDialler)
	}
	return w.to.Write(b)
}

// slowness describes a slow connection: data arrives after delay, at most rate bytes per
// second in each direction (0 is no limit).
type slowness struct {
	delay   time.Duration
	rate    int
	brought *atomic.Int64 // counts the bytes that reach the dialler, unless nil
}

// slowQueue is the maximum number of chunks in transit, and slowChunk is their size.
const (
	slowQueue = 64
	slowChunk = 16 << 10
)

// relay forwards every connection of ln to target, until ln is closed and all connections have
// ended.
func (s slowness) relay(ln net.Listener, target string) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		in, err := ln.Accept()
		if err != nil {
			return
		}
		wg.Go(func() {
			defer in.Close()
			out, err := net.Dial("tcp", target)
			if err != nil {
				return
			}
			defer out.Close()
			var both sync.WaitGroup
			both.Go(func() { s.carry(out, in, nil) })
			both.Go(func() { s.carry(in, out, s.brought) })
			both.Wait()
		})
	}
}

// carry copies one direction of a connection, counts the bytes, and closes both ends when it
// ends.
func (s slowness) carry(to, from net.Conn, count *atomic.Int64) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	wire := make(chan chunk, slowQueue)
	go func() {
		defer close(wire)
		var free time.Time // when the next chunk can be sent
		for {
			data := make([]byte, slowChunk)
			n, err := from.Read(data)
			if n > 0 {
				if now := time.Now(); free.Before(now) {
					free = now
				}
				if s.rate > 0 {
					free = free.Add(time.Duration(n) * time.Second / time.Duration(s.rate))
				}
				wire <- chunk{data[:n], free.Add(s.delay)}
			}
			if err != nil {
				return
			}
		}
	}()
	var err error
	for c := range wire {
		if err != nil {
			continue // drain: the reader ends soon, its connection is closed
		}
		timer := time.NewTimer(time.Until(c.due))
		<-timer.C // the delay of the connection
		if count != nil {
			count.Add(int64(len(c.data)))
		}
		if _, err = to.Write(c.data); err != nil {
			_, _ = from.Close(), to.Close()
		}
	}
	_, _ = from.Close(), to.Close()
}
