package job

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/spelling"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// existingReceipt returns the receipt that the receipt file has, or nil if that can be written.
func (r *recording) existingReceipt() (*chain.Receipt, error) {
	if r.Receipt == "" {
		return nil, nil
	}
	taken := withCode(CodeReceiptFile, safefile.Check(r.Receipt))
	if info, err := os.Stat(r.Receipt); taken == nil || !r.once() || err != nil || !safefile.IsFile(info.Mode()) {
		return nil, taken
	}
	f, err := os.Open(r.Receipt)
	if err != nil {
		return nil, taken
	}
	defer f.Close()
	raw, err := input.ReadAll(f, record.MaxInputBytes)
	if err != nil {
		return nil, taken
	}
	receipt, err := record.ParseReceipt(raw)
	if err != nil {
		return nil, taken
	}
	return receipt, nil
}

// keepReceipt ends a repeated job, if the existing receipt is that of its record. It sends nothing,
// unless the chain has lost that record.
func (r *recording) keepReceipt(ctx context.Context, earlier *chain.Receipt, data string) (*Result, error) {
	tx := chain.NewTransaction(earlier.Transaction)
	taken := errorf(CodeReceiptFile, "%s %w: choose another name, or remove the file", r.Receipt, safefile.ErrExists)
	if r.Subject != "" {
		if superseded, err := r.awaitStanding(ctx, tx.ID()); err != nil {
			return nil, err
		} else if superseded {
			return nil, errorf(taken.Code, "%w; it is for a record that is no longer current", taken.Err)
		}
	}
	if spelling.Normal(tx.Data) != data || tx.To != "" {
		return nil, taken
	}
	rules, err := r.sender.Rules(ctx)
	if err != nil {
		return nil, err
	}
	if tx.From != r.sender.Address() {
		return nil, taken
	}
	if rules.VerifyTransactions([]*chain.Transaction{tx}) != nil {
		return nil, errorf(taken.Code, "%w; it is not signed for chain %s", taken.Err, rules.Params.ChainID)
	}
	current, err := r.node.RenewReceipt(ctx, earlier)
	if code := client.CodeOf(err); code == client.CodeDisagreement || code == client.CodeRecovery { // The file is not at fault.
		return nil, err
	}
	if err != nil && client.CodeOf(err) != client.CodeBehind { // the Sender waits for a node that is behind
		return nil, errorf(taken.Code, "%w; the node does not confirm it: %w", taken.Err, err)
	}
	result := &Result{State: client.SendRecorded, Transaction: tx, Reused: true, Receipt: current}
	if current == nil {
		if result, err = r.sendForReceipt(ctx, data); err != nil || result == nil || result.Receipt == nil {
			return result, err
		}
	}
	result.Kept = current == earlier || current == nil && result.Receipt.Tip.Hash == earlier.Tip.Hash // also if the node has only been behind
	if result.Kept {
		return result, nil
	}
	return result, withCode(CodeNoReceipt, r.replaceReceipt(result))
}

// replaceReceipt writes a new receipt in place of one that is not valid at the node. It keeps the old
// one, which shows what the validators had once signed.
func (r *recording) replaceReceipt(result *Result) error {
	old, err := safefile.MoveAside(r.Receipt)
	if err != nil {
		return err
	}
	result.Warning = errorf(CodeRenewed, "the receipt in %s was not valid at the node, as after a reorg or a recovery, so the file has got a new one: replace its copies (the old one is now %s)", r.Receipt, old)
	return r.writeReceipt(result.Receipt)
}

// RenewReceipt lets package archive ask the node about the receipt that a file has.
func (s *batchSender) RenewReceipt(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error) {
	return s.node.RenewReceipt(client.WaitWhileBehind(ctx, catchUpTime), held)
}

// catchUpTime is how long a repeated job waits for a node that is behind.
const catchUpTime = 30 * time.Second

// awaitStanding is isSuperseded with a node that may need some time to catch up.
func (r *recording) awaitStanding(ctx context.Context, id chain.Hash) (superseded bool, err error) {
	for end := time.Now().Add(catchUpTime); ; {
		superseded, behind := isSuperseded(ctx, r.node, id)
		switch {
		case superseded || behind == "":
			return superseded, nil
		case time.Now().After(end):
			return false, fmt.Errorf("the node cannot say whether the record of %s still holds, because %s: try again later, or ask another node", r.Receipt, behind)
		}
		if !waits.Sleep(ctx, time.Second) {
			return false, ctx.Err()
		}
	}
}

// isSuperseded reports whether the node knows that a record is replaced or withdrawn. behind is why
// it may not know.
func isSuperseded(ctx context.Context, node *client.Client, id chain.Hash) (superseded bool, behind string) {
	page, err := node.FindRecords(ctx, client.RecordQuery{ID: id, Truncate: true})
	if err != nil {
		return false, "the lookup failed: " + err.Error()
	}
	return len(page.Records) > 0 && page.Records[0].Standing.Successor != nil, page.Lag()
}
