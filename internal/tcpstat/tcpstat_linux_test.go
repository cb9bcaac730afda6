package tcpstat

import (
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKernelTellsWrittenBytesFromConfirmedOnes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	receiver, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Close()
	sender, err := l.Accept() // Go's listeners may use Multipath TCP
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	await := func(conn net.Conn, holds func(Counts) bool) Counts {
		t.Helper()
		for ; ; runtime.Gosched() {
			counts, ok := Of(tls.Client(conn, &tls.Config{}))
			if !ok {
				t.Fatal("the kernel tells nothing")
			}
			if holds(counts) {
				return counts
			}
		}
	}

	const size = 32 << 20 // more than the buffers take
	go func() { _, _ = sender.Write(make([]byte, size)) }()
	blocked := await(sender, func(c Counts) bool { return c.Queued > SmallBytes })
	if _, err := io.CopyN(io.Discard, receiver, size); err != nil {
		t.Fatal(err)
	}
	done := await(sender, func(c Counts) bool { return c.Acknowledged >= size && c.Queued == 0 })
	if !done.HasSentSince(blocked) || done.HasReceivedSince(blocked) {
		t.Errorf("the sender went from %+v to %+v", blocked, done)
	}
	if got := await(receiver, func(Counts) bool { return true }); got.Received != size {
		t.Errorf("the receiver has %+v, want %d bytes", got, size)
	}

	if _, err := sender.Write(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	if taken := await(sender, func(c Counts) bool { return c.Acknowledged > done.Acknowledged }); taken.HasSentSince(done) {
		t.Error("a request that only the kernel has taken counts as an upload that advances")
	}
}

func TestSystemThatLeavesTheCountsEmptyTellsNothing(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if !IsAvailable(conn) {
		t.Error("a connection that has carried nothing yet has no counts")
	}
	tcpInfo = func(int, int, int) (*unix.TCPInfo, error) { return &unix.TCPInfo{State: 1}, nil }
	defer func() { tcpInfo = unix.GetsockoptTCPInfo }()
	if counts, ok := Of(conn); ok || IsAvailable(conn) {
		t.Errorf("%+v pass for counts", counts)
	}
}
