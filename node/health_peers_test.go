package node_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/test"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNodeThatReachesNoRememberedPeerWarnsAndStaysReady(t *testing.T) {
	for _, remembers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cfg := nodetest.Config()
			cfg.FS, cfg.DataDir = vfs.NewMem(), "/"
			book, want := `{"version":1,"peers":[{"id":"`+test.RandPeerIDFatal(t).String()+`","addresses":["/ip4/192.0.2.1/tcp/1"]}]}`, 0
			if remembers {
				if want = 1; datadir.Replace(cfg.FS, "/peers.json", []byte(book)) != nil {
					t.Fatal("cannot write the peer book")
				}
			}
			n := simulate(t, cfg).Node.Node
			time.Sleep(time.Minute)
			warnings, checks := n.Warnings(), n.Checks()
			if len(warnings) != want || remembers && (warnings[0].Code != "remembered_unreachable" || !strings.Contains(warnings[0].Detail, "192.0.2.1")) {
				t.Errorf("want %d warnings, got %+v", want, warnings)
			}
			if got := value(t, n, "lp2pnode_remembered_peers_unreachable"); got != float64(want) || !node.Healthy(checks) {
				t.Errorf("want the metric %d and a ready node, got %g and %+v", want, got, checks)
			}
		})
	}
}
