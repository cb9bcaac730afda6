package node_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// pinnedDirectory returns the settings of a stopped node that has two blocks and has pinned the first, and their hashes.
func pinnedDirectory(t *testing.T) (cfg node.Config, first, second chain.Hash) {
	t.Helper()
	cfg = nodetest.Config()
	cfg.Params.InitialDifficulty = 1
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	first, second = addEmptyBlock(t, n), addEmptyBlock(t, n)
	n.Stop()
	pinned := cfg
	pinned.Trust = first
	pinAtStart(t, pinned)
	return cfg, first, second
}

// pinAtStart opens and closes a node, and returns its pin.
func pinAtStart(t *testing.T, cfg node.Config) chain.Hash {
	t.Helper()
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	pin, _ := n.Ledger().Pin()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return pin.Hash
}

func TestOnlyAPinThatWasReachedOutlastsARestart(t *testing.T) {
	cfg, first, second := pinnedDirectory(t)
	mistyped := chain.Hash{1}
	for i, step := range []struct {
		trust chain.Hash
		unpin bool
		want  chain.Hash
	}{{want: first}, {trust: mistyped, want: mistyped}, {want: first}, {trust: second, want: second}, {want: second}, {unpin: true}, {}, {unpin: true}} {
		cfg.Trust = step.trust
		cfg.Unpin = step.unpin
		if got := pinAtStart(t, cfg); got != step.want {
			t.Errorf("start %d: want the pin %s, got %s", i, step.want, got)
		}
	}
}

func TestPinDoesNotOutlastItsChain(t *testing.T) {
	for name, begin := range map[string]func(node.Config) error{
		"a start": func(node.Config) error { return nil },
		"a join":  func(cfg node.Config) error { return node.Join(cfg.FS, cfg.DataDir, cfg.Params, nil) },
	} {
		cfg, _, _ := pinnedDirectory(t)
		cfg.FS = vfs.Default
		if err := errors.Join(os.RemoveAll(filepath.Join(cfg.DataDir, "chain")), os.Remove(filepath.Join(cfg.DataDir, node.GenesisFile))); err != nil {
			t.Fatal(err)
		}
		cfg.Params.ChainID = "another"
		if err := begin(cfg); err != nil {
			t.Fatal(err)
		}
		if first, second := pinAtStart(t, cfg), pinAtStart(t, cfg); first != (chain.Hash{}) || second != first {
			t.Errorf("after %s, another chain has the pins %s and %s", name, first, second)
		}
	}
}

func TestPinOutlastsTheLossOfItsStore(t *testing.T) {
	cfg, first, _ := pinnedDirectory(t)
	if err := os.RemoveAll(filepath.Join(cfg.DataDir, "chain")); err != nil {
		t.Fatal(err)
	}
	if got := pinAtStart(t, cfg); got != first {
		t.Errorf("want the pin %s, got %s", first, got)
	}
}

func TestSnapshotHasThePin(t *testing.T) {
	cfg, first, _ := pinnedDirectory(t)
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	n := nodetest.Start(t, cfg)
	_, err := n.Snapshot(t.Context(), snapshot, nil)
	n.Stop()
	cfg.DataDir = t.TempDir()
	_, errRestore := node.Restore(t.Context(), vfs.Default, snapshot, cfg.DataDir, nil)
	if err := errors.Join(err, errRestore); err != nil {
		t.Fatal(err)
	}
	if got := pinAtStart(t, cfg); got != first {
		t.Errorf("want the pin %s, got %s", first, got)
	}
}

func TestPinLeavesTheTrustedBlockOfTheNextChainAlone(t *testing.T) {
	cfg, _, second := pinnedDirectory(t)
	invited := chain.Hash{7}
	if err := node.SaveTrust(vfs.Default, cfg.DataDir, invited); err != nil {
		t.Fatal(err)
	}
	cfg.Trust = second
	pinAtStart(t, cfg)
	if text, err := os.ReadFile(filepath.Join(cfg.DataDir, "trust.txt")); string(text) != invited.String()+"\n" {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestDamagedPinStopsTheNodeButNoBackup(t *testing.T) {
	for _, text := range []string{"", "damaged", chain.Hash{}.String()} {
		cfg, _, _ := pinnedDirectory(t)
		if err := os.WriteFile(filepath.Join(cfg.DataDir, "pin.txt"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := node.Open(cfg); !errors.Is(err, nodeerr.ErrPinFile) {
			t.Errorf("%q: want a refusal with advice, got %v", text, err)
		}
		if !slices.ContainsFunc(node.DryRun(cfg), func(c node.Check) bool { return !c.OK && strings.Contains(c.Detail, "pin.txt") }) {
			t.Errorf("%q: the dry run does not name the file", text)
		}
		d, err := node.OpenDirectory(cfg, node.ReadOnly)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		cfg.Unpin = true
		pinAtStart(t, cfg)
	}
}

func TestUnpinIsRefusedWithValidatorsOrWithAPin(t *testing.T) {
	for want, change := range map[string]func(*node.Config){
		"has validators": func(cfg *node.Config) { cfg.Params.Validators = chain.Validators{chain.AddressOf(make([]byte, 32)): 1} },
		"both":           func(cfg *node.Config) { cfg.Trust = chain.Hash{1} },
	} {
		cfg := nodetest.Config()
		cfg.Unpin = true
		change(&cfg)
		if _, err := node.Open(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

func TestFollowWaitsForThePinAndSkipsTheRefusedBranch(t *testing.T) {
	cfg, _, _ := pinnedDirectory(t)
	other := cfg
	other.DataDir = ""
	source := nodetest.Start(t, other)
	pinned := blockWith(source.Ledger().Tip(), "pinned")
	cfg.Trust = pinned.Hash
	n := nodetest.Start(t, cfg)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.AwaitPin(ended); !errors.Is(err, context.Canceled) {
		t.Errorf("want the wait to end with its context, got %v", err)
	}
	first := make(chan chain.Step)
	go func() {
		for step := range n.Follow(t.Context(), chain.Cursor{}) {
			first <- step
			return
		}
	}()
	if err := source.SubmitBlock(t.Context(), pinned); err != nil {
		t.Fatal(err)
	}
	cfg.Bootstrap = source.Addrs()
	if err := n.Reload(cfg); err != nil {
		t.Fatal(err)
	}
	if step := <-first; step.Block == nil || step.Block.Hash != pinned.Hash {
		t.Errorf("want the pinned block first, got %+v", step)
	}
}

func TestRemovalOfAPinIsLoggedAndNotAdvisedForATypo(t *testing.T) {
	cfg, first, _ := pinnedDirectory(t)
	log := logToFile(t, &cfg)
	adviceFor := func(mistyped chain.Hash) string {
		cfg := cfg
		cfg.Trust = mistyped
		n := nodetest.Start(t, cfg)
		defer n.Stop()
		_, why := n.NotSynced()
		return why
	}
	if why := adviceFor(chain.Hash{1}); !strings.Contains(why, "restart without --trust") || strings.Contains(why, "none") {
		t.Errorf("beside a pin that was reached, got %q", why)
	}
	unpinned := cfg
	unpinned.Unpin = true
	pinAtStart(t, unpinned)
	pinAtStart(t, unpinned)
	if strings.Count(log(), "removing the pin") != 1 || !strings.Contains(log(), first.String()) {
		t.Errorf("want one line about the removal, got %s", log())
	}
	if why := adviceFor(chain.Hash{1}); !strings.Contains(why, "--trust none") {
		t.Errorf("without another pin, got %q", why)
	}
}
