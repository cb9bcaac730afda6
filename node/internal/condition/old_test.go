package condition

import (
	"cmp"
	"slices"
	"testing"
)

// The expressions are those of the node and the API before this table. Each returns the cause that it named.
func TestTableAgreesWithTheOldDeciders(t *testing.T) {
	var withEffects []Cause
	for _, c := range Causes() {
		if c.Row().Effects != 0 {
			withEffects = append(withEffects, c)
		}
	}
	var holds [count]bool
	var probes Probes
	for _, c := range withEffects {
		probes[c] = func() string {
			if holds[c] {
				return "holds"
			}
			return ""
		}
	}
	is := func(c Cause) Cause { // 0 stands for none, so each cause is shifted by one
		if holds[c] {
			return c + 1
		}
		return 0
	}
	renamed := map[string]int{}
	for bits := range 1 << len(withEffects) {
		for i, c := range withEffects {
			holds[c] = bits>>i&1 == 1
		}
		awaitsTrusted := cmp.Or(is(Refetching), is(AwaitsTrust))
		trust := cmp.Or(is(Outdated), is(WrongCopy), awaitsTrusted)
		other := cmp.Or(is(DuplicateKey), is(AwaitsBlocks), trust, is(ClockWrong), is(FutureTip), is(Starting))
		awaits := cmp.Or(is(Outdated), awaitsTrusted)
		for _, old := range []struct {
			name   string
			effect Effect
			named  Cause
		}{
			{"miningPolicy", NoBlocks, cmp.Or(is(WritesPaused), is(CannotSeal), other)},
			{"Withheld", NoVotes, cmp.Or(is(ForeignCopy), is(WrongCopy), is(SignerFails))},
			{"SubmitTransactions", NoTransactions, cmp.Or(is(Refetching), is(Outdated))},
			{"cannotAnswer", NoAnswers, cmp.Or(is(Refetching), is(WrongCopy))},
			{"cannotDeny", NoDenials, is(LostBlocks)},
			{"incomplete", Incomplete, cmp.Or(is(Refetching), is(LostBlocks), awaitsTrusted, is(PartialChain))},
			{"Behind", Behind, cmp.Or(is(WritesPaused), is(Refetching), is(LostBlocks), is(FarBehind), is(Outdated), awaits, is(Conflict), is(Alone), is(RememberedUnreachable))},
			{"status", NotSynced, cmp.Or(is(Refetching), is(CatchingUp), awaits)},
		} {
			found := probes.Why(old.effect)
			if found.Holds() != (old.named != 0) {
				t.Fatalf("%s decides otherwise if these hold: %v", old.name, holds)
			}
			if found.Holds() && found.Cause+1 != old.named {
				renamed[old.name]++
			}
		}
		if metric := holds[CatchingUp] || holds[Outdated]; metric != probes.Why(NotSynced).Holds() && !holds[Refetching] && !holds[AwaitsTrust] {
			t.Fatalf("the metric differs for another than its two known causes: %v", holds)
		}
	}
	for name := range renamed {
		if !slices.Contains([]string{"miningPolicy", "Withheld"}, name) {
			t.Errorf("%s names another cause in %d combinations", name, renamed[name])
		}
	}
	t.Logf("%d combinations; another of the causes that hold is named in %v", 1<<len(withEffects), renamed)
}
