package main

import (
	"path/filepath"
	"testing"
)

func TestShortSlotsStayEmptyUnlessTheUserChooses(t *testing.T) {
	for _, row := range []struct {
		consensus, interval, flag string
		empty, heartbeat          bool
	}{
		{"authority", "200ms", "--mine", false, true},
		{"authority", "200ms", "--mine-empty", true, false},
		{"authority", "200ms", "--mine-empty=false", false, false},
		{"authority", "500ms", "--mine", true, false},
		{"stake", "200ms", "--mine", true, false},
		{"pow", "200ms", "--mine", true, false},
	} {
		genesis := filepath.Join(t.TempDir(), "g.json")
		args := []string{"genesis", "new", genesis, "--consensus", row.consensus, "--interval", row.interval, "--validator", "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5=1000"}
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
