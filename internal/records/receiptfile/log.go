package receiptfile

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Dated returns the paths of the receipt files of a series whose logs have ended, the oldest first.
func Dated(receiptFile string) (paths []string, err error) {
	dir, name := filepath.Split(receiptFile)
	entries, err := os.ReadDir(filepath.Dir(receiptFile))
	for _, e := range entries {
		if undated, _, ok := loglink.ParseDatedName(e.Name()); ok && undated == name {
			paths = append(paths, dir+e.Name())
		}
	}
	return paths, err
}

// StateSuffix ends the name of a follower's state file.
const StateSuffix = ".state"

const doubtsSuffix = ".doubts"

// DoubtsFile returns the path of the hidden file in which a recorder notes the batches that its node lacks.
func DoubtsFile(receiptFile string) string {
	dir, name := filepath.Split(receiptFile)
	return dir + "." + name + doubtsSuffix
}

// MaxNotesBytes limits the state file and the doubts file. It is enough for a million batches or rotated files.
const MaxNotesBytes = 256 << 20

// IsOfSeries reports whether the follower of a receipt file writes the file at a path.
func IsOfSeries(path, receiptFile string) bool {
	dir, name := filepath.Split(strings.TrimSuffix(path, safefile.ReplaceSuffix))
	if doubted := strings.TrimSuffix(strings.TrimPrefix(name, "."), doubtsSuffix); DoubtsFile(doubted) == name {
		undated, _, isDated := loglink.ParseDatedName(dir + doubted)
		return dir+doubted == receiptFile || isDated && undated == receiptFile
	}
	if undated, _, ok := loglink.ParseDatedName(path); ok {
		return undated == receiptFile
	}
	suffix, ok := strings.CutPrefix(path, receiptFile)
	return ok && slices.Contains([]string{"", loglink.Suffix, StateSuffix, StateSuffix + safefile.ReplaceSuffix, safefile.LockedSuffix}, suffix)
}

// FirstBatch returns the first batch of a receipt file, or zero if it has none.
func FirstBatch(file io.Reader) (first record.Batch, _ error) {
	r, err := record.NewBatchReader(file)
	if err == nil {
		first, err = r.FirstBatch()
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return first, err
}

// Fit says how a text compares with the lines of a receipt file. Any line fits an erased one.
type Fit struct {
	Begins         bool   // the text begins with all recorded lines; if not, the other fields are zero
	HasMore        bool   // it goes on after them
	Intact, Erased uint64 // recorded lines
}

// CompareLog reads a receipt file and a text up to their first difference. It verifies no receipt, and
// what it cannot read does not fit.
func CompareLog(receiptFile, text io.Reader) (fit Fit) {
	r, err := record.NewBatchReader(receiptFile)
	if err != nil {
		return Fit{}
	}
	lines := record.NewLineReader(text)
	for {
		want, err := r.NextLine()
		got, textErr := lines.Next()
		switch {
		case errors.Is(err, io.EOF) && fit.Begins:
			fit.HasMore = fit.HasMore || !errors.Is(textErr, io.EOF)
			return fit
		case err != nil || textErr != nil:
			return Fit{}
		case want.IsErased():
			fit.Erased++
		case want.SHA256 == got.SHA256 && bytes.Equal(want.Line, got.Line):
			fit.Intact++
		case !fit.Begins && string(got.Line) == "\uFEFF"+string(want.Line): // an editor has added the mark
			fit.Intact++
		case fit.Begins && want.Unended && got.Extends(want):
			fit.HasMore = true
		default:
			return Fit{}
		}
		fit.Begins = true
	}
}
