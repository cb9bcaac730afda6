package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
)

func TestHistoryWithARevertedPaymentSaysIfTheSearchWasIncomplete(t *testing.T) {
	var h accountHistory
	for _, row := range []struct{ isReverted, isIncomplete, hasMore, want bool }{
		{true, true, false, true},
		{true, false, false, false},
		{true, true, true, false},
		{false, true, false, false},
	} {
		h.MayLackReverted = row.isIncomplete
		notes := strings.Join(historyNotes(h, []payments.Entry{{IsReverted: row.isReverted}}, row.hasMore), "\n")
		if strings.Contains(notes, "may have reverted more") != row.want {
			t.Errorf("%+v: got %q", row, notes)
		}
	}
}
