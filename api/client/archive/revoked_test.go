package archive_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// revokedLater is slow with the first batch of a log, and refuses the others at once.
type revokedLater struct{ *logtest.Notary }

func (r revokedLater) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	if must(record.ParseBatch(data)).After > 0 {
		return nil, client.ErrRevoked
	}
	time.Sleep(time.Minute)
	return r.Notary.RecordOnce(ctx, data)
}

func TestLogOfARevokedKeyEndsWithItsEarlierReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines, program := io.Pipe()
		defer program.Close()
		go func() {
			_, _ = io.WriteString(program, "one\n")
			time.Sleep(10 * time.Second)
			_, _ = io.WriteString(program, "two\n")
		}()
		path := filepath.Join(t.TempDir(), "log.jsonl")
		result, err := archive.RecordLines(t.Context(), revokedLater{logtest.NewNotary("a", 1)}, lines, path, archive.Options{})
		if !errors.Is(err, client.ErrRevoked) || result.Items != 2 || result.Receipt == nil {
			t.Errorf("want the end of the log, and a receipt of line 1, got %+v, %v", result, err)
		}
		if got := logtest.Verify(t, path, ""); !strings.HasPrefix(got, string(record.NotProved)) {
			t.Errorf("want line 2 without a receipt, got %s", got)
		}
	})
}
