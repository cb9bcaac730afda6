package archive_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestPipeMayStopAtAnyByte(t *testing.T) {
	logtest.WithoutSyncs(t)
	const text = "first\nsecond\r\n\nbar\r50 %\r100 %\né\xff\nlast"
	random := rand.New(rand.NewPCG(39, 0))
	for at := len("first\n") + 1; at < len(text); at++ {
		dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": text}), logtest.NewNotary("a", 1)
		receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, "log")
		second := at + random.IntN(len(text)-at)
		if text[at-1] == '\n' || text[at:second] == "\r" { // an input without a line end is an event
			second = at
		}
		for _, part := range []string{text[:at], text[at:second], text[second:]} {
			must(archive.RecordLines(t.Context(), n, strings.NewReader(part), receipt, archive.Options{}))
			if got := logtest.Verify(t, receipt, log); strings.HasPrefix(got, "NOT VALID") {
				t.Fatalf("stopped at %d and %d: %s", at, second, got)
			}
		}
		want(t, logtest.Verify(t, receipt, log), "VALID")
	}
}

func TestInputWithoutALineEndIsOneEvent(t *testing.T) {
	dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": "a\nb\nc\n"}), logtest.NewNotary("a", 1)
	for _, event := range []string{"a", "b", "c"} {
		must(archive.RecordLines(t.Context(), n, strings.NewReader(event), filepath.Join(dir, "r"), archive.Options{}))
	}
	want(t, logtest.Verify(t, filepath.Join(dir, "r"), filepath.Join(dir, "log")), "VALID")
}

func TestErasedTornLineKeepsItsPlace(t *testing.T) {
	dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": "a\n-\nc\n"}), logtest.NewNotary("a", 1)
	receipt := filepath.Join(dir, "r")
	must(archive.RecordLines(t.Context(), n, strings.NewReader("a\nsec"), receipt, archive.Options{}))
	wantError(t, archive.Erase(t.Context(), receipt, "2"), nil)
	for _, part := range []string{"re", "t\n", "c\n"} {
		must(archive.RecordLines(t.Context(), n, strings.NewReader(part), receipt, archive.Options{}))
	}
	want(t, logtest.Verify(t, receipt, filepath.Join(dir, "log"), record.CodeErased), "VALID")
}

func TestOnlyAFinishedLogIsRecordedToItsLastByte(t *testing.T) {
	logtest.WithoutSyncs(t)
	const text = "one\ntwo"
	for _, row := range []struct {
		name, content string
		finished      bool
		want          string
	}{
		{"app.log", text, false, "1 NOT PROVED YET true"},
		{"other.1", text, false, "1 NOT PROVED YET true"},
		{"app.log", text, true, "2 VALID false"},
		{"app.log.1", text, false, "2 VALID false"},
		{"packed", logtest.Zipped("one\n") + logtest.Zipped("two"), false, "2 VALID false"},
	} {
		dir, n, leftOut := logtest.Write(t, logtest.Write(t, t.TempDir(), map[string]string{"app.log": ""}), map[string]string{row.name: row.content}), logtest.NewNotary("a", 1), false
		receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, row.name)
		o := archive.Options{Finished: row.finished, LeftOut: func(_ string, why error) { leftOut = errors.Is(why, archive.ErrUnended) }}
		must(archive.RecordLog(t.Context(), n, log, receipt, o))
		o.Finished = false
		want(t, fmt.Sprint(must(archive.RecordLog(t.Context(), n, log, receipt, o)).Items, " ", logtest.Verify(t, receipt, log), " ", leftOut), row.want)
		logtest.Write(t, dir, map[string]string{row.name: text + " goes on\nthree\n"})
		want(t, logtest.Verify(t, receipt, log), "NOT PROVED YET")
		want(t, must(archive.RecordLog(t.Context(), n, log, receipt, o)).Items, 3)
		want(t, logtest.Verify(t, receipt, log), "VALID")
	}
}

