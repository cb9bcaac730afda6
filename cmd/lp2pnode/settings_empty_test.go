package main

import (
	"path/filepath"
	"testing"
)

// A chain that a release could start keeps its empty blocks: programs may count them.
func TestOnlyChainsWithOrganisationsRestByDefault(t *testing.T) {
	const key = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	const plain, named = "--chain-id=plain", "--organisation=north=" + key
	for _, row := range []struct {
		consensus, chain, flag string
		empty, heartbeat       bool
	}{
		{"authority", named, "--mine", false, true},
		{"authority", named, "--mine-empty", true, true},
		{"authority", named, "--mine-heartbeat=false", true, false},
		{"authority", plain, "--mine", true, false},
		{"authority", plain, "--mine-empty=false", false, false},
		{"authority", plain, "--mine-heartbeat", false, true},
		{"stake", plain, "--mine-heartbeat", true, true},
		{"pow", named, "--mine", true, true},
	} {
		genesis := filepath.Join(t.TempDir(), "g.json")
		args := []string{"genesis", "new", genesis, "--consensus", row.consensus, row.chain, "--interval=200ms", "--validator", key + "=1000"}
		if code, _, errs := execute(t, nil, args...); code != exitSuccess {
			t.Fatal(errs)
		}
		o, err := parse(t, nil, "--ephemeral", "--genesis", genesis, row.flag).options()
		if err != nil {
			t.Fatal(err)
		}
		if o.node.MineEmpty != row.empty || o.node.MineHeartbeat != row.heartbeat {
			t.Errorf("want %+v, got empty blocks %t and a heartbeat %t", row, o.node.MineEmpty, o.node.MineHeartbeat)
		}
	}
}
