package node

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// openWith returns a node without peers that mines, and in which a probe finds a cause.
func openWith(t *testing.T, cause condition.Cause) *Node {
	cfg := DefaultConfig()
	cfg.MDNS, cfg.Mine, cfg.MineAlone = false, true, true
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	n.conditions[cause] = func() string { return "the cause holds" }
	return n
}

func gaugeOf(t *testing.T, from prometheus.Gatherer, name string) float64 {
	families, err := from.Gather()
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatal(errors.Join(err, errors.New("there is no metric "+name)))
	return 0
}

func TestEachCauseWithAnEffectHasAProbe(t *testing.T) {
	n := openWith(t, condition.Starting)
	for _, cause := range condition.Causes() {
		if row := cause.Row(); (row.Effects != 0 || row.Fix != "") && n.conditions[cause] == nil {
			t.Errorf("cause %d with the code %q has no probe", cause, row.Code)
		}
	}
}

func TestNodeThatCannotFollowItsChainIsNotSynced(t *testing.T) {
	for _, cause := range []condition.Cause{
		condition.CatchingUp, condition.Outdated,
		condition.Refetching,
		condition.AwaitsTrust,
		condition.LostBlocks,
		condition.Conflict,
		condition.WrongCopy,
	} {
		n := openWith(t, cause)
		code, _ := n.NotSynced()
		if metric := gaugeOf(t, n.Metrics(), "lp2pnode_synced"); code != cause.Row().Code || metric != 0 {
			t.Errorf("%s: want its code and the metric 0, got %q and %g", cause.Row().Code, code, metric)
		}
	}
}

func TestNodeWithAWrongStateTakesNoTransactions(t *testing.T) {
	for _, cause := range []condition.Cause{
		condition.Refetching, condition.Outdated,
		condition.WrongCopy,
	} {
		n := openWith(t, cause)
		if err := n.SubmitTransaction(t.Context(), n.Rules().Sign(chain.Transaction{Data: "a record"}, make([]byte, 32))); !errors.Is(err, chain.ErrWritesPaused) {
			t.Errorf("%s: want a refusal, got %v", cause.Row().Code, err)
		}
	}
}

func TestMiningPolicyDoesNotCompareTheClocks(t *testing.T) {
	n := openWith(t, condition.ClockWrong)
	if n.policy.update() {
		t.Error("the policy has asked for a new comparison")
	}
	n.lastClock.Store(&Clock{Wrong: true, Warning: "this clock is wrong"})
	if !n.policy.update() {
		t.Error("the policy ignores the last comparison")
	}
}

// It mines and has no bootstrap entries, so it would otherwise be alone on purpose.
func TestNodeThatStaysOutOfTheNetworkIsBehind(t *testing.T) {
	if code, _ := openWith(t, condition.DuplicateKey).Behind(t.Context()); code != "no_peers" {
		t.Errorf("want no_peers, got %q", code)
	}
}

func TestNodeWithAWrongCopyIsBehind(t *testing.T) {
	if code, _ := openWith(t, condition.WrongCopy).Behind(t.Context()); code != "store_wrong" {
		t.Errorf("want store_wrong, got %q", code)
	}
}
