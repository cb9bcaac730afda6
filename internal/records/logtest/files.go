package logtest

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Write creates files below a directory, and returns that directory.
func Write(t *testing.T, dir string, files map[string]string) string {
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Skipf("this file system cannot have %q: %v", name, err)
		}
	}
	return dir
}

// Verify trusts the last block of the receipt, and returns the result with the differences.
func Verify(t *testing.T, receiptFile, path string, accept ...record.Code) string {
	v := must(archive.Verify(t.Context(), receiptFile, path, archive.VerifyOptions{Accept: accept, VerifyReceipt: func(raw []byte, o record.Options) (record.Verdict, error) {
		o.Trust = &must(record.ParseReceipt(raw)).Tip.Hash
		return record.Verify(raw, o), nil
	}}))
	text := string(v.Result)
	for d := range v.Differences() {
		text += fmt.Sprintf(", %s %s%.0d", d.Change, d.Path, d.Line)
	}
	return text
}

// Zipped returns a text in the format of gzip.
func Zipped(text string) string {
	var out bytes.Buffer
	z := must(gzip.NewWriterLevel(&out, gzip.NoCompression))
	must(z.Write([]byte(text)))
	must(0, z.Close())
	return out.String()
}

// AppendTo appends to a file, which it creates if necessary.
func AppendTo(path, text string) {
	f := must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
	must(f.WriteString(text))
	must(0, f.Close())
}

// ReplaceSync makes a test's function stand for each sync of a log or a receipt file.
func ReplaceSync(t *testing.T, sync func(*os.File) error) {
	before := safefile.SyncLog
	safefile.SyncLog = sync
	t.Cleanup(func() { safefile.SyncLog = before })
}

// WithoutSyncs spares a test the syncs of logs and receipt files.
func WithoutSyncs(t *testing.T) { ReplaceSync(t, func(*os.File) error { return nil }) }
