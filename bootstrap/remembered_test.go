package bootstrap

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestNameOfAnEntryLeadsToAPeerThatHasMoved(t *testing.T) {
	t.Parallel()
	a, key, disk := newHost(t, newKey(t), "0"), newKey(t), vfs.NewMem()
	b := newHost(t, key, "0")
	z := &testDNS{txt: map[string][]string{"_dnsaddr.lab.test": {"dnsaddr=" + entryWithID(t, b)}}}
	cfg := Config{FS: disk, Path: BookName, Resolver: z.resolver(t)}
	first := start(t, a, cfg)
	first.SetEntries(entries(t, "/dnsaddr/lab.test"))
	testenv.Await(t, "a connection", connected(a, b))
	first.stop()

	moved := newHost(t, key, "0")
	_ = b.Close()
	z.set(func() { z.txt["_dnsaddr.lab.test"] = []string{"dnsaddr=" + entryWithID(t, moved)} })
	again := newHost(t, newKey(t), "0")
	start(t, again, cfg)
	testenv.Await(t, "a connection at the new port", connected(again, moved))
}

func TestNewAddressesDisplaceNoName(t *testing.T) {
	name := ma.StringCast("/dns4/ledger.test/tcp/443/wss")
	p := knownPeer{Addrs: []ma.Multiaddr{name}}
	for i := range 100 {
		p.addAddrs([]ma.Multiaddr{ma.StringCast(fmt.Sprintf("/ip4/192.0.2.%d/tcp/443/wss", i))})
	}
	if len(p.Addrs) != 2*maxPeerAddrs || !ma.Contains(p.Addrs, name) || p.Addrs[0][0].Value() != "192.0.2.99" {
		t.Errorf("got %v", p.Addrs)
	}
}

func TestNodeThatReachesNoRememberedPeerSaysSoOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 3)
		defer net.Close()
		a, b, c := hosts[0], hosts[1], hosts[2]
		f := start(t, a, Config{})
		want := func(when string, isolated bool) {
			t.Helper()
			time.Sleep(2 * longWait)
			if got, _ := f.Isolation(); (got != "") != isolated || isolated && !strings.Contains(got, " 2 remembered") || f.log.has("WARN") != (isolated || when == "back") {
				t.Fatalf("%s: got %+v", when, got)
			}
		}
		want("alone by design", false)
		for _, h := range hosts[1:] {
			if _, err := net.ConnectPeers(a.ID(), h.ID()); err != nil {
				t.Fatal(err)
			}
		}
		want("connected", false)
		_, _ = net.UnlinkPeers(a.ID(), b.ID()), net.DisconnectPeers(a.ID(), b.ID())
		want("one absent", false)
		_, _ = net.UnlinkPeers(a.ID(), c.ID()), net.DisconnectPeers(a.ID(), c.ID())
		want("both absent", true)
		if n := strings.Count(f.log.String(), "level=WARN"); n != 1 {
			t.Errorf("want one warning, got %d", n)
		}
		if _, err := net.LinkPeers(a.ID(), c.ID()); err != nil {
			t.Fatal(err)
		}
		want("back", false)
	})
}
