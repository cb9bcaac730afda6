package p2p

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestPortInUseIsReportedInOneLine(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	addr := ma.StringCast(fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port))
	for _, named := range []bool{true, false} {
		err := Listen(newTestHost(t), []Address{{addr, named}}, slog.New(slog.DiscardHandler))
		if err == nil {
			t.Fatalf("named %t: want an error for a port in use, got none", named)
		}
		text := err.Error()
		if !strings.Contains(text, addr.String()) || !strings.Contains(text, "choose another port") || strings.Contains(text, "\n") {
			t.Errorf("want one line with the address and a fix, got %s", text)
		}
	}
}

func TestPortOfAnotherNodeIsNotShared(t *testing.T) {
	t.Parallel()
	a, b := newTestHost(t), newTestHost(t)
	log := slog.New(slog.DiscardHandler)
	if err := Listen(a, []Address{{ma.StringCast("/ip4/127.0.0.1/tcp/0"), true}}, log); err != nil {
		t.Fatal(err)
	}
	if err := Listen(b, []Address{{a.Addrs()[0], true}}, log); err == nil {
		t.Error("want an error for a port of another node, got none")
	}
}

func TestUnavailableDefaultAddressIsOnlyAWarning(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	absent := ma.StringCast("/ip6/2001:db8::1/tcp/0") // documentation range: no machine has it
	good := ma.StringCast("/ip4/127.0.0.1/tcp/0")
	h := newTestHost(t)
	if err := Listen(h, []Address{{good, false}, {good, false}, {absent, false}}, log); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "level=WARN") {
		t.Error("want a warning about the unavailable address, got none")
	}
	if got := len(h.Network().ListenAddresses()); got != 1 {
		t.Errorf("got %d listen addresses, want 1", got)
	}
	if err := Listen(newTestHost(t), []Address{{good, false}, {absent, true}}, log); err == nil {
		t.Error("want an error for an unavailable address that the user gave, got none")
	}
}

// TestRelayedConnectionsAreNotCountedForTheRelay opens connections from one public address. Nodes
// that meet over a single relay need more than an address may have.
func TestRelayedConnectionsAreNotCountedForTheRelay(t *testing.T) {
	t.Parallel()
	h := newTestHost(t)
	direct := ma.StringCast("/ip4/203.0.113.5/tcp/9470")
	for _, row := range []struct {
		from ma.Multiaddr
		want int
	}{
		{direct, 8 + 64}, // enough for thirty nodes behind one router, with two connections each
		{ma.StringCast("/ip4/203.0.113.6/tcp/9470"), 8}, // the shared ones are in use
		{direct.Encapsulate(ma.StringCast("/p2p/" + h.ID().String() + "/p2p-circuit")), 80},
	} {
		opened := 0
		for range 80 {
			if scope, err := h.Network().ResourceManager().OpenConnection(network.DirInbound, false, row.from); err == nil {
				defer scope.Done()
				opened++
			}
		}
		if opened != row.want {
			t.Errorf("%s: want %d of 80 connections, got %d", row.from, row.want, opened)
		}
	}
}

// TestHostsWithDifferentClocksConnect uses a synctest bubble for one host, where the clock
// starts in the year 2000.
func TestHostsWithDifferentClocksConnect(t *testing.T) {
	t.Parallel()
	today := newTestHost(t)
	if err := Listen(today, []Address{{ma.StringCast("/ip4/127.0.0.1/tcp/0"), true}}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	to := peer.AddrInfo{ID: today.ID(), Addrs: today.Addrs()}
	synctest.Test(t, func(t *testing.T) {
		if err := newTestHost(t).Connect(t.Context(), to); err != nil {
			t.Error(err)
		}
	})
}

func TestAnnouncedAddressesReplaceTheOthers(t *testing.T) {
	t.Parallel()
	key := newKey()
	public := ma.StringCast("/dns4/node.example/tcp/9470")
	h, err := NewHost(HostConfig{Key: key, Announce: []ma.Multiaddr{public}})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	if err := Listen(h, []Address{{ma.StringCast("/ip4/127.0.0.1/tcp/0"), true}}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if got := h.Addrs(); len(got) != 1 || !got[0].Equal(public) {
		t.Errorf("got announced addresses %s, want %s", got, public)
	}
}

func TestEveryHostDialsEachTransport(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"/ip4/127.0.0.1/tcp/0/ws", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		addr := ma.StringCast(text)
		var hosts []host.Host
		for _, listen := range [][]ma.Multiaddr{{addr}, nil} {
			h, err := NewHost(HostConfig{Key: newKey(), Listen: listen})
			if err != nil {
				t.Fatal(err)
			}
			defer h.Close()
			hosts = append(hosts, h)
		}
		if err := Listen(hosts[0], []Address{{addr, true}}, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		if err := hosts[1].Connect(t.Context(), peer.AddrInfo{ID: hosts[0].ID(), Addrs: hosts[0].Addrs()}); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if got, want := transportOf(hosts[1].Network().Conns()[0].RemoteMultiaddr()), text[strings.LastIndex(text, "/")+1:]; got != want {
			t.Errorf("got transport %q, want %q", got, want)
		}
	}
}

func TestFiftyConnectionsFromOnePrivateAddressAreAllowed(t *testing.T) {
	t.Parallel()
	m, err := newResourceManager(defaultPeers, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for _, where := range []string{"/ip4/192.168.1.7", "/ip4/172.17.0.1", "/ip6/fd00::7", "/ip4/127.0.0.1"} {
		for i := range 50 {
			scope, err := m.OpenConnection(network.DirInbound, true, ma.StringCast(fmt.Sprintf("%s/tcp/%d", where, 1000+i)))
			if err != nil {
				t.Fatalf("connection %d from %s: %v", i, where, err)
			}
			defer scope.Done()
		}
	}
	refused := 0
	for i := range 50 {
		scope, err := m.OpenConnection(network.DirInbound, true, ma.StringCast(fmt.Sprintf("/ip4/203.0.113.7/tcp/%d", 1000+i)))
		if err != nil {
			refused++
			continue
		}
		defer scope.Done()
	}
	if refused != 42 {
		t.Errorf("got %d of 50 connections from one public address refused, want 42", refused)
	}
}

func TestFiftyNodesBehindOneAddressConnect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		lan, _ := networks.Load(t)
		shared := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9}))
		var dials errgroup.Group
		for range 50 {
			h := must(NewHost(HostConfig{Key: newKey(), Options: onMachine(shared)}))
			defer h.Close()
			AnswerStatus(h, rules.Genesis().Hash, "test")
			dials.Go(func() error { return h.Connect(t.Context(), a.info()) })
		}
		if err := dials.Wait(); err != nil {
			t.Fatal(err)
		}
		await(t, "50 handshakes", func() bool { return len(a.NodesAndReaders()) == 50 })
	})
}

