package archive

import (
	"context"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/api/client/internal/follower"
)

var (
	// ErrUnended is why RecordLog leaves out the last line of a log that is not finished.
	ErrUnended = batchfile.ErrUnended
	// ErrCompressed means that a log has a compression that RecordLog cannot read.
	ErrCompressed = batchfile.ErrCompressed
	// ErrCannotFollow means that Options.Follow is set for something that is no growing file.
	ErrCannotFollow = follower.ErrCannotFollow
	// ErrSimilarName matches the warning about a new file whose name is like that of a followed log, but is
	// not that of a known rotation. Options.RotatedFiles can make it one.
	ErrSimilarName = follower.ErrSimilarName
)

// RecordLines appends the lines of a stream to a receipt file, and records a batch about once a
// block. While the node is away, the lines wait in the file. If the file exists, RecordLines
// continues its log, and gets the receipts that are missing. If the stream of the call before has
// ended in the middle of a line other than its first one, this stream continues that line.
//
// It returns when the stream has ended and each line has its receipt. After the end of the stream it
// tries a node that is away for 30 seconds. If ctx ends first, one Read of lines may outlast the call.
// If the key is revoked, it returns at once, with an error that matches client.ErrRevoked. It does the
// same, with client.CodeLedgerEnded, if the ledger has ended.
// If the receipt file is on the disk, RecordLines returns a Result also with an error.
func RecordLines(ctx context.Context, s Sender, lines io.Reader, receiptFile string, o Options) (*Result, error) {
	if o.Follow {
		return nil, fmt.Errorf("%w a stream: give the path of the log", ErrCannotFollow)
	}
	result, err := batchfile.RecordStream(ctx, batchfile.NewChain(s), lines, receiptFile, batchfile.Options(o).WithDefaults())
	return (*Result)(result), err
}

// RecordLog is like RecordLines for a log in a file. That must begin with the lines that the receipt
// file has, and RecordLog adds the others. So you can repeat the call. It unpacks gzip, xz, zstd and bzip2.
//
// A last line without a line end is left out, because its program may still be writing it. It is
// recorded if the log is compressed, if it has the name of a rotated log beside its successor, or
// with Options.Finished. With Options.Follow, RecordLog goes on until ctx ends.
//
// With Options.Follow, logFile may also be a pattern with a *, as for filepath.Match, if the program begins a
// dated file at each rotation. The first call begins with the newest match.
//
// A new receipt file has every line, so only those who can read the log can read it.
//
// The file may be a pipe. If that has another first line than the receipt file, it is appended.
func RecordLog(ctx context.Context, s Sender, logFile, receiptFile string, o Options) (*Result, error) {
	record := batchfile.RecordFile
	if o.Follow {
		record = follower.Follow
	} else if o.RotatedFiles != "" {
		return nil, fmt.Errorf("%w the rotations of %s: set Options.Follow, or leave out Options.RotatedFiles", ErrCannotFollow, logFile)
	}
	result, err := record(ctx, batchfile.NewChain(s), logFile, receiptFile, batchfile.Options(o).WithDefaults())
	return (*Result)(result), err
}
