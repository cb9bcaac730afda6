package main

import (
	"encoding/json"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// deskOneBlockBehind returns the desk of a node that has a record with the subject policy, and the record's id. The node
// lacks the last block of its peer, and cannot add it, because that block is an hour ahead of its clock.
func deskOneBlockBehind(t *testing.T) (d *desk, id string) {
	d, _ = recordedDesk(t)
	d.want("record --text two --subject policy --wait=false", exitSuccess, "")
	id = d.last
	d.mine(8)
	blocks, err := d.node.Ledger().ExportSource().Blocks(t.Context(), 1, 100)
	if err != nil {
		t.Fatal(err)
	}
	start := func(ahead time.Duration, bootstrap []string) *nodetest.Node {
		cfg := nodetest.Config()
		cfg.Params = d.node.Rules().Params
		cfg.Bootstrap = bootstrap
		cfg.Now = func() time.Time { return time.Now().Add(ahead) }
		n := nodetest.Open(t, cfg)
		if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
			t.Fatal(err)
		}
		return nodetest.Run(t, n)
	}
	peer := start(time.Hour, nil)
	(&desk{t: t, node: peer.Node}).mine(1)
	n := start(0, peer.Addrs())
	nodetest.Await(t, "the peer's claim", func() bool { return n.Network().Sync().MustCatchUp() })
	server := httptest.NewServer(api.New(n.Node, api.Config{}))
	t.Cleanup(server.Close)
	d.env[0] = "LP2P_API=" + server.URL
	return d, id
}

func TestCommandsWarnOnceOfANodeThatLacksOneBlock(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	d, id := deskOneBlockBehind(t)
	const warning = "warning: the node is behind"
	var running sync.WaitGroup
	for line, want := range map[string]int{
		"account default":                    exitSuccess,
		"block 3":                            exitSuccess,
		"blocks":                             exitSuccess,
		"forks":                              exitSuccess,
		"history policy":                     exitSuccess,
		"pool":                               exitSuccess,
		"receipt " + id:                      exitSuccess,
		"records":                            exitSuccess,
		"tx " + id:                           exitSuccess,
		"verify " + d.dir + "/one.json":      exitSuccess,
		"record --text three":                exitSuccess,
		"withdraw " + id + " --wait=false":   exitSuccess,
		"send " + string(d.node.ID()) + " 5": exitFailure, // The missing block might have paid the key.
	} {
		running.Go(func() {
			status, out, errs := execute(t, d.env, append(strings.Fields(line), "--json")...)
			if status != want || strings.Count(errs, warning) != 1 || !strings.Contains(errs, "catching up from height") {
				t.Errorf("%s: want status %d and one warning with the node's reason, got %d and %q", line, want, status, errs)
			}
			if want == exitSuccess && (strings.Contains(out, "catching up") || json.NewDecoder(strings.NewReader(out)).Decode(new(any)) != nil) {
				t.Errorf("%s: want the usual JSON, got %q", line, out)
			}
		})
	}
	running.Wait()
}

func TestALongCommandSaysOnceAMinuteThatItsNodeHasFallenBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		warnings := &nodeWarnings{out: toFile(&out)}
		warnings.flush()
		for range 90 {
			warnings.add(client.Diagnosis{Code: client.CodeNodeBehind, Detail: "behind"})
			time.Sleep(time.Second)
		}
		if want := "warning: behind\nwarning: behind\n"; out.String() != want {
			t.Errorf("want %q, got %q", want, &out)
		}
	})
}
