package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestBanForAnUnknownRecoveryIsReportedAtOnce(t *testing.T) {
	cfg, _ := validatorConfig(t)
	_, other := validatorConfig(t)
	cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
	now := time.Now()
	ban := fmt.Appendf(nil, `[{"id":%q,"reason":%q,"since":%q,"until":%q,"times":1}]`,
		other, reputation.ReasonUnknownRecovery, now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339))
	if err := datadir.Replace(cfg.FS, "/data/bans.json", ban); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, cfg)
	checks := slices.Concat(n.Checks(), n.Warnings())
	for _, code := range []string{"no_peers", "unknown_recovery"} {
		if !slices.ContainsFunc(checks, func(c node.Check) bool { return c.Code == code && strings.Contains(c.Fix, "validator recover") }) {
			t.Errorf("want %s with the advice to adopt the recovery, got %+v", code, checks)
		}
	}
}
