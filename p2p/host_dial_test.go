package p2p

import (
	"testing"
	"time"

	ma "github.com/multiformats/go-multiaddr"
)

func TestTCPIsDialledBeforeQUICAndRelays(t *testing.T) {
	const (
		ms      = time.Millisecond
		lanTCP  = "/ip4/192.168.1.5/tcp/9470"
		lanQUIC = "/ip4/192.168.1.5/udp/9470/quic-v1"
		tcp4    = "/ip4/5.5.1.1/tcp/9470"
		tcp6    = "/ip6/2a00::1/tcp/9470"
		quic4   = "/ip4/5.5.1.1/udp/9470/quic-v1"
		relay   = "/ip4/5.5.1.2/tcp/9470/p2p-circuit"
	)
	for name, want := range map[string]map[string]time.Duration{
		"on a LAN":               {lanTCP: 0, lanQUIC: 500 * ms},
		"with both IP versions":  {tcp6: 0, tcp4: 250 * ms, quic4: 750 * ms},
		"with only QUIC":         {quic4: 0},
		"with QUIC and a relay":  {quic4: 0, relay: 500 * ms},
		"with TCP and a relay":   {lanTCP: 0, relay: 0},
		"with all kinds of them": {tcp4: 0, quic4: 500 * ms, relay: 1000 * ms},
	} {
		var addrs []ma.Multiaddr
		for text := range want {
			addrs = append(addrs, ma.StringCast(text))
		}
		ranked := rankTCPFirst(addrs)
		if len(ranked) != len(want) {
			t.Errorf("%s: want each address once, got %v", name, ranked)
		}
		for _, dial := range ranked {
			if delay := want[dial.Addr.String()]; dial.Delay != delay {
				t.Errorf("%s: want %s after %v, got %v", name, dial.Addr, delay, dial.Delay)
			}
		}
	}
}
