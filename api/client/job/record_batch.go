package job

import (
	"context"
	"errors"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
)

// recordBatch records an archive or a log. It has a result if the receipt file is on the disk.
func (r *recording) recordBatch(ctx context.Context) (*Result, error) {
	if err := r.checkWriter(ctx); err != nil {
		return nil, err
	}
	file, err := r.writeBatches(ctx, batchSender{r.sender})
	switch {
	case errors.Is(err, archive.ErrExists):
		err = withCode(CodeReceiptFile, err)
	case errors.Is(err, archive.ErrEmpty):
		err = withCode(CodeEmpty, err)
	case errors.Is(err, archive.ErrIncomplete):
		err = withCode(CodeIncomplete, err)
	}
	if file == nil {
		return nil, err
	}
	result := &Result{Items: file.Items, New: file.New}
	if file.Receipt != nil {
		tx := chain.NewTransaction(file.Receipt.Transaction)
		result.Sent = client.Sent{State: client.SendRecorded, Transaction: tx, Reused: file.New == 0, Receipt: file.Receipt}
	}
	return result, err
}

func (r *recording) writeBatches(ctx context.Context, s archive.Sender) (*archive.Result, error) {
	switch {
	case !r.Lines:
		return archive.Record(ctx, s, r.Path, r.Receipt, r.Options)
	case r.Stream != nil:
		return archive.RecordLines(ctx, s, r.Stream, r.Receipt, r.Options)
	}
	result, err := archive.RecordLog(ctx, s, r.Path, r.Receipt, r.Options)
	if open, ok := errors.AsType[*os.PathError](err); ok && open.Op == "open" && open.Path == r.Path || errors.Is(err, archive.ErrCompressed) {
		err = withCode(CodeUnreadable, err)
	} else if errors.Is(err, archive.ErrCannotFollow) {
		err = withCode(CodeOptions, err)
	}
	return result, err
}

// batchSender makes an archive.Sender of a Sender.
type batchSender struct{ Sender }

func (s batchSender) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	result, err := sendOne(ctx, s.Sender, client.SendOptions{Once: true, Receipt: true}, chain.Transaction{Data: data})
	if err != nil {
		return nil, err
	}
	return result.Receipt, nil
}
