package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// unprovedError is the refusal of an ended ledger, with the file from which the next ledger has to go on.
type unprovedError struct {
	path    string
	refusal error
}

func (e *unprovedError) Error() string {
	return fmt.Sprintf("the first lines without a receipt are in %s: %v", e.path, e.refusal)
}

func (e *unprovedError) Unwrap() error { return e.refusal }

// lacksFile reports whether err is the refusal of an ended ledger, and names no file yet.
func lacksFile(err error) bool {
	_, isNamed := errors.AsType[*unprovedError](err)
	return !isNamed && client.CodeOf(err) == client.CodeLedgerEnded
}

// withFile adds a file to the refusal of an ended ledger. It returns other errors as they are.
func withFile(err error, path string) error {
	if path == "" || !lacksFile(err) {
		return err
	}
	return &unprovedError{path: path, refusal: err}
}

// withFirstUnproved names the oldest file that has lines without a receipt. It searches for the present log again,
// because that may have been rotated since it was read from lastPath, and because a batch from an earlier run can be
// refused before the log is found.
func (w *follower) withFirstUnproved(ctx context.Context, err error, lastPath string) error {
	if !lacksFile(err) {
		return err
	}
	present := cmp.Or(w.pathOfRecorded(ctx), lastPath)
	for _, e := range w.catalog.Entries {
		if f, exists := w.catalog.fileOf(e); exists && e.owesLines() {
			return withFile(err, f.path)
		}
	}
	return withFile(err, present)
}

// pathOfRecorded returns the file that begins with the lines of the closed receipt file, or "". It waits a while
// for a rotation that is under way.
func (w *follower) pathOfRecorded(ctx context.Context) string {
	receiptFile, err := os.Open(w.receiptFile)
	if err != nil {
		return ""
	}
	defer receiptFile.Close()
	for began := time.Now(); ; {
		log, err := w.catalog.findRecorded(ctx, receiptFile, w.result.Items)
		if log != nil {
			_ = log.Close() // it was only read
			return log.Name()
		}
		if !w.catalog.isChanging(err) || time.Since(began) > batchfile.Patience || !waits.Sleep(ctx, settleTime) {
			return ""
		}
	}
}
