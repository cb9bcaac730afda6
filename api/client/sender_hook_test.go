package client_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

type noJournal struct{}

func (noJournal) Signed([]sendhook.Signed) error { return nil }

func TestQuietCallReportsARecordWhileOthersWait(t *testing.T) {
	n := newTestNode(t)
	first := send(t, n.sender(client.SenderConfig{}), noWait, "first")[0].Transaction
	n.mine(client.SettledConfirmations)
	hooks := []*sendhook.Hook{{Earlier: first, Quiet: time.Hour}, {}}
	var reported []sendhook.Recorded
	sent, err := n.sender(client.SenderConfig{}).Send(sendhook.With(t.Context(), hooks...), n.mining(func(chain.Hash) {
		reported = append(reported, hooks[0].Recorded, hooks[1].Recorded)
	}), records("first", "second")...)
	want := sendhook.Recorded{ID: first.ID(), Block: sent[0].Location.Block, Height: 1}
	if err != nil || reported[0] != want || reported[1] != (sendhook.Recorded{}) {
		t.Errorf("want only %+v, got %+v, %v", want, reported, err)
	}
	n.want("first", "second")
}

// After a refusal, the owner of the journal would sign its request again.
func TestJournalledRecordOfAnOutsideKeyAcceptsItsReplacement(t *testing.T) {
	n, dir := newTestNode(t), t.TempDir()
	ctx := sendhook.With(t.Context(), &sendhook.Hook{Journal: noJournal{}})
	sent, err := n.outside(outsideKey{}, dir).Send(ctx, n.mining(func(id chain.Hash) {
		if _, err := n.outside(outsideKey{}, dir).Replace(t.Context(), noWait, id, 5); err != nil {
			t.Error(err)
		}
	}), records("x")...)
	if sent[0].State != client.SendRecorded || sent[0].Transaction.Fee != 5 {
		t.Errorf("want the replacement, got %s, %v", sent[0].State, err)
	}
	n.want("x")
}

func TestOnlyABatchThatJournalsHoldWhollyIsAnUnsyncedCopy(t *testing.T) {
	n := newTestNode(t)
	journalled := func() *sendhook.Hook { return &sendhook.Hook{Journal: noJournal{}} }
	for name, c := range map[string]struct {
		hooks  []*sendhook.Hook
		isCopy bool
	}{
		"a command":         {nil, false},
		"two request keys":  {[]*sendhook.Hook{journalled(), journalled()}, true},
		"one without a key": {[]*sendhook.Hook{journalled(), {}}, false},
	} {
		dir := t.TempDir()
		_, err := n.sender(client.SenderConfig{Dir: dir}).Send(sendhook.With(t.Context(), c.hooks...), noWait, records("a", "b")...)
		files, _ := filepath.Glob(filepath.Join(dir, "*", "*.jsonl"))
		if err != nil || len(files) != 1 || strings.HasSuffix(files[0], ".copy.jsonl") != c.isCopy {
			t.Errorf("%s: got %q, %v", name, files, err)
		}
	}
}
