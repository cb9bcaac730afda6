package node

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus/testutil"

	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// TestMiningIsBlockedForOneReason checks the reason that a node reports in each situation, or
// "" if it mines.
func TestMiningIsBlockedForOneReason(t *testing.T) {
	const (
		waiting = "waiting for a known peer at the --bootstrap addresses (to produce blocks without one, start with --mine-alone)"
		saved   = "waiting for a known peer of the last run, for at most a minute (to produce blocks at once, start with --mine-alone)"
		looking = "looking for peers on the LAN"
		behind  = "catching up from height 3 to 9"
		level   = "catching up from height 9"
	)
	for _, row := range []struct{ name, got, want string }{
		{"alone, at first", start{usesMDNS: true}.whyWaiting(), looking},
		{"alone without mDNS, at first", start{}.whyWaiting(), "waiting a few seconds for peers to connect"},
		{"alone, after the search", start{uptime: lanSearch}.whyWaiting(), ""},
		{"peers configured, at first", start{hasBootstrap: true}.whyWaiting(), waiting},
		{"peers configured, after the search", start{hasBootstrap: true, uptime: time.Hour}.whyWaiting(), waiting},
		{"peers of the last run, at first", start{hasSaved: true, uptime: 59 * time.Second}.whyWaiting(), saved},
		{"peers of the last run, after a minute", start{hasSaved: true, uptime: time.Minute}.whyWaiting(), ""},
		{"a founded ledger", start{hasBootstrap: true, hasFounders: true, needsOthers: true}.whyWaiting(), "waiting for a known peer to connect"},
		{"its last validator", start{hasBootstrap: true, hasFounders: true}.whyWaiting(), "waiting for a known peer to connect (to produce blocks without one, start with --mine-alone)"},
		{"validators of the last run, at first", start{hasSaved: true, needsOthers: true}.whyWaiting(), "waiting for a known peer to connect"},
		{"validators of the last run, after a minute", start{hasSaved: true, needsOthers: true, uptime: time.Minute}.whyWaiting(), ""},
		{"more work claimed, at first", whyNoBlocksYet(chainsync.State{Behind: true, Claimed: true, Height: 3, Target: 9}, false), behind},
		{"more work claimed, later", whyNoBlocksYet(chainsync.State{Behind: true, Height: 3, Target: 9}, false), ""},
		{"more work proven", whyNoBlocksYet(chainsync.State{Behind: true, Proven: true, Height: 3, Target: 9}, false), behind},
		{"more work at the same height", whyNoBlocksYet(chainsync.State{Claimed: true, Height: 9, Target: 9}, false), level},
		{"more work in fewer blocks", whyNoBlocksYet(chainsync.State{Proven: true, Height: 9, Target: 7}, false), level},
	} {
		if row.got != row.want {
			t.Errorf("%s: want %q, got %q", row.name, row.want, row.got)
		}
	}
}

// TestRefusedConnectionsAreCounted opens more connections from one public address than libp2p
// allows. libp2p refuses them before it knows the peer.
func TestRefusedConnectionsAreCounted(t *testing.T) {
	cfg := DefaultConfig()
	cfg.MDNS, cfg.Mine = false, false
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	refused := 0.0
	for range 100 + cfg.MaxGuests {
		scope, err := n.host.Network().ResourceManager().OpenConnection(network.DirInbound, true, multiaddr.StringCast("/ip4/203.0.113.7/tcp/1000"))
		if err != nil {
			refused++
			continue
		}
		defer scope.Done()
	}
	if got := testutil.ToFloat64(n.metrics.refused); got != refused || refused == 0 {
		t.Errorf("want %g refusals counted, got %g", refused, got)
	}
}
