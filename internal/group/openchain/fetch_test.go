package openchain

import (
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/bootstrap"
)

func TestFoundPeerKeepsTheNameThatHasLedToIt(t *testing.T) {
	const address, id = "/ip4/192.0.2.1/tcp/9470", "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	for entry, added := range map[string]string{
		"192.0.2.1":                      "",
		"a.test":                         " /dns/a.test/tcp/9470",
		"/dnsaddr/a.test":                " /dnsaddr/a.test/p2p/" + id,
		"/dns/a.test/tcp/9470/p2p/" + id: "",
	} {
		entries, err := bootstrap.ParseEntries([]string{entry})
		if err != nil {
			t.Fatal(err)
		}
		info, err := peer.AddrInfoFromP2pAddr(ma.StringCast(address + "/p2p/" + id))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := fmt.Sprint(withEntryAddr(*info, entries[0]).Addrs), "["+address+added+"]"; got != want {
			t.Errorf("%s: want %s, got %s", entry, want, got)
		}
	}
}
