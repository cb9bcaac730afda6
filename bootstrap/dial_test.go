package bootstrap

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestWaitDoublesUpToLimit(t *testing.T) {
	now := time.Unix(1_793_491_200, 0)
	for _, row := range []struct {
		failures      int
		longest, want time.Duration
	}{
		{0, shortWait, 500 * time.Millisecond},
		{1, shortWait, time.Second},
		{4, shortWait, 8 * time.Second},
		{5, shortWait, 15 * time.Second},
		{1_000_000, shortWait, 15 * time.Second},
		{9, longWait, 256 * time.Second},
		{10, longWait, 5 * time.Minute},
		{1 << 30, longWait, 5 * time.Minute},
	} {
		least, most := row.want, time.Duration(0)
		for range 500 {
			a := attempts{failures: row.failures}
			a.fail(now, row.longest)
			wait := a.due.Sub(now)
			least, most = min(least, wait), max(most, wait)
		}
		if most > row.want || least < row.want*3/4 || most-least < row.want/6 {
			t.Errorf("after %d failures: want up to %s, a quarter of it random; got %s to %s", row.failures, row.want, least, most)
		}
	}
}

func TestOnlyWantedPeersAreDialledEveryFifteenSeconds(t *testing.T) {
	now := time.Unix(1_793_491_200, 0)
	lan, public := someAddrs(1), addrs("/ip4/203.0.113.7/tcp/9470")
	for _, row := range []struct {
		name           string
		peer           knownPeer
		hasEnoughPeers bool
		want           time.Duration
	}{
		{"configured", knownPeer{Addrs: public, configured: true}, true, shortWait},
		{"seen today", knownPeer{Addrs: lan, handshaked: true, Seen: now.Add(-time.Hour)}, false, longWait},
		{"announced", knownPeer{Addrs: lan, announced: now}, false, shortWait},
		{"announced in a hall", knownPeer{Addrs: lan, announced: now}, true, longWait},
		{"seen last week", knownPeer{Addrs: lan, handshaked: true, Seen: now.Add(-7 * 24 * time.Hour)}, false, longWait},
		{"with enough others", knownPeer{Addrs: lan, handshaked: true, Seen: now}, true, longWait},
		{"announced and never connected", knownPeer{Addrs: lan, Seen: now}, false, longWait},
		{"elsewhere", knownPeer{Addrs: public, handshaked: true, Seen: now}, false, longWait},
	} {
		if got := row.peer.longestWait(row.hasEnoughPeers); got != row.want {
			t.Errorf("%s: want %s, got %s", row.name, row.want, got)
		}
	}
}

func TestShortConnectionCountsAsAFailure(t *testing.T) {
	now := time.Unix(1_793_491_200, 0)
	for held, failures := range map[time.Duration]int{time.Second: 4, time.Minute: 0} {
		a := attempts{failures: 3}
		a.observe(true, now, shortWait)
		a.observe(true, now.Add(held/2), shortWait)
		a.observe(false, now.Add(held), shortWait)
		if a.failures != failures || !a.idle() {
			t.Errorf("held for %s: want %d failures, got %+v", held, failures, a)
		}
	}
}

func TestNodeWhoseConnectionsAreClosedIsToldThatThePeerMayBeFull(t *testing.T) {
	full, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	go func() {
		for conn, err := full.Accept(); err == nil; conn, err = full.Accept() {
			_ = conn.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(full.Addr().String())
	for _, id := range []string{"", "/p2p/" + randomPeerID().String()} {
		r := start(t, newHost(t, newKey(t), "0"), Config{Entries: entries(t, "/ip4/127.0.0.1/tcp/"+port+id)})
		testenv.Await(t, "a failed dial", func() bool { return len(r.Missing()) > 0 })
		if m := r.Missing()[0]; m.Fix != problems.MayBeFull || !r.log.has("WARN", "may be full", "--max-peers") {
			t.Errorf("got %+v", m)
		}
	}
}

func TestEntryThatLeadsToAnHTTPServerGetsAdviceAboutThePort(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	address := entries(t, server.Listener.Addr().String())[0].Addr.String()
	for _, id := range []string{"", "/p2p/" + randomPeerID().String()} {
		r := start(t, newHost(t, newKey(t), "0"), Config{Entries: entries(t, address+id)})
		testenv.Await(t, "a failed dial", func() bool { return len(r.Missing()) > 0 })
		if m := r.Missing()[0]; m.Fix != problems.WrongPort {
			t.Errorf("got %+v", m)
		}
	}
}
