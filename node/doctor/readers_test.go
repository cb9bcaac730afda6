package doctor

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestReadersChangeNoFinding(t *testing.T) {
	rules, err := chain.NewRules(nodetest.Config().Params)
	if err != nil {
		t.Fatal(err)
	}
	failed := func(cause condition.Cause) []client.Check {
		return []client.Check{{Name: "check", Code: cause.Row().Code, Detail: "it fails"}}
	}
	absent := func(source string) []client.MissingPeer {
		return []client.MissingPeer{{ID: "anna", Source: source, Error: "no answer", Fix: "start it"}}
	}
	for name, row := range map[string]struct {
		problems []client.Check
		missing  []client.MissingPeer
	}{
		"an announced peer does not answer": {missing: absent(bootstrap.SourceMDNS)},
		"a bootstrap peer is absent":        {problems: failed(condition.NoPeers), missing: absent(bootstrap.SourceBootstrap)},
		"the miner waits for it":            {problems: failed(condition.NoNewBlocks), missing: absent(bootstrap.SourceBootstrap)},
	} {
		findings := func(nodes, readers int) []Result {
			return findingsFor(t, rules, map[string]any{
				"/v1/status": map[string]any{
					"genesis": rules.Genesis().Hash, "peers": nodes + readers, "readers": readers,
					"problems": row.problems, "mining_paused": "looking for peers",
				},
				"/v1/discovery": client.Discovery{Missing: row.missing},
			}, true)
		}
		alone, connected := findings(0, 0), findings(1, 0)
		if reflect.DeepEqual(alone, connected) {
			t.Errorf("%s: the findings do not depend on the peers: %+v", name, alone)
		}
		for nodes, want := range [][]Result{alone, connected} {
			if got := findings(nodes, 2); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: with %d nodes and two readers, want %+v, got %+v", name, nodes, want, got)
			}
		}
	}
}

func TestReaderDoesNotMakeALostQuorumTheFaultOfTheValidators(t *testing.T) {
	c := checker{status: &client.Status{Peers: 1, Readers: 1}, validators: []client.Validator{{Address: west}}}
	lost := []Result{{Code: "no_quorum"}}
	if got := c.byCause(lost); !reflect.DeepEqual(got, lost) {
		t.Errorf("want the advice for a node without peers, got %+v", got)
	}
}

// The node has a member list, so the check answers without sending anything.
func TestLANIsCheckedBesideAReader(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	cfg.MDNS = true
	rules, err := chain.NewRules(cfg.Params)
	if err != nil {
		t.Fatal(err)
	}
	seed := make([]byte, ed25519.SeedSize)
	self := chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
	save := func(line []byte) error { return os.WriteFile(filepath.Join(cfg.DataDir, "members.json"), line, 0o600) }
	if err := members.New(members.Config{Genesis: rules.Genesis().Hash, Self: self, Seed: seed, Save: save}).Create(); err != nil {
		t.Fatal(err)
	}
	for peers, want := range map[int]int{1: 1, 2: 0} {
		c := checker{cfg: Config{Node: cfg}, fs: vfs.Default, rules: rules, status: &client.Status{Peers: peers, Readers: 1}}
		if got := c.checkLAN(t.Context()); len(got) != want {
			t.Errorf("with %d peers, of which one is a reader: want %d results, got %+v", peers, want, got)
		}
	}
}
