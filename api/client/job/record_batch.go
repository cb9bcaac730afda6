package job

import (
	"context"
	"errors"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
)

// recordBatch records an archive or a log. It has a result if the receipt file is on the disk.
func (r *recording) recordBatch(ctx context.Context) (*Result, error) {
	if err := r.checkWriter(ctx); err != nil {
		return nil, err
	}
	s := &batchSender{Sender: r.sender, node: r.node, last: r.Receipts != "", checked: make(chan struct{}, 1)}
	var err error
	if r.Subject != "" {
		if s.subject, err = r.resolveOwnSubject(ctx); err != nil {
			return nil, err
		}
	}
	if r.Lines && (r.Follow || r.Stream != nil) {
		defer s.nameWhileIdle(ctx)()
	}
	file, err := r.writeBatches(ctx, s)
	if err == nil {
		err = s.nameContinued(ctx)
	}
	switch {
	case errors.Is(err, archive.ErrExists), errors.Is(err, archive.ErrFolder):
		err = withCode(CodeReceiptFile, err)
	case errors.Is(err, archive.ErrPatterns):
		err = withCode(CodeOptions, err)
	case errors.Is(err, archive.ErrEmpty):
		err = withCode(CodeEmpty, err)
	case errors.Is(err, archive.ErrIncomplete):
		err = withCode(CodeIncomplete, err)
	}
	if file == nil {
		return nil, err
	}
	result := &Result{Items: file.Items, New: file.New, Version: r.version}
	if file.Receipt != nil {
		tx := chain.NewTransaction(file.Receipt.Transaction)
		result.Sent = client.Sent{State: client.SendRecorded, Transaction: tx, Reused: file.New == 0 && (r.version == nil || r.version.File == r.version.Earlier), Receipt: file.Receipt}
	}
	return result, err
}

func (r *recording) writeBatches(ctx context.Context, s archive.Sender) (*archive.Result, error) {
	switch {
	case r.kind == recordkind.Versions:
		return r.writeVersion(ctx, s)
	case r.kind == recordkind.Archive:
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

func (r *recording) writeVersion(ctx context.Context, s archive.Sender) (_ *archive.Result, err error) {
	if r.version, err = archive.RecordVersion(ctx, s, r.Path, r.Receipts, r.Options, r.Changed); r.version == nil {
		return nil, err
	}
	return &r.version.Result, err
}
