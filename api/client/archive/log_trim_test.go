package archive_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestTrimKeepsTheProvedLinesAndReceiptsFurtherDown(t *testing.T) {
	n := logtest.NewNotary("a", 1)
	var file, trimmed bytes.Buffer
	w := record.NewBatchWriter(&file, record.Log, n.Address())
	line := func(text string) *record.Leaf { return &record.Leaf{Line: []byte(text), Unended: text == "tw"} }
	seal := func(err error) string {
		wantError(t, err, nil)
		return must(w.Seal()).String()
	}
	first := seal(errors.Join(w.Add(line("one")), w.Add(line("tw"))))
	second := seal(errors.Join(w.AddAgain(line("two")), w.Add(line("three"))))
	seal(errors.Join(w.Add(line("four")), w.Flush()))
	dir := logtest.Write(t, t.TempDir(), map[string]string{"none": file.String(), "log": "one\ntwo\nthree\n"})
	_, err := archive.Trim(t.Context(), io.Discard, filepath.Join(dir, "none"))
	wantError(t, err, archive.ErrNoItem)

	for _, batch := range []string{first, second} {
		wantError(t, errors.Join(w.AddReceipt(must(n.RecordOnce(t.Context(), batch))), w.Add(line("later")), w.Flush()), nil)
	}
	logtest.Write(t, dir, map[string]string{"r": file.String() + `{"check":"cut`})
	if lines := must(archive.Trim(t.Context(), &trimmed, filepath.Join(dir, "r"))); lines != 3 {
		t.Errorf("want 3 lines, got %d", lines)
	}
	logtest.Write(t, dir, map[string]string{"trimmed": trimmed.String()})
	want(t, logtest.Verify(t, filepath.Join(dir, "r"), ""), "NOT PROVED YET")
	want(t, logtest.Verify(t, filepath.Join(dir, "trimmed"), filepath.Join(dir, "log")), "VALID")
}
