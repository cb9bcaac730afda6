package bootstrap

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/miekg/dns"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
)

func someInterfaces() []lanInterface {
	up := net.FlagUp | net.FlagRunning
	return []lanInterface{
		{net.Interface{Index: 1, Name: "lo", Flags: up | net.FlagLoopback}, addrs("/ip4/127.0.0.1", "/ip6/::1"), nil},
		{net.Interface{Index: 2, Name: "eth0", Flags: up | net.FlagMulticast | net.FlagBroadcast}, addrs("/ip6/fd00::5", "/ip4/192.168.1.5"), nil},
		{net.Interface{Index: 3, Name: "tun0", Flags: up | net.FlagMulticast | net.FlagPointToPoint}, addrs("/ip4/10.8.0.2"), nil},
		{net.Interface{Index: 4, Name: "sit0", Flags: up}, addrs("/ip6/2001:db8::1"), nil},
		{net.Interface{Index: 5, Name: "docker0", Flags: net.FlagUp | net.FlagMulticast}, addrs("/ip4/172.17.0.1"), nil},
	}
}

func TestPointToPointInterfacesAreSkipped(t *testing.T) {
	used, skipped := chooseInterfaces(someInterfaces())
	if got := names(used); !slices.Equal(got, []string{"eth0"}) {
		t.Errorf("got interfaces %v, want eth0", got)
	}
	if want := []string{"tun0 (point-to-point)", "sit0 (no multicast)", "docker0 (no carrier)"}; !slices.Equal(texts(skipped), want) {
		t.Errorf("got skipped interfaces %v, want %v", skipped, want)
	}
	if used, _ := chooseInterfaces(someInterfaces()[:1]); !slices.Equal(names(used), []string{"lo"}) {
		t.Errorf("only loopback: got interfaces %v, want lo", names(used))
	}
}

func TestOnlyReachableAddressesAreAnnounced(t *testing.T) {
	used, _ := chooseInterfaces(someInterfaces())
	for _, row := range []struct{ listens, want string }{
		{"/ip4/0.0.0.0/tcp/9470", "/ip4/192.168.1.5/tcp/9470"},
		{"/ip6/::/tcp/9470 /ip4/0.0.0.0/tcp/9470", "/ip4/192.168.1.5/tcp/9470 /ip6/fd00::5/tcp/9470"},
		{"/ip4/192.168.1.5/tcp/9470 /ip4/127.0.0.1/tcp/9470", "/ip4/192.168.1.5/tcp/9470"},
		{"/ip4/10.8.0.2/tcp/9470", ""},
		{"/ip4/10.8.0.2/tcp/9470 /ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/1"},
		{"/ip4/0.0.0.0/udp/9470/quic-v1", "/ip4/192.168.1.5/udp/9470/quic-v1"},
	} {
		var got []string
		for _, a := range announced(addrs(strings.Fields(row.listens)...), used) {
			got = append(got, a.String())
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s: got %v, want %s", row.listens, got, row.want)
		}
	}
}

// TestOrderOfListenersIsNoChange matters because each change starts the service again.
func TestOrderOfListenersIsNoChange(t *testing.T) {
	used, _ := chooseInterfaces(someInterfaces())
	listens := addrs("/ip6/::/udp/1/quic-v1", "/ip4/0.0.0.0/udp/1/quic-v1", "/ip6/::/tcp/1", "/ip4/0.0.0.0/tcp/1")
	want := "[/ip4/192.168.1.5/tcp/1 /ip4/192.168.1.5/udp/1/quic-v1 /ip6/fd00::5/tcp/1 /ip6/fd00::5/udp/1/quic-v1]"
	for range listens {
		listens = append(listens[1:], listens[0])
		if got := fmt.Sprint(announced(listens, used)); got != want {
			t.Errorf("%s: got %s, want %s", listens, got, want)
		}
	}
}

func FuzzPeersOf(f *testing.F) {
	f.Add("dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/"+someID, "dnsaddr=/ip4/10.0.0.1/tcp/1/p2p/"+someID)
	f.Add("dnsaddr=/p2p/"+someID, "dnsaddr=/ip4/10.0.0.1/tcp/1")
	f.Add("dnsaddr=/ip6zone/e/ip6/fe80::1/tcp/1/p2p/"+someID, "x")
	f.Fuzz(func(t *testing.T, a, b string) {
		for _, info := range peersOf([]string{a, b}) {
			if info.ID.Validate() != nil || len(info.Addrs) == 0 || len(info.Addrs) > 2 {
				t.Fatalf("%q %q: %v", a, b, info)
			}
			for _, addr := range info.Addrs {
				if !usable(addr) {
					t.Fatalf("%q %q: %s", a, b, addr)
				}
			}
		}
	})
}

func TestLoopbackIsUsedOnlyIfNothingElseIsAnnounced(t *testing.T) {
	home, out := "dnsaddr=/ip4/127.0.0.1/tcp/1/p2p/"+someID, "dnsaddr=/ip4/10.0.0.1/tcp/1/p2p/"+someID
	if got := peersOf([]string{home, out, "other=1"}); len(got) != 1 || len(got[0].Addrs) != 1 || got[0].Addrs[0].String() != "/ip4/10.0.0.1/tcp/1" {
		t.Errorf("want only the LAN address, got %v", got)
	}
	if got := peersOf([]string{home}); len(got) != 1 || got[0].Addrs[0].String() != "/ip4/127.0.0.1/tcp/1" {
		t.Errorf("want the loopback address, got %v", got)
	}
}

