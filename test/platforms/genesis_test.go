package platforms_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestNodesConnectAndAnswerBeforeTheGenesisTime(t *testing.T) {
	onNative(t, func(m *machine) {
		tomorrow := strconv.FormatInt(time.Now().Add(24*time.Hour).UnixMilli(), 10)
		m.write("later.json", regexp.MustCompile(`("timestamp": *)\d+`).ReplaceAllString(m.run("genesis", "show"), "${1}"+tomorrow))
		m.set("LP2P_GENESIS=later.json")
		first := m.startNode()
		second := m.startNode("--ephemeral", "--mine=false", "--bootstrap", first.status().Addresses[0])
		second.awaitText("waiting for the genesis time")
		first.await("a peer, and a miner that waits", func() bool {
			s := first.status()
			return s.Peers == 1 && strings.Contains(s.MiningPaused, "waiting for the genesis time")
		})
		first.makeDefault()
		if out := m.run("status"); !strings.Contains(out, "waiting for the genesis time") {
			m.t.Errorf("want the reason, got %s", out)
		}
	})
}
