package bootstrap

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func probeHost() (host.Host, error) {
	return libp2p.New(libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.NoListenAddrs)
}

// onePeerNetwork is a Network on which only one peer completes the handshake. A probe never does, so a node that stays out of
// the network leaves the probe's connection open.
type onePeerNetwork struct {
	testNetwork
	peer peer.ID
}

func (n onePeerNetwork) NodesAndReaders() []peer.ID {
	return slices.DeleteFunc(n.testNetwork.NodesAndReaders(), func(id peer.ID) bool { return id != n.peer })
}

func TestYoungerNodeWithSameKeyStaysDisconnected(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	a, copied, third := newHost(t, key, "0"), newHost(t, key, "0"), newHost(t, newKey(t), "0")
	original := start(t, a, Config{ProbeHost: probeHost})
	testenv.Await(t, "the original to join the network", func() bool { return original.duplicates.uptime() > 0 })
	original.duplicates.since.Store(new(time.Now().Add(-time.Hour)))
	for _, entry := range []string{entryWithoutID(t, a), entryWithID(t, a)} {
		network := onePeerNetwork{testNetwork{host: copied}, third.ID()}
		f := start(t, copied, Config{Entries: entries(t, entry, entryWithID(t, third)), ProbeHost: probeHost, Network: network})
		testenv.Await(t, "the copy to disconnect", func() bool { return f.duplicates.yields() && !connected(copied, third)() })
		testenv.Await(t, "an error in the copy's log", func() bool {
			return f.log.has("ERROR", "runs with this node's key", entryWithoutID(t, a), a.ID().String())
		})
		if f.duplicates.uptime() != 0 {
			t.Errorf("want no uptime, got %s", f.duplicates.uptime())
		}
		original.SetEntries(entries(t, entryWithoutID(t, copied)))
		testenv.Await(t, "a warning of the original", func() bool {
			original.duplicates.suspect(addrs(entryWithoutID(t, copied))) // On a busy machine, a probe may time out.
			return original.log.has("WARN", "a copy of this node's key", entryWithoutID(t, copied))
		})
		f.stop()
	}
	if original.duplicates.yields() {
		t.Error("want the original to stay connected")
	}
}

// TestDuplicateMustHaveTheKey matters because anybody can announce any peer id, or name it in
// a failed handshake.
func TestDuplicateMustHaveTheKey(t *testing.T) {
	t.Parallel()
	a, other := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	f := start(t, a, Config{ProbeHost: probeHost})
	testenv.Await(t, "the node to join the network", func() bool { return f.duplicates.uptime() > 0 })
	for name, addr := range map[string]string{
		"a node with another key":             entryWithoutID(t, other),
		"a port that leads back to this node": "/ip4/127.0.0.1/tcp/" + forward(t, portOf(t, a), io.Copy),
	} {
		if d := f.duplicates.find(t.Context(), addrs(addr)); d != nil {
			t.Errorf("%s: want no duplicate, got %+v", name, d)
		}
	}
}

// TestDelayedAnswerOfThisNodeIsNoDuplicate covers an attacker that forwards a port to this
// node, delays its answer, closes the connection to it, and only then delivers the answer.
func TestDelayedAnswerOfThisNodeIsNoDuplicate(t *testing.T) {
	t.Parallel()
	a := newHost(t, newKey(t), "0")
	f, err := New(a, Config{ProbeHost: probeHost, Network: testNetwork{host: a}})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	f.duplicates.since.Store(&now)
	asked, closed := make(chan struct{}), make(chan struct{})
	a.SetStreamHandler(uptimeProtocol, func(st network.Stream) {
		close(asked)
		f.duplicates.serveUptime(st)
	})
	a.Network().Notify(&network.NotifyBundle{DisconnectedF: func(network.Network, network.Conn) { close(closed) }})
	port := forward(t, portOf(t, a), func(to io.Writer, from io.Reader) (int64, error) {
		node := from.(net.Conn)
		var held []byte
		for buf := make([]byte, 64<<10); ; {
			n, err := node.Read(buf)
			select {
			case <-asked:
				held = append(held, buf[:n]...)
				if err == nil {
					err = node.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
				}
			default:
				if err == nil {
					_, err = to.Write(buf[:n])
				}
			}
			if err != nil {
				break
			}
		}
		_ = node.Close()
		<-closed
		n, err := to.Write(held)
		return int64(n), err
	})
	if d := f.duplicates.find(t.Context(), addrs("/ip4/127.0.0.1/tcp/"+port)); d != nil {
		t.Errorf("want no duplicate, got %+v", d)
	}
	select {
	case <-asked:
	default:
		t.Error("want the node asked for its uptime")
	}
}

