package archive

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// logChecker is a Sender that can ask its node about a log. The Sender of package job is one.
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
	checker, ok := s.(logChecker)
	if !ok || len(last) == 0 {
		return nil
	}
	return checker.CheckLog(ctx, f.Path, last)
}
