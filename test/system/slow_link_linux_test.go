package system_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// throttle limits both directions of a machine's link, with a queue of half a second.
func (l *lan) throttle(name string, kbits int) {
	l.t.Helper()
	for _, end := range [][2]string{{l.prefix + name, "eth0"}, {l.prefix + "switch", name}} {
		limit := exec.Command("tc", "-n", end[0], "qdisc", "add", "dev", end[1], "root", "tbf", "rate", fmt.Sprint(kbits, "kbit"), "burst", "4k", "latency", "500ms")
		if out, err := limit.CombinedOutput(); err != nil {
			l.t.Skipf("no tbf here: %v: %s", err, strings.TrimSpace(string(out)))
		}
	}
}

// TestLANJoinsOverASlowLink fetches one block that needs more than half a minute, from three peers and over each transport.
func TestLANJoinsOverASlowLink(t *testing.T) {
	tier.Need(t, tier.Long)
	c := makeChain(t, 1, 990_000, map[string]any{"max_block_bytes": 1_000_000})
	for _, transport := range []string{"tcp/9470", "udp/9470/quic-v1"} {
		t.Run(transport[:3], func(t *testing.T) {
			l := newLAN(t)
			args := []string{"--genesis", c.genesis, "--mdns=false", "--mine=false", "--listen", "/ip4/0.0.0.0/" + transport}
			var peers []string
			for range 3 {
				m := l.bootIn(l.plug(), c.copied(t), args...)
				m.await("its chain", func() bool {
					s, ok := ask[client.Status](m, "status")
					if ok {
						peers = append(peers, fmt.Sprintf("/ip4/%s/%s/p2p/%s", l.address(m.name), transport, s.PeerID))
					}
					return ok
				})
			}
			name := l.plug()
			l.throttle(name, 128)
			m := l.bootIn(name, t.TempDir(), append(args, "--bootstrap", strings.Join(peers, ","))...)
			hasNamedLink := false
			took := m.await("the block", func() bool {
				s, ok := ask[client.Status](m, "status")
				hasNamedLink = hasNamedLink || slices.ContainsFunc(s.Warnings, func(w client.Check) bool { return w.Code == "slow_link" })
				return ok && s.Height == c.height
			})
			t.Logf("the block took %v", took.Round(time.Second))
			if !hasNamedLink {
				t.Error("the status has never named the link")
			}
			if log := m.log.String(); strings.Contains(log, "peer disconnected") {
				t.Errorf("a peer was disconnected:\n%s", log)
			}
		})
	}
}
