package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// withLab runs f with a new lab in virtual time. Keys and the order of goroutines differ in each run, so
// a test must pass with any luck of the miners.
func withLab(t *testing.T, cfg Config, f func(*testing.T, *Lab)) {
	t.Helper()
	cfg.Interval = time.Second
	synctest.Test(t, func(t *testing.T) {
		l, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := l.Close(); err != nil {
				t.Error(err)
			}
		}()
		if err := l.Open(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * cfg.Interval) // the nodes connect
		f(t, l)
	})
}

// do carries out an action, and returns what happened.
func do(t *testing.T, l *Lab, action, node string) string {
	t.Helper()
	e, err := l.Do(t.Context(), action, node)
	if err != nil {
		t.Fatalf("%s: %v", action, err)
	}
	t.Logf("%s: %s", action, e.Text)
	return e.Text
}

func until(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if err := await(t.Context(), what, ok); err != nil {
		t.Fatal(err)
	}
}

func requireWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("want %q in %q", w, text)
		}
	}
}

func TestSplitNetworkJoinsWithinSeconds(t *testing.T) {
	withLab(t, Config{Nodes: 6}, func(t *testing.T, l *Lab) {
		requireWords(t, do(t, l, "split", ""), "ann, ben and chloe can no longer reach dmitri, emre and fatima")
		// Branches with equal work stay until the next block, which can take any time. So only ann goes on.
		nodes := l.online()
		setPower(nodes[1:], 0)
		setPower(nodes[:1], 6*hashPower)
		until(t, "a heavier branch", func() bool { return leads(nodes[0], nodes[3:]) })
		text := do(t, l, "join", "")
		requireWords(t, text, "dmitri, emre and fatima dropped", "more work", "returns to the mempool")
		var seconds float64
		if _, err := fmt.Sscanf(text, "One chain again after %f s.", &seconds); err != nil || seconds > 5 {
			t.Errorf("want one chain within 5 s, got %q", text)
		}
		requireWords(t, do(t, l, "spend", ""), "got the 10 coins")
		requireWords(t, do(t, l, "add", ""), "george had all ")
	})
}

func TestJoinCreditsTheValidatorsIfTheHeavierBranchLoses(t *testing.T) {
	withLab(t, Config{Nodes: 4, Validators: true}, func(t *testing.T, l *Lab) {
		quorum, alone := l.online()[:3], l.online()[3]
		l.partition(alone)
		setPower([]*host{alone}, 8*hashPower)
		until(t, "a final block that the last node lacks", func() bool {
			final := quorum[0].ledger().Final()
			return final.Height > 0 && !alone.has(final.Cursor)
		})
		setPower(quorum, 0)
		until(t, "a heavier branch", func() bool { return leads(alone, quorum) })
		setPower([]*host{alone}, 0)
		requireWords(t, do(t, l, "join", ""), "dmitri dropped", "whose branch the validators have voted for")
	})
}

func TestMajorityRewritesOnlyAChainWithoutValidators(t *testing.T) {
	withLab(t, Config{Nodes: 4}, func(t *testing.T, l *Lab) {
		requireWords(t, do(t, l, "cheat", ""), "The fraud worked.")
	})
	withLab(t, Config{Nodes: 4, Validators: true}, func(t *testing.T, l *Lab) {
		requireWords(t, do(t, l, "cheat", ""), "The fraud failed.", "final")
	})
}

func TestScenarioNamesItsMistakes(t *testing.T) {
	defaults := Config{Nodes: 6, Interval: 3 * time.Second}
	cfg, steps, err := ParseScenario([]byte("nodes = 4\n[[step]]\nwait = \"2s\"\ndo = \"slow\"\nnode = \"ben\"\n"), defaults)
	if err != nil || cfg.Nodes != 4 || cfg.Interval != defaults.Interval || len(steps) != 1 || steps[0].Node != "ben" {
		t.Errorf("got %+v, %+v, %v", cfg, steps, err)
	}
	for text, want := range map[string]string{
		"[[step]]\ndo = \"explode\"":             "unknown action \"explode\": want one of split, join",
		"[[step]]\ndo = \"split\"\nwait = \"5\"": "step 1: wait",
		"nodes = 4":                              "there are no steps",
		"nodes = 3.5":                            "scenario.Nodes of type int",
		"knots = 4":                              "knots",
		"interval = \"x\"":                       "interval",
	} {
		if _, _, err := ParseScenario([]byte(text), defaults); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want an error with %q, got %v", text, want, err)
		}
	}
}

