package bootstrap

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestConnectionsAlongOnePathToOneProcessAreCheckedRarely(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		instances []string
		checks    int32 // in six minutes
	}{
		"one process": {[]string{"a", "a"}, 2},
		"a copy":      {[]string{"a", "b"}, 18},
	} {
		t.Run(name, func(t *testing.T) {
			h, key := newHost(t, newKey(t), "0"), newKey(t)
			c, err := New(h, Config{Network: testNetwork{host: h}})
			if err != nil {
				t.Fatal(err)
			}
			var questions atomic.Int32
			var id peer.ID
			for _, instance := range row.instances {
				other := newHost(t, key, "0")
				id = other.ID()
				other.SetStreamHandler(instanceProtocol, func(st network.Stream) {
					var request instanceLine
					if readLine(st, &request) == nil && request.Instance == "" {
						questions.Add(1)
					}
					reply(st, instanceLine{Addresses: []string{}, Instance: instance}.encode())
				})
				if err := other.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}); err != nil {
					t.Fatal(err)
				}
			}
			testenv.Await(t, "two connections", func() bool { return len(h.Network().ConnsToPeer(id)) == 2 })
			began := time.Now()
			c.exchange.setKnown([]peerInfo{{id: id}}, began)
			// As if both were old, so that a busy machine has the whole time of a request to answer.
			c.checks[id] = &connCheck{newest: h.Network().ConnsToPeer(id)[1], cancel: func() {}}
			for passed := time.Duration(0); passed < 6*time.Minute; passed += 20 * time.Second {
				var workers sync.WaitGroup
				c.checkConnections(t.Context(), &workers, began.Add(passed))
				workers.Wait()
			}
			if got := questions.Load() / 2; got != row.checks {
				t.Errorf("want %d checks, got %d", row.checks, got)
			}
		})
	}
}
