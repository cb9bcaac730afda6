package node_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func addresses(count int) map[chain.Address]uint64 {
	list := map[chain.Address]uint64{}
	for range count {
		list[keys.Generate().Address()] = 1
	}
	return list
}

func withSchedule(p *chain.Params) {
	p.Consensus = "authority"
	p.InitialDifficulty = 1
	p.RetargetWindow = 0
	p.Validators = addresses(4)
}

func staked(p *chain.Params) {
	withSchedule(p)
	p.Consensus = "stake"
	p.MinBond = 1
	p.EpochBlocks = 8640
	p.UnbondingBlocks = 14 * p.EpochBlocks
}

func TestBoundsAdmitUsualChainsAndNameTheCostlyField(t *testing.T) {
	mined := func(*chain.Params) {}
	for _, row := range []struct {
		base, change func(*chain.Params)
		refused      string
	}{
		{mined, mined, ""},
		{withSchedule, withSchedule, ""},
		{staked, staked, ""},
		{mined, func(p *chain.Params) { p.BlockIntervalMS, p.InitialDifficulty = 5000, 30_000 }, ""}, // the cluster's miners
		{withSchedule, func(p *chain.Params) { p.BlockIntervalMS = 200 }, ""},                        // and its validators
		{mined, func(p *chain.Params) { p.RetargetWindow = 0 }, ""},
		{staked, func(p *chain.Params) { p.EpochBlocks, p.UnbondingBlocks = 100_000, 1_400_000 }, ""},
		{mined, func(p *chain.Params) { p.Allocations = addresses(1000) }, ""},

		{mined, func(p *chain.Params) { p.Allocations = addresses(3000) }, "size of its genesis file"},
		{mined, func(p *chain.Params) { p.BlockIntervalMS = 499 }, "block_interval_ms is 499, below 500"},
		{withSchedule, func(p *chain.Params) { p.BlockIntervalMS = 199 }, "block_interval_ms"},
		{mined, func(p *chain.Params) { p.RetargetWindow, p.InitialDifficulty = 0, 1<<24-1 }, "fixed initial_difficulty"},
		{mined, func(p *chain.Params) { p.InitialDifficulty = 1 << 50 }, "initial_difficulty"},
		{mined, func(p *chain.Params) { p.RetargetWindow = 1000 }, "retarget_window is 1000, above 60"},
		{withSchedule, func(p *chain.Params) { p.MaxBlockBytes = 8 << 20 }, "max_block_bytes"},
		{mined, func(p *chain.Params) { p.Validators = addresses(33) }, "validators"},
		{staked, func(p *chain.Params) { p.EpochBlocks = 1 }, "epoch_blocks"},
		{staked, func(p *chain.Params) { p.UnbondingBlocks = 10_000_000 }, "unbonding_blocks"},
	} {
		p := node.LANParams()
		row.base(&p)
		row.change(&p)
		if err := p.Check(); err != nil {
			t.Fatal(err)
		}
		err := openchain.CheckBounds(p)
		isNamed := errors.Is(err, openchain.ErrBeyondBounds) && strings.Contains(err.Error(), row.refused)
		if row.refused == "" && err != nil || row.refused != "" && !isNamed {
			t.Errorf("%.400s: want the refusal %q, got %v", p.Canonical(), row.refused, err)
		}
	}
	if fields := reflect.TypeFor[chain.Params]().NumField(); fields != 16 {
		t.Errorf("a genesis file now has %d fields: decide in bounds.go what the new one can cost", fields)
	}
}

// TestDifficultyWithinTheBoundsSoonFitsANewcomer lets a fast core mine after histories at the lowest difficulty.
func TestDifficultyWithinTheBoundsSoonFitsANewcomer(t *testing.T) {
	const hashesPerMS, minuteMS = 40_000, 60_000
	for _, interval := range []uint64{500, 10_000, 86_400_000} {
		for _, history := range []int{0, 100} {
			p := node.LANParams()
			p.BlockIntervalMS = interval
			p.InitialDifficulty = 1
			p.RetargetWindow = 60
			if err := openchain.CheckBounds(p); err != nil {
				t.Fatal(err)
			}
			headers := []chain.HeaderInfo{{Difficulty: 1}}
			now := uint64(0)
			for range history {
				now += 12 * interval
				headers = append(headers, chain.HeaderInfo{Timestamp: now, Difficulty: 1})
			}
			for end := now + minuteMS; now < end; {
				difficulty := chain.Difficulty(p, uint64(len(headers)-1), headers, now)
				now += 1 + difficulty/hashesPerMS
				headers = append(headers, chain.HeaderInfo{Timestamp: now, Difficulty: difficulty})
			}
			if extra := len(headers) - history - int(minuteMS/interval); extra > 250 {
				t.Errorf("interval %d ms, %d earlier blocks: %d blocks too many in the first minute", interval, history, extra)
			} else {
				t.Log(interval, history, extra)
			}
		}
	}
}

func TestLargeGenesisFileIsReadOnlyIfTheUserHasOne(t *testing.T) {
	large := startOpenChain(t, "large", func(cfg *node.Config) { cfg.Params.Allocations = addresses(3000) })
	small := startOpenChain(t, "small", unchanged)
	entries, err := bootstrap.ParseEntries([]string{large.Addrs()[0], small.Addrs()[0]})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openchain.Fetch(t.Context(), entries, "test", time.Minute); !errors.Is(err, openchain.ErrBeyondBounds) {
		t.Errorf("want a refusal of the first entry's chain, got %v", err)
	}
	found, err := openchain.Fetch(t.Context(), entries, "test", time.Minute, large.Rules().Params)
	if err != nil || found.Params.ChainID != "large" {
		t.Errorf("want the chain that the user has, got %q, %v", found.Params.ChainID, err)
	}
}
