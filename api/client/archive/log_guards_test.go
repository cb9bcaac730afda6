package archive_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

type refusingSigner struct {
	*logtest.Notary
	refuses atomic.Bool
	asked   atomic.Int64
}

func (s *refusingSigner) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	if s.refuses.Load() {
		s.asked.Add(1)
		return nil, &signer.RefusedError{Err: errors.New("the agent has refused")}
	}
	return s.Notary.RecordOnce(ctx, data)
}

func TestRefusingSignerIsAskedWithGrowingPauses(t *testing.T) {
	logtest.WithoutSyncs(t)
	receipt := filepath.Join(t.TempDir(), "r")
	synctest.Test(t, func(t *testing.T) {
		s := &refusingSigner{Notary: logtest.NewNotary("a", 1)}
		s.refuses.Store(true)
		lines, program := io.Pipe()
		ended := make(chan error)
		go func() {
			_, err := archive.RecordLines(t.Context(), s, lines, receipt, archive.Options{})
			ended <- err
		}()
		for range 200 {
			must(io.WriteString(program, "a line\n"))
			synctest.Sleep(3 * time.Second)
		}
		want(t, s.asked.Load(), 7) // with pauses of 5 s to 160 s
		s.refuses.Store(false)
		began := time.Now()
		wantError(t, errors.Join(program.Close(), <-ended), nil)
		want(t, time.Since(began) < 5*time.Second, true)
		want(t, len(logtest.ReadRecorded(receipt).Lines), 200)
	})
}

func TestUnendedLineThatHasGrownIsNamed(t *testing.T) {
	dir, n := logtest.Write(t, t.TempDir(), map[string]string{"log": "start\npay 100"}), logtest.NewNotary("a", 1)
	receipt, log, said := filepath.Join(dir, "r"), filepath.Join(dir, "log"), ""
	o := archive.Options{Finished: true, Warn: func(why error) { said += why.Error() }}
	must(archive.RecordLog(t.Context(), n, log, receipt, o))
	logtest.AppendTo(log, "000\n")
	must(archive.RecordLog(t.Context(), n, log, receipt, o))
	logtest.WantPart(t, said, "line 2", "has become longer")
	logtest.WantPart(t, string(must(os.ReadFile(receipt))), `"pay 100"`, `"again":1`)
}

// withForgedTab records "pay 100" as a complete line, and then calls it unended. It returns the directory of the receipt file r.
func withForgedTab(t *testing.T, n *logtest.Notary, log string) string {
	logtest.WithoutSyncs(t)
	dir := t.TempDir()
	must(archive.RecordLines(t.Context(), n, strings.NewReader("start\npay 100\n"), filepath.Join(dir, "r"), archive.Options{}))
	text := string(must(os.ReadFile(filepath.Join(dir, "r"))))
	at := strings.LastIndex(text, `{"check"`)
	return logtest.Write(t, dir, map[string]string{"log": log, "r": text[:at] + "\t" + text[at:]})
}

func TestTabAloneLetsNoLineOfAFileGrow(t *testing.T) {
	n := logtest.NewNotary("a", 1)
	dir := withForgedTab(t, n, "start\npay 100000\n")
	receipt, log := filepath.Join(dir, "r"), filepath.Join(dir, "log")
	_, err := archive.RecordLog(t.Context(), n, log, receipt, archive.Options{})
	wantError(t, err, archive.ErrExists)
	logtest.WantPart(t, fmt.Sprint(err), "does not prove that line 2")
	want(t, len(n.Records), 1)
	want(t, logtest.Verify(t, receipt, log), "NOT PROVED YET")
}

func TestTabAloneLetsAStreamOnlyEndTheLine(t *testing.T) {
	for input, log := range map[string]string{"000\n": "start\npay 100\n000\n", "\nnext\n": "start\npay 100\nnext\n"} {
		n, said := logtest.NewNotary("a", 1), ""
		dir := withForgedTab(t, n, log)
		o := archive.Options{Warn: func(why error) { said += why.Error() }}
		must(archive.RecordLines(t.Context(), n, strings.NewReader(input), filepath.Join(dir, "r"), o))
		logtest.WantPart(t, said, "line 2", "further text begins a new line")
		want(t, logtest.Verify(t, filepath.Join(dir, "r"), filepath.Join(dir, "log")), "VALID")
	}
}

func TestASenderWithoutANodeContinuesALogOnlyWithAWarning(t *testing.T) {
	logtest.WithoutSyncs(t)
	receipt, wrapped := filepath.Join(t.TempDir(), "r"), struct{ archive.Sender }{logtest.NewNotary("a", 1)}
	var warnings string
	o := archive.Options{Warn: func(why error) { warnings += why.Error() }}
	for range 2 {
		want(t, warnings, "")
		must(archive.RecordLines(t.Context(), wrapped, strings.NewReader("a\n"), receipt, o))
	}
	logtest.WantPart(t, warnings, "old copy", "*client.Sender")
}

func TestACompressionWithoutAMarkIsNeitherRecordedNorAccused(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir := logtest.Write(t, t.TempDir(), map[string]string{"example.com.br": "a\n", "lzma": "\x5d\x00\x00\x80\x00\xff", "app.log.br": "\x8b\x00\x80a\n\x03"})
	n, receipt := logtest.NewNotary("a", 1), filepath.Join(dir, "r")
	must(archive.RecordLog(t.Context(), n, filepath.Join(dir, "example.com.br"), receipt, archive.Options{}))
	for _, name := range []string{"lzma", "app.log.br"} {
		_, err := archive.RecordLog(t.Context(), n, filepath.Join(dir, name), receipt+name, archive.Options{})
		wantError(t, err, archive.ErrCompressed)
		_, err = archive.Verify(t.Context(), receipt, filepath.Join(dir, name), archive.VerifyOptions{})
		wantError(t, err, packed.ErrUnreadable)
	}
}

func TestTheProofOfALineFitsAFileWithOnlyItsText(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir := t.TempDir()
	must(archive.RecordLines(t.Context(), logtest.NewNotary("a", 1), strings.NewReader("a\nb\n"), filepath.Join(dir, "r"), archive.Options{}))
	proof := string(must(archive.Extract(t.Context(), filepath.Join(dir, "r"), "2")))
	for text, verdict := range map[string]string{"b": "VALID", "b\r\n": "VALID", "bb": "NOT VALID, missing 2", "b\nc": "NOT VALID, changed 2"} {
		logtest.Write(t, dir, map[string]string{"proof": proof, "text": text})
		want(t, logtest.Verify(t, filepath.Join(dir, "proof"), filepath.Join(dir, "text")), verdict)
	}
}
