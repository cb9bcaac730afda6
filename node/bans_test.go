package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// A program that does not know rules 2 bans every validator that follows them.
func TestAutomaticBansEndWhereNewerRulesMayHaveCausedThem(t *testing.T) {
	for reward, want := range map[uint64][]reputation.Reason{
		0: {reputation.ReasonManual},
		1: {reputation.ReasonBadHeaders, reputation.ReasonManual}, // This chain can never adopt them.
	} {
		cfg, _ := validatorConfig(t)
		cfg.Params.Consensus, cfg.Params.InitialDifficulty, cfg.Params.RetargetWindow, cfg.Params.Reward = "authority", 1, 0, reward
		ban := func(reason reputation.Reason) string {
			_, peer := validatorConfig(t)
			now := time.Now()
			return fmt.Sprintf(`{"id":%q,"reason":%q,"since":%q,"until":%q}`, peer, reason, now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339))
		}
		if err := datadir.Replace(cfg.FS, "/data/bans.json", []byte("["+ban(reputation.ReasonBadHeaders)+","+ban(reputation.ReasonManual)+"]")); err != nil {
			t.Fatal(err)
		}
		var got []reputation.Reason
		for _, b := range nodetest.Open(t, cfg).Network().Bans() {
			got = append(got, b.Reason)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("with a reward of %d: want the bans %v, got %v", reward, want, got)
		}
	}
}
