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

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// blockWith returns a block for a chain of difficulty 1, on which every hash is a proof of work.
func blockWith(parent chain.State, note string, txs ...*chain.Transaction) *chain.Block {
	h := parent.NextHeader(chain.AddressOf(make([]byte, 32)), note, parent.Tip.Timestamp+1)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	return chain.NewBlock(h, txs)
}

func addEmptyBlock(t *testing.T, n *nodetest.Node) chain.Hash {
	t.Helper()
	b := blockWith(n.Ledger().Tip(), "")
	if err := n.SubmitBlock(t.Context(), b); err != nil {
		t.Fatal(err)
	}
	return b.Hash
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
	if code != "pin_missing" || !isReported || !strings.Contains(why, cfg.Trust.String()) || !strings.Contains(why, "check the hash") {
		t.Errorf("want a failed check with the hash and advice, got %s: %s, and %+v", code, why, n.Checks())
	}
	if code, _ := n.NoExternalMining(); code != "pin_missing" {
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

func TestPinnedNodeNamesThePeersThatItRefuses(t *testing.T) {
	cfg, first, _ := pinnedDirectory(t)
	other := cfg
	other.DataDir = ""
	rival := nodetest.Start(t, other)
	for range 3 {
		if err := rival.SubmitBlock(t.Context(), blockWith(rival.Ledger().Tip(), "rival")); err != nil {
			t.Fatal(err)
		}
	}
	log := logToFile(t, &cfg)
	cfg.Bootstrap = rival.Addrs()
	n := nodetest.Start(t, cfg)
	nodetest.Await(t, "the warning in the log", func() bool { return strings.Contains(log(), rival.ID()+" at height 3") })
	isNamed := slices.ContainsFunc(n.Warnings(), func(c node.Check) bool { return c.Code == "pin_split" && strings.Contains(c.Detail, rival.ID()) })
	if code, _ := n.CutOff(); code != "pin_split" || !isNamed {
		t.Errorf("want the node cut off by its pin, got %q and %+v", code, n.Warnings())
	}
	if code, why := n.NoExternalMining(); code != "" {
		t.Errorf("the node does not mine: %s", why)
	}

	other.Trust = first
	other.Bootstrap = n.Addrs()
	follower := nodetest.Start(t, other)
	nodetest.Await(t, "a peer on the pinned chain", func() bool { code, _ := n.CutOff(); return code == "" })
	nodetest.AwaitHeight(t, 2, follower)
	if refused := n.RefusedByPin(); len(refused) != 1 || refused[0].ID.String() != rival.ID() {
		t.Errorf("want only the rival refused, got %+v", refused)
	}
}

func TestDeepReorgIsANoteWithTheHashToPin(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Params.InitialDifficulty = 1
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	var old chain.Hash
	for range client.SettledConfirmations {
		old = addEmptyBlock(t, n)
	}
	rival := n.Rules().GenesisState()
	for range client.SettledConfirmations + 1 {
		b := blockWith(rival, "rival")
		rival = rival.Extend(&b.Header)
		if err := n.SubmitBlock(t.Context(), b); err != nil {
			t.Fatal(err)
		}
	}
	fixOf := func(checks []node.Check) string {
		if i := slices.IndexFunc(checks, func(c node.Check) bool { return c.Code == "deep_reorg" }); i >= 0 {
			return checks[i].Fix
		}
		return ""
	}
	if fix := fixOf(n.Notes()); !strings.HasSuffix(fix, "--trust "+old.String()) || fixOf(slices.Concat(n.Checks(), n.Warnings())) != "" {
		t.Errorf("want only a note with the old tip, got %q", fix)
	}
	n.Stop()
	if fix := fixOf(node.DryRun(cfg)); !strings.HasSuffix(fix, old.String()) {
		t.Errorf("at the stopped node, got %q", fix)
	}

	cfg.Trust = old
	n = nodetest.Start(t, cfg)
	notes := n.Notes()
	n.Stop()
	for _, fix := range []string{fixOf(notes), fixOf(node.DryRun(cfg))} {
		if fix == "" || strings.Contains(fix, "--trust") {
			t.Errorf("want no advice to return to the branch that the pin has left, got %q", fix)
		}
	}
}
