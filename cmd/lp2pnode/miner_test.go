package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/rivo/uniseg"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/minershares"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestSharesOfACrowdFitAScreen(t *testing.T) {
	shares := minershares.Shares{Blocks: 100, FromHeight: 1, ToHeight: 100}
	for i := range 50 {
		shares.Miners = append(shares.Miners, minershares.Miner{
			Address: chain.Address("12D3KooW" + strings.Repeat("x", 43) + string(rune('a'+i%11))), IsOwn: i == 49,
			Name:   "\x1b[2J\n<b>" + strings.Repeat("上海 ", 20),
			Blocks: 2, Share: 0.02, LastHeight: uint64(100 - i), LastTimestamp: uint64(time.Now().Add(-47 * time.Hour).UnixMilli()),
		})
	}
	s := healthyMiner()
	s.Mining, s.MiningPaused = false, "waiting for a known peer of the last run, for at most a minute (to produce blocks at once, start with --mine-alone)"
	got := printedAt(80, func(out *printer) {
		printMining(out, s)
		printShares(out, shares, nil, false)
	})
	lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n")
	for _, line := range lines {
		if uniseg.StringWidth(line) > 80 || strings.Contains(line, "\x1b") {
			t.Errorf("the line %q is too wide or has an escape", line)
		}
	}
	sum := strings.Join(strings.Fields(lines[len(lines)-1]), " ")
	if len(lines) > 22 || !strings.Contains(got, "(this node)") || !strings.HasPrefix(sum, "37 others 74 74.0 %") {
		t.Errorf("want a screen with the own row and the sum of the others, got\n%s", got)
	}
	if piped := printedAt(0, func(out *printer) { printShares(out, shares, nil, true) }); strings.Count(piped, "%") != 50 || !strings.Contains(piped, "VALIDATOR") {
		t.Errorf("want all validators in a pipe, got\n%s", piped)
	}
}

func TestMinerWithoutANameIsShownWithItsLastNote(t *testing.T) {
	shares := minershares.Shares{Blocks: 3, Miners: []minershares.Miner{
		{Address: "A", Name: "anna", LastData: "hello"}, {Address: "B", LastData: `be"n`}, {Address: "C"},
	}}
	got := printedAt(80, func(out *printer) { printShares(out, shares, nil, false) })
	if !regexp.MustCompile(`\nA .* anna\nB .* "be\\"n"\nC .* -\n$`).MatchString(got) {
		t.Errorf("want a name, a quoted note and a dash, got\n%s", got)
	}
}

func TestMinerOfANewNodeSaysThatItWaitsForItsPeer(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) {
		cfg.Mine = true
		cfg.MineAlone = false
		cfg.Bootstrap = []string{"127.0.0.1:1"}
	})
	nodetest.Run(t, d.node)
	nodetest.Await(t, "the miner to wait", func() bool {
		return d.node.Incomplete() != nil && strings.Contains(d.node.Miner().State().Reason, "known peer")
	})
	d.want("miner", exitSuccess, "^mining +paused: waiting for a known peer.*none yet")
}
