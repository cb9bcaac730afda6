package audit

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// ledgerEnd is the time of the last block of a ledger that has ended. It is zero unless a node has proved that.
type ledgerEnd time.Time

// endOf fails if the node claims an end that it cannot prove.
func endOf(ctx context.Context, node *client.Client, status *client.Status) (ledgerEnd, error) {
	last, err := node.ProvedEnd(ctx, status)
	if last == nil {
		return ledgerEnd{}, err
	}
	return ledgerEnd(time.UnixMilli(int64(last.Timestamp)).UTC()), nil
}

func (e ledgerEnd) isKnown() bool { return !time.Time(e).IsZero() }

// checkPeriod warns of a period that reaches beyond the end, because what happened then may be in a later ledger.
func (e ledgerEnd) checkPeriod(p Period, all *findings) {
	if e.isKnown() && (p.Until.IsZero() || p.Until.After(time.Time(e))) {
		all.add(record.Valid, record.CodeLedgerEnded, Finding{Since: time.Time(e)})
	}
}

func (e ledgerEnd) describe() []string {
	if !e.isKnown() {
		return nil
	}
	return []string{fmt.Sprintf("The node's answers are as of %s, when the ledger ended. Check the next ledger for the time after that.", date(time.Time(e)))}
}
