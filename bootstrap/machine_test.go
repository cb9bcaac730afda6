package bootstrap

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
)

// TestConnectionsAreReplacedAfterMoveAndSleep also checks that a short sleep only refreshes the statuses.
func TestConnectionsAreReplacedAfterMoveAndSleep(t *testing.T) {
	for _, row := range []struct {
		name      string
		after     []string // the machine's addresses later
		sleeps    time.Duration
		replaced  bool
		refreshes int32
	}{
		{"the address is gone", []string{"/ip4/192.168.1.5"}, 0, true, 0},
		{"there is one more address", []string{"/ip4/10.0.0.1", "/ip4/192.168.1.5"}, 0, false, 0},
		{"a long sleep", []string{"/ip4/10.0.0.1"}, 10 * time.Minute, true, 0},
		{"a short sleep", []string{"/ip4/10.0.0.1"}, 10 * time.Second, false, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net, hosts := mesh(t, 2)
				a, b := hosts[0], hosts[1]
				var later, slept atomic.Bool
				var refreshes atomic.Int32
				f, err := New(a, Config{Network: testNetwork{host: a, refreshes: &refreshes}, Entries: []Entry{entryOf(b)}, MachineAddrs: func() ([]ma.Multiaddr, error) {
					if !later.Load() {
						return addrs("/ip4/10.0.0.1"), nil
					}
					if !slept.Swap(true) {
						time.Sleep(row.sleeps)
					}
					return addrs(row.after...), nil
				}})
				if err != nil {
					t.Fatal(err)
				}
				stop := runUntil(t, f)
				time.Sleep(time.Minute)
				before := a.Network().ConnsToPeer(b.ID())
				later.Store(true)
				time.Sleep(row.sleeps + 3*time.Second)
				after := a.Network().ConnsToPeer(b.ID())
				if len(before) != 1 || len(after) != 1 {
					t.Fatalf("want one connection before and after, got %d and %d", len(before), len(after))
				}
				if replaced := !slices.ContainsFunc(after, func(c network.Conn) bool { return c == before[0] }); replaced != row.replaced {
					t.Errorf("want a new connection: %t, got %t", row.replaced, replaced)
				}
				if got := refreshes.Load(); got != row.refreshes {
					t.Errorf("want %d requests for the peers' statuses, got %d", row.refreshes, got)
				}
				stop()
				_ = net.Close()
				synctest.Wait()
			})
		})
	}
}
