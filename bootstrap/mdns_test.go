package bootstrap

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
)

func someInterfaces() []lanInterface {
	up := net.FlagUp | net.FlagRunning
	return []lanInterface{
		{net.Interface{Index: 1, Name: "lo", Flags: up | net.FlagLoopback}, addrs("/ip4/127.0.0.1", "/ip6/::1")},
		{net.Interface{Index: 2, Name: "eth0", Flags: up | net.FlagMulticast | net.FlagBroadcast}, addrs("/ip6/fd00::5", "/ip4/192.168.1.5")},
		{net.Interface{Index: 3, Name: "tun0", Flags: up | net.FlagMulticast | net.FlagPointToPoint}, addrs("/ip4/10.8.0.2")},
		{net.Interface{Index: 4, Name: "sit0", Flags: up}, addrs("/ip6/2001:db8::1")},
		{net.Interface{Index: 5, Name: "docker0", Flags: net.FlagUp | net.FlagMulticast}, addrs("/ip4/172.17.0.1")},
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
