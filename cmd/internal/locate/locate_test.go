package locate

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

var allPurposes = []Purpose{Start, Ask, Verify, Sign, Read, Diagnose, Change}

// forRandomMachines calls check with machines of three directories, each of which may have any chain and a node.
func forRandomMachines(t *testing.T, check func(c testCase)) {
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	for range 3750 {
		c := testCase{facts: Facts{Default: Chain{Dir: "default"}}}
		add := func(line string) {
			c.input += line + "\n"
			if err := c.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		for _, dir := range []string{"default", "a", "b"} {
			chain := pick("", "lan", "union ended", "union ended", "next")
			if chain == "" {
				continue
			}
			add("dir " + dir + " " + chain + pick("", " keys") + pick("", " beside"))
			switch where := pick("stopped", "here", "elsewhere"); {
			case where == "elsewhere", where == "here" && c.facts.AtAddress == nil:
				add("node " + dir + " " + where + pick("", "", " foreign"))
			}
		}
		if c.facts.AtAddress == nil {
			add(pick("#", "#", "somebody", "silence", "unlisted service union ended foreign", "unlisted service next foreign",
				"unlisted north next"))
		}
		add(pick("#", "#", "chosen default", "chosen a", "chosen a implied"))
		if check(c); t.Failed() {
			t.Fatalf("on this machine:\n%s", c.input)
		}
	}
}

func TestEndedLedgerIsNeverTakenInPlaceOfItsSuccessor(t *testing.T) {
	forRandomMachines(t, func(c testCase) {
		hasSuccessor := slices.ContainsFunc(c.facts.Chains(), func(one Chain) bool { return one.ID == "next" })
		for _, p := range allPurposes {
			if !hasSuccessor || p == Start {
				continue
			}
			d := Decide(c.facts, p)
			asked := d.Node
			if asked == nil && d.NoNode == "" {
				asked = c.facts.AtAddress
			}
			if asked != nil && asked.HasEnded {
				t.Errorf("purpose %q asks the ended ledger", p)
			}
			usesDir := p == Read || p == Diagnose || p == Change
			dir := c.facts.Default
			if d.Dir != "" {
				dir = c.find(d.Dir)
			}
			if usesDir && d.Refusal == "" && dir.HasEnded {
				t.Errorf("purpose %q uses the directory of the ended ledger", p)
			}
		}
	})
}

func TestChoiceOfALiveChainEndsAllQuestions(t *testing.T) {
	forRandomMachines(t, func(c testCase) {
		chosen := c.facts.Chosen
		isExplicit := chosen != nil && !c.facts.IsImplied
		if !isExplicit || !chosen.Exists || chosen.HasEnded {
			return
		}
		for _, p := range allPurposes {
			d := Decide(c.facts, p)
			isQuiet := d.Refusal == "" && d.Notice == "" && !d.NamesNode && len(d.Others) == 0
			asksAnother := p != Start && d.NoNode != ChosenStopped && (d.Node == nil || d.Node.Dir != chosen.Dir)
			if !isQuiet || asksAnother || d.Dir != chosen.Dir {
				t.Errorf("purpose %q gets %+v", p, d)
			}
		}
	})
}

func TestImpliedChoiceNeverChangesWhichNodeIsAsked(t *testing.T) {
	forRandomMachines(t, func(c testCase) {
		if !c.facts.IsImplied || !c.facts.Chosen.Exists {
			return
		}
		unchosen := c.facts
		unchosen.Chosen = nil
		unchosen.IsImplied = false
		for _, p := range allPurposes {
			got := Decide(c.facts, p)
			want := Decide(unchosen, p)
			if got.NoNode != want.NoNode || !reflect.DeepEqual(got.Node, want.Node) {
				t.Errorf("purpose %q gets %+v, but without the choice %+v", p, got, want)
			}
		}
	})
}

func TestDecisionIgnoresTheFactsThatItDoesNotAskFor(t *testing.T) {
	forRandomMachines(t, func(c testCase) {
		for _, p := range allPurposes {
			few := c.facts
			switch {
			case !few.NeedsNode(p):
				few.Running = nil
				few.AtAddress = nil
				few.Answer = Nobody
			case few.NeedsOnlyChosenNode():
				few.Running = filter(few.Running, func(n Node) bool { return n.Dir == few.Chosen.Dir })
				few.AtAddress = nil
				few.Answer = Nobody
			case !few.NeedsOtherNodes():
				few.Running = nil
			}
			if all, got := Decide(c.facts, p), Decide(few, p); !reflect.DeepEqual(all, got) {
				t.Errorf("purpose %q gets %+v, but with all facts %+v", p, got, all)
			}
		}
	})
}
