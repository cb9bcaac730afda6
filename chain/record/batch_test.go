package record_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func readerOf(s sample) *record.BatchReader {
	return must(record.NewBatchReader(strings.NewReader(s.String())))
}

func TestWriterExtractAndEraseGiveTheBytesOfTheVectors(t *testing.T) {
	s := samples()
	var written, erasedFile strings.Builder
	r, w := readerOf(s.archive), record.NewBatchWriter(&written, record.Archive, address(sender))
	for range s.files {
		if err := w.Add(must(r.Next())); err != nil {
			t.Fatal(err)
		}
	}
	must(w.Seal())
	if err := errors.Join(w.AddReceipt(s.receipt(0, 3, 1, 2, 3)), w.Flush(), readerOf(s.log).Erase(&erasedFile, 6, 2)); err != nil {
		t.Fatal(err)
	}
	for _, pair := range [][2]string{
		{written.String(), s.archive.String()},
		{erasedFile.String(), s.log.splice(3, 3, erased(s.lines[1])).splice(9, 9, erased(s.lines[5])).String()},
		{string(must(readerOf(s.archive).Extract(2))), s.item(s.files, 1, s.final(0, 3))},
		{string(must(readerOf(s.log).Extract(4))), s.item(s.lines[3:5], 0, s.final(2, 2))},
	} {
		if pair[0] != pair[1] {
			t.Errorf("want\n%s\ngot\n%s", pair[1], pair[0])
		}
	}
	if _, err := readerOf(s.log[:14]).Extract(8); err == nil {
		t.Error("a line without a receipt got a proof")
	}
}

func TestLongLinesAreHashedWithoutTheirEnds(t *testing.T) {
	for _, size := range []int{64<<10 - 1, record.MaxLineBytes, record.MaxLineBytes + 1, record.MaxLineBytes + 64<<10 - 1, record.MaxLineBytes + 64<<10} {
		line := strings.Repeat("x", size)
		lines := record.NewLineReader(strings.NewReader(line + "\r\n" + line))
		for range 2 {
			l := must(lines.Next())
			if size <= record.MaxLineBytes && string(l.Line) != line || size > record.MaxLineBytes && (l.Size != uint64(size) || l.SHA256 != sha256.Sum256([]byte(line))) {
				t.Errorf("a line of %d bytes: got %d bytes, or the size %d", size, len(l.Line), l.Size)
			}
		}
		if _, err := lines.Next(); !errors.Is(err, io.EOF) {
			t.Errorf("want the end, got %v", err)
		}
	}
}

func TestEditsOfALogAreNamedAmongRepeatedLines(t *testing.T) {
	lines := sample(strings.Fields("a b b c d b e f g h"))
	var file bytes.Buffer
	w := record.NewBatchWriter(&file, record.Log, address(sender))
	for _, line := range lines {
		_ = w.Add(&record.Leaf{Line: []byte(line)}) // Flush reports it
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	for log, want := range map[string]record.Difference{
		lines.splice(1, 1).String():              {Change: record.Missing, Line: 1},
		lines.splice(4, 7).String():              {Change: record.Missing, Line: 4},
		lines.splice(4, 4, "b").String():         {Change: record.Changed, Line: 4},
		lines.splice(9, 8, "x", "y").String():    {Change: record.Added, Line: 9},
		lines.splice(10, 10, "x").String():       {Change: record.Changed, Line: 10},
		lines.splice(9, 9).splice(4, 4).String(): {Change: record.Missing, Line: 4},
	} {
		v := must(record.VerifyBatch(bytes.NewReader(file.Bytes()), record.BatchOptions{Content: strings.NewReader(log)}))
		if got := slices.Collect(v.Differences()); v.Result != record.NotValid || !slices.Equal(got, []record.Difference{want}) {
			t.Errorf("%q: want %v, got %v, %s", log, want, got, v)
		}
	}
}

func TestWhatCannotBeReadIsNotProved(t *testing.T) {
	s, files := samples(), entries(archived)
	files[1] = record.Entry{Path: "2024/", Err: os.ErrPermission}
	v := must(record.VerifyBatch(strings.NewReader(s.archive.String()), record.BatchOptions{Genesis: s.rules, Directory: slices.Values(files)}))
	if got := slices.Collect(v.Differences()); v.Result != record.NotProved || !slices.Equal(got, []record.Difference{{Change: record.Unreadable, Path: "2024/report.txt"}}) {
		t.Errorf("got %v, %s", got, v)
	}
}

// FuzzLeaf checks that each line comes back from a receipt file, by the fast decoder and by the general one.
func FuzzLeaf(f *testing.F) {
	for _, line := range append(logged, `","salt":"`) {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		var file strings.Builder
		w := record.NewBatchWriter(&file, record.Log, address(sender))
		if w.Add(&record.Leaf{Line: line}) != nil || w.Flush() != nil {
			t.Skip("too long")
		}
		for _, text := range []string{file.String(), strings.Replace(file.String(), "\n{", "\n{ ", 1)} {
			if l, err := readerOf(sample{text}).Next(); err != nil || !bytes.Equal(l.Line, line) {
				t.Errorf("%q: %v", text, err)
			}
		}
	})
}

// FuzzVerifyBatch checks that no receipt file proves a changed directory, unless it says that items are erased.
func FuzzVerifyBatch(f *testing.F) {
	s := samples()
	for _, seed := range []string{s.archive.String(), s.log.String(), s.item(s.files, 1, s.final(0, 3))} {
		f.Add([]byte(seed))
	}
	changed := entries(batchVector{}.dir("2024/report.txt", "-").Directory)
	f.Fuzz(func(t *testing.T, raw []byte) {
		v := must(record.VerifyBatch(bytes.NewReader(raw), record.BatchOptions{Genesis: s.rules, Directory: slices.Values(changed)}))
		if v.Result == record.Valid && v.Erased == 0 || strings.ContainsAny(v.String(), "\n\x1b") {
			t.Errorf("%q: %s", raw, v)
		}
	})
}

// TestSecondImplementationAgreesWithBatchVectors runs a checker that follows docs/protocol.md. It
// must hold for the vectors, and notice a change in each kind of result.
func TestSecondImplementationAgreesWithBatchVectors(t *testing.T) {
	tier.Need(t, tier.Processes)
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	check := func(file string) ([]byte, error) {
		return exec.CommandContext(t.Context(), python, "-B", "../testdata/batches.py", file).CombinedOutput()
	}
	if out, err := check("testdata/batches.json"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	altered, path := string(must(os.ReadFile("testdata/batches.json"))), filepath.Join(t.TempDir(), "altered.json")
	edits := [][2]string{{`12:00:17`, `12:00:18`}, {`"change": "changed"`, `"change": "new"`}, {`"erased": 1`, `"erased": 2`}, {`"damaged_line": 3`, `"damaged_line": 4`}}
	for _, edit := range edits {
		altered = strings.Replace(altered, edit[0], edit[1], 1)
	}
	if err := os.WriteFile(path, []byte(altered), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := check(path); err == nil || bytes.Count(out, []byte(": want ")) != len(edits) {
		t.Errorf("want %d disagreements, got %v\n%s", len(edits), err, out)
	}
}
