package archive_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestEveryLimitsHowOftenABusyLogGetsABatch(t *testing.T) {
	logtest.WithoutSyncs(t)
	for _, row := range []struct {
		busy        string
		every       time.Duration
		least, most int // batches in a minute
	}{
		{"app.log", 0, 29, 31}, // a block takes 2 s
		{"app.log", 20 * time.Second, 2, 4},
		{"app.log.1", 20 * time.Second, 2, 4},
	} {
		dir := logtest.Write(t, t.TempDir(), map[string]string{"app.log": "first\n"})
		synctest.Test(t, func(t *testing.T) {
			n, log := logtest.NewNotary("a", 1), filepath.Join(dir, "app.log")
			count := func() (batches int, lines uint64) {
				n.Mu.Lock()
				defer n.Mu.Unlock()
				for _, data := range n.Records {
					if b, err := record.ParseBatch(data); err == nil {
						batches++
						lines += b.Lines
					}
				}
				return batches, lines
			}
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() {
				_, err := archive.RecordLog(ctx, n, log, filepath.Join(dir, "r.jsonl"), archive.Options{Follow: true, Every: row.every})
				ended <- err
			}()
			synctest.Sleep(5 * time.Second)
			wantError(t, os.Rename(log, log+".1"), nil)
			logtest.AppendTo(log, "second\n")
			synctest.Sleep(10 * time.Second)
			before, _ := count()
			for i := range 60 {
				logtest.AppendTo(filepath.Join(dir, row.busy), fmt.Sprintln("line", i))
				synctest.Sleep(time.Second)
			}
			if after, _ := count(); after-before < row.least || after-before > row.most {
				t.Errorf("%+v: got %d batches", row, after-before)
			}
			synctest.Sleep(row.every + 5*time.Second)
			_, lines := count()
			want(t, lines, 62)
			stop()
			wantError(t, <-ended, context.Canceled)
		})
	}
}
