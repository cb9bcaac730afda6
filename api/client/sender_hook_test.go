package client_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

type noJournal struct{}

func (noJournal) Signed([]sendhook.Signed) error { return nil }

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