const someService = service("_lp2p-00000001._udp")

// announce returns a response with one TXT record for each address, as js-libp2p sends it.
func announce(addrs ...string) *dns.Msg {
	msg := &dns.Msg{Response: true}
	for _, addr := range addrs {
		header := dns.RR_Header{Name: "other." + someService.domain(), Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 120}
		msg.Answer = append(msg.Answer, &dns.TXT{Hdr: header, Txt: []string{txtPrefix + addr + "/p2p/" + someID}})
	}
	return msg
}

func someLink() lanInterface {
	prefixes := []netip.Prefix{netip.MustParsePrefix("192.168.1.5/24"), netip.MustParsePrefix("fd00::5/64"), netip.MustParsePrefix("fe80::5/64")}
	return lanInterface{Index: 2, Name: "eth0", prefixes: prefixes}
}

func TestPacketsCountOnlyFromTheLocalLink(t *testing.T) {
	for _, row := range []struct {
		from, to       string
		index          int
		counts, direct bool
	}{
		{"192.168.1.9:5353", "224.0.0.251", 2, true, false},
		{"10.0.0.9:5353", "224.0.0.251", 2, true, false}, // another subnet on the same link
		{"[fe80::9%eth0]:5353", "ff02::fb", 2, true, false},
		{"192.168.1.9:5353", "192.168.1.5", 2, true, true},
		{"[fd00::9]:5353", "fd00::5", 2, true, true},
		{"192.168.1.9:5353", "224.0.0.251", 3, false, false},
		{"192.168.1.9:5353", "192.168.1.5", 3, false, false},
		{"10.0.0.9:5353", "192.168.1.5", 2, false, false},
		{"169.254.0.9:5353", "192.168.1.5", 2, false, false},
		{"10.0.0.9:5353", "239.1.1.1", 2, false, false}, // a group that routers forward
		{"10.0.0.9:5353", "192.168.1.255", 2, false, false},
		{"[fd01::9]:5353", "fd00::5", 2, false, false},
		// Windows names only the source.
		{"192.168.1.9:5353", "", 0, true, false},
		{"[fe80::9%eth0]:5353", "", 0, true, false},
		{"[fe80::9%eth1]:5353", "", 0, false, false},
		{"10.0.0.9:5353", "", 0, false, false},
	} {
		to, _ := netip.ParseAddr(row.to)
		p, counts := someLink().admit(envelope{netip.MustParseAddrPort(row.from), to, row.index})
		if counts != row.counts || counts && p.Direct != row.direct {
			t.Errorf("%+v: counts: %t, direct: %t", row, counts, p.Direct)
		}
	}
}

func TestOnlyThisMachineMayAnnounceWhatLeadsToLoopback(t *testing.T) {
	const here, neighbour = "192.168.1.5:5353", "192.168.1.9:5353"
	const home, out = "/ip4/127.0.0.1/tcp/1", "/ip4/192.168.1.9/tcp/1"
	for _, row := range []struct{ from, addrs, want string }{
		{here, home, home},
		{"[fe80::5%eth0]:5353", home, home},
		{here, home + " " + out, out},
		{neighbour, home + " " + out, out},
		{neighbour, home, ""},
		{neighbour, "/ip6/::1/tcp/1", ""},
		{neighbour, "/ip6/::ffff:127.0.0.1/tcp/1", ""},
		{neighbour, "/ip6zone/lo/ip6/::1/tcp/1", ""},
		{neighbour, "/dns4/localhost/tcp/1 /dnsaddr/a.test/tcp/1", ""},
		{"192.168.1.9:5354", out, ""}, // A response from another port never counts.
	} {
		p, _ := someLink().admit(envelope{from: netip.MustParseAddrPort(row.from)})
		p.Msg = announce(strings.Fields(row.addrs)...)
		var got []string
		for _, a := range someService.decode(p) {
			got = append(got, texts(a.Addrs)...)
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

func FuzzAnnouncement(f *testing.F) {
	own := someService.instance("a", peer.AddrInfo{ID: randomPeerID(), Addrs: someAddrs(2)})
	goodbye := responder.New[sender](own, time.Time{}, func(time.Duration) time.Duration { return 0 }).Goodbye()
	for _, msg := range []*dns.Msg{goodbye, announce("/ip4/127.0.0.1/tcp/1", "/ip4/10.0.0.1/tcp/1")} {
		seed, err := msg.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var p packet
		p.Msg = new(dns.Msg)
		if p.Msg.Unpack(data) != nil {
			return
		}
		for _, a := range someService.decode(p) {
			if !p.Msg.Response || a.ID == "" || len(a.Addrs) == 0 || len(a.Addrs) > maxRecords {
				t.Fatalf("got %+v", a)
			}
		}
	})
}
