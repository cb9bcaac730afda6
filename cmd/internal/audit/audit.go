// Package audit answers an auditor's question "is this all?". Gapless checks that an export has every
// transaction of one key, and Series that no log or line is missing from a series of rotated logs.
//
// Each receipt is judged by package job. The checks here only add findings about how the receipts fit
// together, and decide derives the result from all of them. With a node, package reconcile counts the
// batches of a series, so that none can be withheld without a finding.
//
// An audit promises the lines of one key's series on one ledger, because counting cannot reach other ledgers. Another
// key cannot continue the series, and a dishonest recorder could begin afresh under a new name anyway, so doubting the
// logs of other keys would only raise false alarms.
package audit

import (
	"bytes"
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Period is a demanded span of block times. It includes both ends, and a zero time is no bound.
type Period struct{ Since, Until time.Time }

// precedes reports whether the whole period lies before a time.
func (p Period) precedes(t time.Time) bool { return !p.Until.IsZero() && t.After(p.Until) }

// follows reports whether the whole period lies after a time.
func (p Period) follows(t time.Time) bool { return !p.Since.IsZero() && t.Before(p.Since) }

// has reports whether a time is in the period.
func (p Period) has(t time.Time) bool { return !p.precedes(t) && !p.follows(t) }

// position is the place of a transaction in the chain.
type position struct {
	height, index uint64
	time          time.Time // of the block
}

func positionOf(r *chain.Receipt) position {
	return position{r.Header.Height, r.TxIndex, time.UnixMilli(int64(r.Header.Timestamp)).UTC()}
}

func (p position) before(other position) bool {
	return p.height < other.height || p.height == other.height && p.index < other.index
}

// verifyReceipt returns the verdict on the receipt of one transaction. Of o, it uses what the caller
// trusts and none of the demands, because those are about the records and not about the evidence
// around them. The receipt of a stolen key still shows what is in the chain, so that finding is a warning.
func verifyReceipt(ctx context.Context, name string, receipt []byte, o job.VerifyOptions) (*record.BatchVerdict, error) {
	return job.Verify(ctx, name, job.VerifyOptions{
		Genesis: o.Genesis, Recoveries: o.Recoveries, Policy: o.Policy, Accept: record.Acceptable(),
		Checkpoints: o.Checkpoints,
		Client:      o.Client,
		IfNeeded:    o.IfNeeded,
		CheckChain:  o.CheckChain,
		Receipt:     bytes.NewReader(receipt),
	})
}
