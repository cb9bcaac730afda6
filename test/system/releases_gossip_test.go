package system_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestGossipGoesOnWhenAPeerChangesItsVersion upgrades and downgrades the peer of a miner that keeps running. That miner
// remembers the protocols of the peer's last version, and has to notice each time whether it may still compress.
func TestGossipGoesOnWhenAPeerChangesItsVersion(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		t.Parallel()
		testChangesOfVersion(t, releasedProgram(t, release), "/tcp/0")
	})
}

func testChangesOfVersion(t *testing.T, old, transport string) {
	genesis := fastGenesis(t, map[string]any{"initial_difficulty": 2000, "retarget_window": 0})
	common := []string{"--genesis", genesis, "--max-hashrate=3000", "--listen", "/ip4/127.0.0.1" + transport}
	steady := start(t, "steady", common...)
	addresses := steady.Status().Addresses
	at := slices.IndexFunc(addresses, func(a string) bool { return strings.Contains(a, "/udp/") == strings.Contains(transport, "/udp/") })
	var key []byte
	for _, program := range []string{old, "lp2pnode", old} {
		// Each version has a directory of its own, because the oldest ones cannot open that of a later one.
		p := newProcess(t, program, t.TempDir(), append(slices.Clone(common), "--bootstrap", addresses[at])...)
		p.Program = []string{program}
		keyFile := filepath.Join(p.Dir, "node.key")
		if key != nil {
			if err := os.WriteFile(keyFile, key, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		const accepted = `"accept".*topic="blocks"`
		before := steady.countsAny(accepted)
		p.run()
		p.await("a block by gossip", func() bool { return p.countsAny(accepted) != nil })
		steady.await("a block by gossip", func() bool { return !slices.Equal(steady.countsAny(accepted), before) })
		requireNoPenalty(t, steady, p)
		if found := append(steady.countsAny("unreadable"), p.countsAny("unreadable")...); found != nil {
			t.Fatalf("want readable gossip, got %q", found)
		}
		p.Kill()
		var err error
		if key, err = os.ReadFile(keyFile); err != nil {
			t.Fatal(err)
		}
	}
}
