package netif

import (
	"slices"
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func TestShortListKeepsTheAddressesThatOthersReach(t *testing.T) {
	prospects := map[string]prospect{"192.168.1.10": onDefaultRoute, "192.168.122.1": forGuests, "172.17.0.1": forContainers, "172.18.0.1": forContainers}
	markShortLived(prospects, `2a000002000000000000000000000001 02 40 00 01     eth0
2a000002000000000000000000000002 02 40 00 20     eth0
2a000002000000000000000000000003 02 40 00 80     eth0
`)
	for given, want := range map[string]string{
		"2a00:2::1 2a00:2::2 2a00:2::3":                             "2a00:2::3",
		"10.8.0.2 172.17.0.1 172.18.0.1 192.168.122.1 192.168.1.10": "192.168.1.10 10.8.0.2 192.168.122.1",
		"172.17.0.1 127.0.0.1":                                      "127.0.0.1 172.17.0.1",
		"2a00:1::1 2a00:1::2 2a00:1::3 2a00:1::4 192.168.1.10":      "192.168.1.10 2a00:1::1",
	} {
		var addrs []ma.Multiaddr
		for ip := range strings.FieldsSeq(given) {
			family := "/ip4/"
			if strings.Contains(ip, ":") {
				family = "/ip6/"
			}
			addrs = append(addrs, ma.StringCast(family+ip+"/udp/9470/quic-v1"), ma.StringCast(family+ip+"/tcp/9470"))
		}
		var got []string
		for _, a := range byProspect(addrs, prospects) {
			got = append(got, a[0].Value())
		}
		if strings.Join(slices.Compact(got), " ") != want {
			t.Errorf("of %s: got %v, want %s", given, got, want)
		}
	}
}

func TestAddressForTheNextMachineComesFirst(t *testing.T) {
	var given []ma.Multiaddr
	for host := range strings.FieldsSeq(`/ip4/127.0.0.1 /ip6/::1 /ip6/fe80::1 /ip6/2001:db8::5
		/ip4/172.17.0.1 /ip4/10.8.0.2 /dns4/example.org /ip4/192.168.1.5`) {
		given = append(given, ma.StringCast(host+"/tcp/9470"))
	}
	got := forOtherMachines(given, map[string]prospect{"192.168.1.5": onDefaultRoute, "172.17.0.1": forContainers})
	for i, from := range []int{7, 6, 5, 4, 3, 2, 0, 1} {
		if !got[i].Equal(given[from]) {
			t.Errorf("address %d: want %s, got %s", i, given[from], got[i])
		}
	}
	var sorter Sorter
	if got := sorter.Sort(given[:2]); !slices.EqualFunc(got, given[:2], ma.Multiaddr.Equal) {
		t.Errorf("want loopback if there is no other address, got %v", got)
	}
	if got := sorter.Sort(given[:4]); len(got) != 4 || !got[0].Equal(given[3]) {
		t.Errorf("after a change of the addresses: got %v", got)
	}
}
