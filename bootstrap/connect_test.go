package bootstrap

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// startDialler starts a Connector with a peer book, whose handshakes all end with the same result.
func startDialler(t *testing.T, h host.Host, cfg Config, handshake error) *running {
	cfg.FS, cfg.Path = vfs.NewMem(), BookName
	network, _ := cfg.Network.(testNetwork)
	network.host = h
	network.handshake = handshake
	cfg.Network = network
	return start(t, h, cfg)
}

// savedPeers stops a Connector, and returns what its peer book has on disk.
func savedPeers(t *testing.T, r *running) []peer.AddrInfo {
	t.Helper()
	r.stop()
	saved, err := Remembered(r.cfg.FS, r.cfg.Path)
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

func TestConnectTakesEachFormAndRemembersIt(t *testing.T) {
	t.Parallel()
	for _, form := range []string{
		"127.0.0.1:PORT", "node.test:PORT", "/ip4/127.0.0.1/tcp/PORT", "/ip4/127.0.0.1/tcp/PORT/p2p/PEER",
		"/dns4/node.test/tcp/PORT/p2p/PEER", "/dnsaddr/lab.test",
	} {
		a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
		z := &testDNS{
			ips: map[string][]string{"node.test": {"127.0.0.1"}},
			txt: map[string][]string{"_dnsaddr.lab.test": {"dnsaddr=" + entryWithID(t, b)}},
		}
		r := startDialler(t, a, Config{Resolver: z.resolver(t)}, nil)
		e := entries(t, strings.NewReplacer("PORT", portOf(t, b), "PEER", b.ID().String()).Replace(form))[0]
		if got, err := r.Connector.Connect(t.Context(), e); err != nil || !slices.Equal(got, []peer.ID{b.ID()}) || !connected(a, b)() {
			t.Fatalf("%s: want a connection, got %v, %v", form, got, err)
		}
		if r.HasEntries() || r.Configured(b.ID()) || !r.HasPeers() {
			t.Errorf("%s: want an ordinary remembered peer", form)
		}
		isGiven := func(a ma.Multiaddr) bool { return strings.HasPrefix(a.String(), e.Addr.String()) }
		if saved := savedPeers(t, r); len(saved) != 1 || !slices.ContainsFunc(saved[0].Addrs, isGiven) {
			t.Errorf("%s: want the address in the peer book, got %v", form, saved)
		}
	}
}

func TestConnectReachesEachPeerOfANameThatAnswers(t *testing.T) {
	t.Parallel()
	a, b, c := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	z := &testDNS{txt: map[string][]string{"_dnsaddr.lab.test": {
		"dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/" + randomPeerID().String(), "dnsaddr=" + entryWithID(t, a),
		"dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/" + b.ID().String(), "dnsaddr=" + entryWithID(t, b), "dnsaddr=" + entryWithoutID(t, c),
	}}}
	r := startDialler(t, a, Config{Resolver: z.resolver(t)}, nil)
	if got, err := r.Connector.Connect(t.Context(), entries(t, "/dnsaddr/lab.test")[0]); err != nil || !slices.Equal(got, []peer.ID{b.ID(), c.ID()}) {
		t.Errorf("want two peers, got %v, %v", got, err)
	}
}

func TestConnectAcceptsAnAddressOfAConnectedPeerOnlyIfItAnswers(t *testing.T) {
	t.Parallel()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	z := &testDNS{ips: map[string][]string{"node.test": {"127.0.0.1"}}}
	other, id := newHost(t, newKey(t), "0"), "/p2p/"+b.ID().String()
	z.txt = map[string][]string{
		"_dnsaddr.closed.test": {"dnsaddr=/ip4/127.0.0.1/tcp/1" + id},
		"_dnsaddr.both.test":   {"dnsaddr=/ip4/127.0.0.1/tcp/1" + id, "dnsaddr=" + entryWithID(t, b)},
	}
	r := startDialler(t, a, Config{Resolver: z.resolver(t)}, nil)
	rows := []struct {
		address, problem string
		isRemembered     bool
	}{
		{entryWithID(t, b), "", true},
		{"node.test:" + portOf(t, b), "", true},
		{"/dns4/node.test/tcp/" + portOf(t, b) + id, "", true},
		{"/dnsaddr/both.test", "", true},
		{entryWithID(t, other) + "/p2p-circuit" + id, "", false},
		{"/ip4/127.0.0.1/tcp/1" + id, "already connected, but not reachable at this address", false},
		{"/dnsaddr/closed.test", "refused", false},
		{entryWithoutID(t, other) + id, "another peer answers", false},
	}
	for _, row := range rows {
		_, err := r.Connector.Connect(t.Context(), entries(t, row.address)[0])
		if (err == nil) != (row.problem == "") || err != nil && !strings.Contains(err.Error(), row.problem) {
			t.Errorf("%s: want the problem %q, got %v", row.address, row.problem, err)
		}
	}
	addrs := savedPeers(t, r)[0].Addrs
	for _, row := range rows {
		isGiven := func(a ma.Multiaddr) bool {
			return strings.HasPrefix(a.String()+"/", entries(t, row.address)[0].Addr.String()+"/")
		}
		if slices.ContainsFunc(addrs, isGiven) != row.isRemembered {
			t.Errorf("%s: want remembered %t, got %v", row.address, row.isRemembered, addrs)
		}
	}
}

// pausingNetwork has found every peer on another chain, until it is told to forget that.
type pausingNetwork struct {
	testNetwork
	isResumed *atomic.Bool
}

func (n pausingNetwork) Banned(peer.ID) bool   { return !n.isResumed.Load() }
func (n pausingNetwork) ResumeDialing(peer.ID) { n.isResumed.Store(true) }

func TestConnectGivesAPeerOfAnotherChainASecondChanceOnceItHasLeft(t *testing.T) {
	t.Parallel()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	network := pausingNetwork{testNetwork{host: a}, new(atomic.Bool)}
	r := start(t, a, Config{Network: network})
	e := entries(t, entryWithID(t, b))[0]
	if _, err := r.Connector.Connect(t.Context(), e); err != nil {
		t.Fatalf("want a connection in spite of the pause, got %v", err)
	}
	network.isResumed.Store(false)
	if _, err := r.Connector.Connect(t.Context(), e); err == nil || !strings.Contains(err.Error(), "another chain") {
		t.Errorf("want the finding about the present connection, got %v", err)
	}
	closed := entries(t, "/ip4/127.0.0.1/tcp/1/p2p/"+b.ID().String())[0]
	if _, err := r.Connector.Connect(t.Context(), closed); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("want the finding about the closed port, got %v", err)
	}
}

