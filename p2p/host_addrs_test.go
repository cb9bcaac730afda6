package p2p

import (
	"fmt"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/netif"
)

func TestManyContainerNetworksAreNotAdvertised(t *testing.T) {
	at := func(format string, args ...any) []ma.Multiaddr {
		return []ma.Multiaddr{ma.StringCast(fmt.Sprintf(format, args...))}
	}
	interfaces := []netif.Interface{{Name: "eth0", Addrs: at("/ip4/192.168.1.5")}}
	var own []ma.Multiaddr // libp2p has not noticed eth0 yet
	for i := range 40 {
		interfaces = append(interfaces, netif.Interface{Name: fmt.Sprintf("br-%012x", i), Addrs: at("/ip4/10.%d.0.1", i)})
		own = append(own, at("/ip4/10.%d.0.1/tcp/1", i)...)
	}
	if got := fmt.Sprint(advertised(own, at("/ip4/0.0.0.0/tcp/1"), interfaces)); got != "[/ip4/192.168.1.5/tcp/1]" {
		t.Errorf("got %s", got)
	}
	if got := advertised(own, at("/ip4/0.0.0.0/tcp/1"), interfaces[1:]); len(got) != 40 {
		t.Errorf("without another network, got %s", got)
	}
}
