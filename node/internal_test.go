package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lp2pnode/lp2pnode/chain"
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
		{"alone, at first", start{}.whyWaiting(), looking},
		{"alone, after the search", start{uptime: lanSearch}.whyWaiting(), ""},
		{"peers configured, at first", start{hasBootstrap: true}.whyWaiting(), waiting},
		{"peers configured, after the search", start{hasBootstrap: true, uptime: time.Hour}.whyWaiting(), waiting},
		{"peers of the last run, at first", start{hasSaved: true, uptime: 59 * time.Second}.whyWaiting(), saved},
		{"peers of the last run, after a minute", start{hasSaved: true, uptime: time.Minute}.whyWaiting(), ""},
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

// TestNodeThatIsCutOffDoesNotBlameTheValidators has a node that is one of four validators.
func TestNodeThatIsCutOffDoesNotBlameTheValidators(t *testing.T) {
	var ids []peer.ID
	f := Finality{}
	for i := range 4 {
		address := chain.AddressOf(bytes.Repeat([]byte{byte(i)}, 32))
		id, err := peer.Decode(string(address))
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
		f.Validators = append(f.Validators, Validator{Address: address, Power: 1})
	}
	for connected, want := range []string{"connected to 0 of 3 other validators", "connected to 1 of 3 other validators", "", ""} {
		if got := f.cutOff(ids[0].String(), ids[1:1+connected]); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("connected to %d others: want %q, got %q", connected, want, got)
		}
	}
}

// TestOnlyConfiguredPeersCanProveClockWrong checks that two configured peers that agree can
// stop mining. Any number of other peers only causes a warning that names them.
func TestOnlyConfiguredPeersCanProveClockWrong(t *testing.T) {
	const maxAhead = 30 * time.Second
	type offsets []time.Duration
	hour, day := time.Hour, 24*time.Hour
	for _, row := range []struct {
		name               string
		configured, others offsets
		wrong              bool
		warning            string // part of the warning, or "" for none
	}{
		{"no peers", nil, nil, false, ""},
		{"clocks that agree", offsets{0, time.Second}, offsets{-time.Second}, false, ""},
		{"twenty unknown peers", nil, slices.Repeat(offsets{hour}, 20), false, "this clock is 1h0m0s behind the clocks of 20 peers ("},
		{"twenty unknown peers against two configured peers", offsets{0, 0}, slices.Repeat(offsets{hour}, 20), false, "behind the clocks of 20 peers"},
		{"one configured peer", offsets{-hour}, nil, false, "ahead of the clock of peer "},
		{"two configured peers", offsets{hour, hour}, nil, true, "this clock is 1h0m0s behind the clocks of 2 peers ("},
		{"two configured peers, and unknown peers that share the error", offsets{hour, hour}, slices.Repeat(offsets{0}, 20), true, "behind the clocks of 2 peers"},
		{"two configured peers that disagree", offsets{hour, -day}, nil, false, "behind the clock of peer "},
		{"two of four configured peers", offsets{hour, hour, 0, 0}, nil, false, ""},
		{"three of four configured peers", offsets{hour, hour, hour, 0}, nil, true, "behind the clocks of 3 peers"},
		{"off by the limit", offsets{maxAhead, maxAhead}, nil, false, "this clock is 30s behind"},
		{"off by half of the limit", offsets{maxAhead / 2}, nil, false, ""},
	} {
		ahead := map[peer.ID]time.Duration{}
		for i, offset := range row.configured {
			ahead[peer.ID(fmt.Sprintf("c%02d", i))] = offset
		}
		for i, offset := range row.others {
			ahead[peer.ID(fmt.Sprintf("o%02d", i))] = offset
		}
		got := compareClocks(ahead, func(id peer.ID) bool { return id[0] == 'c' }, maxAhead)
		if got.Wrong != row.wrong || (got.Warning == "") != (row.warning == "") || !strings.Contains(got.Warning, row.warning) {
			t.Errorf("%s: want wrong %t and a warning with %q, got %+v", row.name, row.wrong, row.warning, got)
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
	for range 100 {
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