func TestDeadEntryOfANodeWithPeersNeedsNoOtherAddress(t *testing.T) {
	t.Parallel()
	a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	r := startDialler(t, a, Config{Entries: entries(t, "127.0.0.1:1", "/ip4/127.0.0.1/tcp/2/p2p/"+randomPeerID().String())}, nil)
	advises := func(fix string) func() bool {
		return func() bool {
			missing := r.Missing()
			return len(missing) == 2 && missing[0].Fix == fix && missing[1].Fix == fix
		}
	}
	testenv.Await(t, "the advice to connect a peer", advises(unreachableFix))
	if _, err := r.Connector.Connect(t.Context(), entries(t, entryWithID(t, b))[0]); err != nil {
		t.Fatal(err)
	}
	testenv.Await(t, "the advice to correct the entries", advises(staleEntryFix))
}

func TestFailedConnectSaysWhyAndLeavesNothingToDial(t *testing.T) {
	t.Parallel()
	a, b, banned := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	absent := randomPeerID()
	r := startDialler(t, a, Config{Network: testNetwork{host: a, banned: banned.ID()}, Resolver: new(testDNS).resolver(t)}, nil)
	for address, want := range map[string]string{
		"127.0.0.1:1": "refused",
		"/ip4/127.0.0.1/tcp/1/p2p/" + absent.String(): "refused",
		"unknown.test":            "no such host",
		entryWithoutID(t, a):      "this node itself",
		entryWithID(t, a):         "this node itself",
		entryWithoutID(t, banned): "banned",
		entryWithoutID(t, b) + "/p2p/" + absent.String(): "another peer answers",
	} {
		_, err := r.Connector.Connect(t.Context(), entries(t, address)[0])
		if failure, ok := errors.AsType[*ConnectError](err); !ok || !strings.Contains(failure.Problem, want) || failure.Fix == "" {
			t.Errorf("%s: want %q with advice, got %v", address, want, err)
		}
	}
	r.stop()
	if len(r.book.peers)+len(a.Peerstore().Addrs(absent))+len(a.Network().Peers()) > 0 {
		t.Errorf("got the book %v, the addresses %v and the peers %v", r.book.peers, a.Peerstore().Addrs(absent), a.Network().Peers())
	}
}

func TestConnectToAnHTTPServerAdvisesThePortForPeers(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	r := startDialler(t, newHost(t, newKey(t), "0"), Config{}, nil)
	withoutID := entries(t, server.Listener.Addr().String())[0]
	withID := entries(t, withoutID.Addr.String()+"/p2p/"+randomPeerID().String())[0]
	for _, e := range []Entry{withoutID, withID} {
		_, err := r.Connector.Connect(t.Context(), e)
		if failure, ok := errors.AsType[*ConnectError](err); !ok || failure.Fix != problems.WrongPort {
			t.Errorf("%s: got %v", e.Text, err)
		}
	}
}

func TestConnectExplainsAFailedHandshake(t *testing.T) {
	t.Parallel()
	for want, handshake := range map[string]error{
		"it may have banned this node":     peerstream.ErrHungUp,
		"no handshake (no answer in time)": context.DeadlineExceeded,
	} {
		a, b := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
		r := startDialler(t, a, Config{}, handshake)
		if _, err := r.Connector.Connect(t.Context(), entries(t, entryWithID(t, b))[0]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestConnectEndsWhenItsCallerLeaves(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	addr, err := manet.FromNetAddr(silent.Addr())
	if err != nil {
		t.Fatal(err)
	}
	r := startDialler(t, newHost(t, newKey(t), "0"), Config{}, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := r.Connector.Connect(ctx, Entry{Addr: addr})
		ended <- err
	}()
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("want the error of the context, got %v", err)
	}
}
