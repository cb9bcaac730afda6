package guard_test

import (
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

func TestGuardRefusesAndCollectsTheUnnamedRecoveries(t *testing.T) {
	all := []chain.Hash{{1}, {2}, {3}}
	task, outer := guard.Only(t.Context(), all[1])
	part, inner := guard.Only(task)
	want := []chain.Hash{{1}, {3}}
	for range 2 {
		if got := guard.Refused(part, all); !slices.Equal(got, want) {
			t.Errorf("want a part of the task to refuse %v, got %v", want, got)
		}
	}
	if !slices.Equal(outer.Unnamed(), want) || inner.Unnamed() != nil {
		t.Errorf("want only the task to report %v, got %v and %v", want, outer.Unnamed(), inner.Unnamed())
	}
}

func TestPartOfATaskAddsItsRecoveriesOnlyForItself(t *testing.T) {
	all := []chain.Hash{{1}, {2}, {3}}
	task, _ := guard.Only(t.Context(), all[0])
	part, _ := guard.Only(task, all[1])
	if got := guard.Refused(part, all); !slices.Equal(got, all[2:]) {
		t.Errorf("want the part to refuse %v, got %v", all[2:], got)
	}
	if got := guard.Refused(task, all); !slices.Equal(got, all[1:]) {
		t.Errorf("want the task to refuse %v, got %v", all[1:], got)
	}
}

func TestOnlyAGuardedContextRefusesRecoveries(t *testing.T) {
	adopted := []chain.Hash{{1}}
	if got := guard.Refused(t.Context(), adopted); got != nil {
		t.Errorf("a plain read refuses %v", got)
	}
	if got := guard.Refused(guard.OnlyTrusted(guard.AcceptAll(t.Context())), adopted); got != nil {
		t.Errorf("a writer that accepts all refuses %v", got)
	}
	if got := guard.Refused(guard.OnlyTrusted(t.Context()), adopted); !slices.Equal(got, adopted) {
		t.Errorf("want a writer to refuse %v, got %v", adopted, got)
	}
}