func TestRestartedNodeStaysOnItsSide(t *testing.T) {
	withLab(t, Config{Nodes: 3}, func(t *testing.T, l *Lab) {
		do(t, l, "split", "")
		for _, name := range []string{"ben", "chloe"} {
			requireWords(t, do(t, l, "stop", name), "has stopped")
			requireWords(t, do(t, l, "stop", name), "runs again")
		}
		requireWords(t, do(t, l, "join", ""), "One chain again")
	})
}

func TestActionsWithStoppedValidators(t *testing.T) {
	withLab(t, Config{Nodes: 4, Validators: true}, func(t *testing.T, l *Lab) {
		refused := func(action, why string) {
			t.Helper()
			_, err := l.Do(t.Context(), action, "")
			requireWords(t, fmt.Sprint(err), why)
		}
		requireWords(t, do(t, l, "stop", "dmitri"), "3 of 4 validators", "still become final")
		ann := l.online()[0].ledger()
		height := ann.Tip().Tip.Height
		until(t, "a new final block", func() bool { return ann.Final().Height > height })
		refused("cheat", "only 2 of 4 validators run")
		requireWords(t, do(t, l, "stop", "chloe"), "no block becomes final")
		requireWords(t, do(t, l, "split", ""), "ann can no longer reach ben")
		refused("split", "join it first")
		do(t, l, "stop", "ben")
		do(t, l, "join", "")
		for _, action := range []string{"split", "cheat", "spend"} {
			refused(action, "only one node runs")
		}
	})
}

func TestStatePrefersFinalBlocksToWork(t *testing.T) {
	withLab(t, Config{Nodes: 4, Validators: true}, func(t *testing.T, l *Lab) {
		honest, attacker := l.online()[:3], l.online()[3]
		l.partition(attacker)
		ann := honest[0].ledger()
		fork := ann.Tip().Tip.Height + 1
		until(t, "a final block in the honest chain", func() bool { return ann.Tip().Final.Height > fork })
		setPower(honest, 0)
		attacker.power.Set(10 * hashPower)
		until(t, "a heavier secret chain", func() bool { return leads(attacker, honest) })
		s, err := l.State()
		if err != nil {
			t.Fatal(err)
		}
		info, err := ann.Store().BlockInfo(s.Tip)
		if err != nil || attacker.has(chain.Cursor{Height: info.Header.Height, Hash: s.Tip}) || !s.Nodes[3].Side {
			t.Errorf("want the attacker on a side branch, got tip %s and %+v, %v", s.Tip, s.Nodes, err)
		}
	})
}

func TestPlayWaitsAndEndsAtAFailedStep(t *testing.T) {
	withLab(t, Config{Nodes: 2}, func(t *testing.T, l *Lab) {
		var events []Event
		steps := []Step{{Do: "slow"}, {Wait: 3 * time.Second, Do: "slow", Node: "ben"}, {Do: "stop", Node: "ann"}, {Do: "add"}}
		err := l.Play(t.Context(), steps, func(e Event) { events = append(events, e) })
		requireWords(t, fmt.Sprint(err), "stop: ann serves this page")
		if len(events) != 2 || events[1].At.Sub(events[0].At) != 3*time.Second {
			t.Fatalf("want two events with 3 s between them, got %+v", events)
		}
		requireWords(t, events[0].Text, "ben carries only 20 kbit/s")
		requireWords(t, events[1].Text, "ben is fast again")
	})
}

func TestForgedBlockIsDroppedAgainAndAgain(t *testing.T) {
	withLab(t, Config{Nodes: 3}, func(t *testing.T, l *Lab) {
		for range 3 { // the second block from one sender would ban it
			requireWords(t, do(t, l, "forge", ""), "It reached ann, ben and chloe", "rule “hash”")
		}
		do(t, l, "split", "")
		requireWords(t, do(t, l, "forge", ""), "It reached ann and ben,")
		s, err := l.State()
		if err != nil || len(s.Nodes) != 3 {
			t.Fatalf("want the three nodes without the forger, got %+v, %v", s.Nodes, err)
		}
		for i, want := range []uint64{4, 4, 3} {
			h := l.hosts[i]
			if got := h.rejectedHashes(); got != want || s.Nodes[i].Rejected != (want == 4) || len(h.node.Network().Bans()) > 0 {
				t.Errorf("%s: want %d rejected blocks and no ban, got %d, %+v, %v", h.name, want, got, s.Nodes[i], h.node.Network().Bans())
			}
		}
		for _, b := range s.Blocks {
			if b.Height > 0 && !slices.ContainsFunc(s.Nodes, func(n NodeState) bool { return n.ID == b.Miner }) {
				t.Errorf("a node has stored the forgery %+v", b)
			}
		}
		requireWords(t, do(t, l, "join", ""), "One chain again")
	})
}