func TestCompressedLogThatCannotBeReadWholeIsRefused(t *testing.T) {
	whole := logtest.Zipped("one\ntwo\n")
	for content, cause := range map[string]string{
		whole[:len(whole)-1]: "cut off", whole[:2]: "cut off", strings.Replace(whole, "two", "too", 1): "damaged", "\xfd7zXZ\x00...": "cut off", "PK\x03\x04...": "compressed with zip",
	} {
		dir := logtest.Write(t, t.TempDir(), map[string]string{"log": content})
		_, err := archive.RecordLog(t.Context(), logtest.NewNotary("a", 1), filepath.Join(dir, "log"), filepath.Join(dir, "r"), archive.Options{})
		logtest.WantPart(t, fmt.Sprint(err), cause)
		want(t, len(must(os.ReadDir(dir))), 1)
	}
}

func TestStreamIsNotUnpackedAndNeitherIsItsFile(t *testing.T) {
	dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": "\x1f\x8bone\ntwo\n"}), logtest.NewNotary("a", 1)
	receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, "log")
	must(archive.RecordLines(t.Context(), n, strings.NewReader("\x1f\x8bone\n"), receipt, archive.Options{}))
	want(t, must(archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})).New, 1)
	want(t, logtest.Verify(t, receipt, log), "VALID")
}

func TestPipeThatBeginsWithTheRecordedLinesIsContinued(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs /dev/fd")
	}
	logtest.WithoutSyncs(t)
	for _, row := range []struct {
		named        bool
		content, log string // log is "" for a refusal
	}{
		{false, "a\nb\nc", "a\nb\nc"},
		{false, logtest.Zipped("a\nb\nc\n"), "a\nb\nc\n"},
		{false, "", "a\nb\n"},
		{false, "c\nd\n", "a\nb\nc\nd\n"},
		{false, "a\nx\n", ""},
		{false, "a\n", ""},
		{true, "a\nb\nc\n", "a\nb\nc\n"},
		{true, "a\nx\ny\n", "a\nb\na\nx\ny\n"},
	} {
		dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": row.log}), logtest.NewNotary("a", 1)
		receipt := filepath.Join(dir, "r")
		must(archive.RecordLines(t.Context(), n, strings.NewReader("a\nb\n"), receipt, archive.Options{}))
		r, w, err := os.Pipe()
		must(io.WriteString(must(w, err), row.content))
		path := fmt.Sprint("/dev/fd/", r.Fd())
		if wantError(t, w.Close(), nil); row.named {
			wantError(t, os.Symlink(path, filepath.Join(dir, "pipe")), nil)
			path = filepath.Join(dir, "pipe")
		}
		_, err = archive.RecordLog(t.Context(), n, path, receipt, archive.Options{})
		if wantError(t, r.Close(), nil); row.log == "" {
			wantError(t, err, archive.ErrExists)
			continue
		}
		wantError(t, err, nil)
		want(t, logtest.Verify(t, receipt, filepath.Join(dir, "log")), "VALID")
	}
}

// knowsLaterBatch is a node that has a batch which each receipt file lacks.
type knowsLaterBatch struct {
	*logtest.Notary
	absent atomic.Bool
}

func (k *knowsLaterBatch) Rules(ctx context.Context) (*chain.Rules, error) {
	if k.absent.Load() {
		return nil, client.ErrUndecided
	}
	return k.Notary.Rules(ctx)
}

func (*knowsLaterBatch) CheckLog(context.Context, string, []record.Batch) error {
	return archive.ErrExists
}

func TestOldCopyIsWrittenWhileTheNodeIsAwayButNeverSent(t *testing.T) {
	receipt := filepath.Join(t.TempDir(), "r")
	synctest.Test(t, func(t *testing.T) {
		k := &knowsLaterBatch{Notary: logtest.NewNotary("a", 1)}
		must(archive.RecordLines(t.Context(), k, strings.NewReader("a\n"), receipt, archive.Options{}))
		result, err := archive.RecordLines(t.Context(), k, strings.NewReader("b\n"), receipt, archive.Options{})
		want(t, result == nil && errors.Is(err, archive.ErrExists), true)
		k.absent.Store(true)
		time.AfterFunc(10*time.Second, func() { k.absent.Store(false) })
		result, err = archive.RecordLines(t.Context(), k, strings.NewReader("b\n"), receipt, archive.Options{})
		wantError(t, err, archive.ErrExists)
		want(t, fmt.Sprint(result.Items, len(k.Records)), "2 1")
	})
}