// TestNodeReconnectsWhenDuplicateIsGone checks that the node stays disconnected while the
// duplicate answers, and for a minute after its last answer.
func TestNodeReconnectsWhenDuplicateIsGone(t *testing.T) {
	h, now, changes := newHost(t, newKey(t), "0"), time.Unix(1_793_491_200, 0), 0
	w := newDuplicateWatch(h, probeHost, (&logBuffer{}).logger(), func() { changes++ })
	w.since.Store(&now)
	at := addrs("/ip4/10.9.9.9/tcp/9470")[0]
	w.update(&uptimeAnswer{at, 100 * 365 * 24 * time.Hour}, now)
	if !w.yields() || w.uptime() != 0 || changes != 1 {
		t.Fatalf("want the younger node to disconnect, got %+v, %d changes", w.current.Load(), changes)
	}
	w.update(nil, now.Add(duplicateTimeout-time.Second))
	if !w.yields() {
		t.Error("want the node disconnected for a minute")
	}
	w.update(nil, now.Add(duplicateTimeout))
	if w.current.Load() != nil || w.uptime() == 0 || changes != 2 {
		t.Error("want the node to reconnect without an answer of the duplicate")
	}
}

// TestOlderNodeDisconnectsIfDuplicateStays covers a duplicate that does not know of this node.
func TestOlderNodeDisconnectsIfDuplicateStays(t *testing.T) {
	h, now := newHost(t, newKey(t), "0"), time.Now()
	w := newDuplicateWatch(h, probeHost, (&logBuffer{}).logger(), func() {})
	started := now.Add(-time.Hour)
	w.since.Store(&started)
	other := &uptimeAnswer{addrs("/ip4/10.9.9.9/tcp/9470")[0], time.Minute}
	w.update(other, now)
	w.update(other, now.Add(yieldAfter))
	if w.yields() {
		t.Error("want the older node to stay connected at first")
	}
	w.update(other, now.Add(yieldAfter+time.Second))
	if !w.yields() {
		t.Error("want the older node to disconnect in the end")
	}
}

func TestUptimeIsParsedStrictly(t *testing.T) {
	for line, want := range map[string]time.Duration{"0\n": 0, "1500\n": 1500 * time.Millisecond, "8796093022207\n": 8796093022207 * time.Millisecond} {
		if got, err := parseUptime(line); err != nil || got != want {
			t.Errorf("%q: want %s, got %s, %v", line, want, got, err)
		}
	}
	for _, line := range []string{"", "\n", "1", "-1\n", "1.5\n", "8796093022208\n", "99999999999999999", "1\n2\n"} {
		if got, err := parseUptime(line); err == nil {
			t.Errorf("%q: want an error, got %s", line, got)
		}
	}
}

// forward listens on a new port and returns it. It forwards connections to port, and uses back
// to copy the answers.
func forward(t *testing.T, port string, back func(io.Writer, io.Reader) (int64, error)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", "127.0.0.1:"+port)
			if err != nil {
				_ = in.Close()
				continue
			}
			go func() {
				_, _ = io.Copy(out, in)
				_ = out.Close()
			}()
			go func() {
				_, _ = back(in, out)
				_ = in.Close()
			}()
		}
	}()
	_, at, err := net.SplitHostPort(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return at
}
