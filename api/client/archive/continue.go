package archive

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// checkTime is how long the lines of a log wait for the node to say whether their file is an old copy.
const checkTime = 10 * time.Second

// nodeSender is a Sender whose node can be asked. A *client.Sender is one, and so is a type that embeds it.
type nodeSender interface{ Client() *client.Client }

// logChecker is a Sender that wants to know when a log is continued. The Sender of package job is one.
type logChecker interface {
	// CheckLog is called before an existing receipt file gets a new batch. last has its last batch
	// with a receipt, if there is one, and those without. An error that matches ErrExists means that
	// the log has gone on in another copy of the file. After any other error, the call is repeated.
	CheckLog(ctx context.Context, receiptFile string, last []record.Batch) error
}

// checkContinue returns an error that matches ErrExists if the file is an old copy.
func (f *file) checkContinue(ctx context.Context, s Sender) error {
	last := f.waiting
	if r := f.result().Receipt; r != nil {
		proved, _ := record.ParseBatch(r.Transaction.Data) // the reader has compared it
		last = append([]record.Batch{proved}, last...)
	}
	if len(last) == 0 {
		return nil
	}
	if node, ok := s.(nodeSender); ok {
		if err := f.checkSuccessors(ctx, node.Client(), s.Address(), last); err != nil {
			return err
		}
	}
	if checker, ok := s.(logChecker); ok {
		return checker.CheckLog(ctx, f.Path, last)
	}
	return nil
}

// checkSuccessors makes sure that the chain continues the last batches of the file only as the file does.
func (f *file) checkSuccessors(ctx context.Context, node *client.Client, key chain.Address, last []record.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	for i, b := range last {
		next, err := logchain.Next(ctx, node, key, loglink.HashOf(b.String()))
		if err != nil {
			return err
		}
		if next.Batch.Lines > 0 && (i+1 == len(last) || next.Batch != last[i+1]) {
			return existsf(f.Path, "is an old copy: its log goes on after line %d in transaction %s; continue the newest copy, or choose another name for a new log", b.After+b.Lines, next.ID)
		}
	}
	return nil
}