func TestStreamsPerPeerAreBounded(t *testing.T) {
	t.Parallel()
	m, err := newResourceManager(defaultPeers, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for proto, want := range map[protocol.ID]int{statusProtocol: 8, pulseProtocol: 4, syncProtocol: 4 * slotsPerPeer} {
		for _, who := range []peer.ID{"one" + peer.ID(proto), "another" + peer.ID(proto)} {
			taken := 0
			for range 2 * want {
				st, err := m.OpenStream(who, network.DirInbound)
				if err != nil {
					t.Fatal(err)
				}
				defer st.Done()
				if st.SetProtocol(proto) == nil {
					taken++
				}
			}
			if taken != want {
				t.Errorf("%s: peer %q got %d streams at once, want %d", proto, who, taken, want)
			}
		}
	}
	// Peers that open too many streams leave streams for others.
	open := func(id peer.ID, proto protocol.ID) error {
		var span network.ResourceScopeSpan
		err := m.ViewPeer(id, func(s network.PeerScope) (err error) { // as yamux does
			span, err = s.BeginSpan()
			if err == nil {
				t.Cleanup(span.Done)
				err = span.ReserveMemory(256<<10, network.ReservationPriorityAlways)
			}
			return err
		})
		if err != nil {
			return err
		}
		st, err := m.OpenStream(id, network.DirInbound)
		if err != nil {
			span.Done() // The host resets a refused stream, and yamux then frees its window.
			return err
		}
		t.Cleanup(st.Done)
		if proto == "" {
			return nil // the stream never names its protocol
		}
		return st.SetProtocol(proto)
	}
	for i := range 2*defaultPeers - 3 {
		for j := range 2 * streamsPerPeer {
			_ = open(peer.ID(fmt.Sprint("flooder", i)), []protocol.ID{"", statusProtocol, syncProtocol}[j%3])
		}
	}
	for _, proto := range []protocol.ID{statusProtocol, syncProtocol} {
		if err := open("new peer", proto); err != nil {
			t.Errorf("want a stream for a new peer, got %v", err)
		}
	}
}

// TestPrunedPeersAreReported also checks that a protected peer is never pruned.
func TestPrunedPeersAreReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		manager, err := connmgr.NewConnManager(1, 2, connmgr.WithGracePeriod(0))
		if err != nil {
			t.Fatal(err)
		}
		defer manager.Close()
		wrapped := newPruner(manager)
		wrapped.onPrune.Store(a.host.ConnManager().(*pruner).onPrune.Load())
		a.host.Network().Notify(wrapped.Notifee())
		kept := start(t, newMemory(rules), nil)
		wrapped.Protect(kept.host.ID(), "test")
		kept.dial(t, a)
		var others []*testNode
		for range 3 {
			b := start(t, newMemory(rules), nil)
			b.dial(t, a)
			others = append(others, b)
		}
		await(t, "the manager to know all four peers", func() bool { return len(a.NodesAndReaders()) == 4 && manager.GetInfo().ConnCount == 4 })
		time.Sleep(time.Second) // GossipSub dials again while it opens its streams
		wrapped.TrimOpenConns(context.Background())
		await(t, "two peers to be pruned", func() bool {
			pruned := 0
			for _, b := range others {
				if p := a.peer(b); p.Reason == reputation.ReasonPruned && !p.DisconnectedAt.IsZero() {
					pruned++
				}
			}
			return pruned == 2
		})
		if p := a.peer(kept); !p.DisconnectedAt.IsZero() {
			t.Errorf("want the protected peer connected, got %+v", p)
		}
	})
}
