package node_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// addEmptyBlock extends a chain of difficulty 1, on which every hash is a proof of work.
func addEmptyBlock(t *testing.T, n *nodetest.Node) chain.Hash {
	t.Helper()
	tip := n.Ledger().Tip()
	h := tip.NextHeader(chain.AddressOf(make([]byte, 32)), "", tip.Tip.Timestamp+1)
	h.TxCount, h.TxRoot = chain.TxSummary(nil)
	h.Hash = h.ComputeHash()
	if err := n.SubmitBlock(t.Context(), chain.NewBlock(h, nil)); err != nil {
		t.Fatal(err)
	}
	return h.Hash
}

// logToFile returns a function that reads what the node has logged.
func logToFile(t *testing.T, cfg *node.Config) func() string {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	return func() string {
		text, _ := os.ReadFile(log.Name())
		return string(text)
	}
}

func TestNodeThatWaitsForItsPinSaysSoUntilAPeerHasIt(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Params.InitialDifficulty = 1
	sourceLog := logToFile(t, &cfg)
	source := nodetest.Start(t, cfg)
	cfg.Trust = addEmptyBlock(t, source)
	addEmptyBlock(t, source)

	cfg.DataDir = t.TempDir()
	log := logToFile(t, &cfg)
	n := nodetest.Start(t, cfg)
	nodetest.Await(t, "the advice in the log", func() bool { return strings.Contains(log(), "check the hash") })
	code, why := n.NotSynced()
	isReported := slices.ContainsFunc(n.Checks(), func(c node.Check) bool { return !c.OK && c.Code == code && c.Detail == why })
	if code != "awaits_trust" || !isReported || !strings.Contains(why, cfg.Trust.String()) || !strings.Contains(why, "check the hash") {
		t.Errorf("want a failed check with the hash and advice, got %s: %s, and %+v", code, why, n.Checks())
	}
	if code, _ := n.NoExternalMining(); code != "awaits_trust" {
		t.Errorf("want no mining, got %q", code)
	}
	n.Stop()

	d, err := node.OpenDirectory(cfg, node.ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Incomplete(); !errors.Is(err, node.ErrIncomplete) {
		t.Errorf("want a directory that is not fit for a backup, got %v", err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}

	cfg.Bootstrap = source.Addrs()
	n = nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 2, n)
	nodetest.Await(t, "the end of the wait", func() bool {
		code, _ := n.NotSynced()
		return code == "" && strings.Contains(log(), "reached the trusted block")
	})
	if strings.Contains(sourceLog(), "trusted block") {
		t.Errorf("a node without a pin logs one: %s", sourceLog())
	}
}

func TestInvitationPassesOnNoPin(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Announce = []string{"/ip4/203.0.113.5/tcp/9470"}
	cfg.Reach = false
	cfg.Trust = chain.Hash{1}
	text, _, _, err := nodetest.Start(t, cfg).Admission().Invite(time.Hour, 1)
	token, invalid := invite.Parse(text)
	if err != nil || invalid != nil || token.Trust != (chain.Hash{}) {
		t.Errorf("want an invitation without a trusted block, got %+v, %v, %v", token, err, invalid)
	}
}
