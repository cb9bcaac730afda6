package peerlink

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
)

// startYamux runs the real yamux on one end of a pipe, and returns the other end. The pipe has no buffer, so each large
// read returns exactly one write of yamux.
func startYamux(t *testing.T) (network.MuxedConn, net.Conn) {
	t.Helper()
	near, far := net.Pipe()
	session, err := yamux.DefaultTransport.NewConn(near, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(far.Close(), session.Close()) })
	return session, far
}

func nextWrite(t *testing.T, far net.Conn) []byte {
	t.Helper()
	buffer := make([]byte, 1<<20)
	n, err := far.Read(buffer)
	if err != nil {
		t.Fatal(err)
	}
	return buffer[:n]
}

func TestYamuxWritesOneWholeFrameAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		session, far := startYamux(t)
		st, err := session.OpenStream(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		// Nothing is read yet, so the frames wait in yamux, which could join them.
		left := 0
		for _, size := range []int{1, 1, 1000, 200_000, 1} {
			if _, err := st.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			left += size
		}
		for left > 0 {
			written := nextWrite(t, far)
			if len(written) < headerBytes {
				t.Fatalf("yamux has written only %d bytes of a header", len(written))
			}
			want := headerBytes
			if written[1] == typeData {
				want += int(binary.BigEndian.Uint32(written[8:]))
			}
			if len(written) != want {
				t.Fatalf("yamux has written %d bytes for a frame of %d", len(written), want)
			}
			left -= dataBytes(written)
		}
	})
}

func TestYamuxAnswersOurPingsAndIgnoresTheAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		session, far := startYamux(t)
		first := nextWrite(t, far) // yamux measures the round trip at once.
		if !isPing(first) || binary.BigEndian.Uint32(first[8:])&ownPing != 0 {
			t.Fatalf("want a ping with an id below ours, got %x", first)
		}

		const id = ownPing | 7
		if _, err := far.Write(appendPing(nil, id)); err != nil {
			t.Fatal(err)
		}
		answer := nextWrite(t, far)
		var answered []uint32
		new(frameScanner).scan(answer, func(id uint32) { answered = append(answered, id) })
		if !isPing(answer) || !slices.Equal(answered, []uint32{id}) {
			t.Fatalf("want the answer to ping %x, got %x", uint32(id), answer)
		}

		// conn passes such an answer on to its own yamux, which has not sent that ping.
		go func() { _, _ = io.Copy(io.Discard, far) }()
		_, err := far.Write(answer)
		synctest.Wait()
		if err != nil || session.IsClosed() {
			t.Errorf("want yamux to keep the connection, got %v", err)
		}
	})
}
