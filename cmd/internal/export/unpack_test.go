package export

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
)

const twoLines = "{\"height\":1}\n{\"height\":2}\n"

func compressed(t testing.TB) (gzipped, zstandard string) {
	var g, z bytes.Buffer
	encoder, err := zstd.NewWriter(&z)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range []io.WriteCloser{gzip.NewWriter(&g), encoder} {
		_, err := io.WriteString(w, twoLines)
		if err := errors.Join(err, w.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return g.String(), z.String()
}

func TestCompressionIsRecognisedByItsFirstBytes(t *testing.T) {
	gzipped, zstandard := compressed(t)
	for name, row := range map[string]struct{ file, text, problem string }{
		"plain":                   {twoLines, twoLines, ""},
		"shorter than a mark":     {"{}", "{}", ""},
		"empty":                   {"", "", ""},
		"gzip":                    {gzipped, twoLines, ""},
		"joined gzip files":       {gzipped + gzipped, twoLines + twoLines, ""},
		"zstd":                    {zstandard, twoLines, ""},
		"joined zstd files":       {zstandard + zstandard, twoLines + twoLines, ""},
		"a skippable frame first": {"\x5e\x2a\x4d\x18\x01\x00\x00\x00x" + zstandard, twoLines, ""},
		"gzip that is cut off":    {gzipped[:len(gzipped)-1], "", "gzip file is cut off"},
		"zstd that is cut off":    {zstandard[:len(zstandard)-1], "", "zstd file is cut off"},
		"a window of 256 MiB":     {"\x28\xb5\x2f\xfd\x00\x90\x01\x00\x00", "", "in 128 MiB of memory"},
		"xz that is cut off":      {"\xfd7zXZ\x00\x00\x04\xe6\xd6", "", "xz file is cut off"},
		"zip":                     {"PK\x03\x04", "", "compressed with zip"},
	} {
		text, err := io.ReadAll(Unpack(iotest.OneByteReader(strings.NewReader(row.file)))) // as a pipe may deliver it
		switch {
		case row.problem == "" && (err != nil || string(text) != row.text):
			t.Errorf("%s: got %q, %v", name, text, err)
		case row.problem != "" && (err == nil || !strings.Contains(err.Error(), row.problem)):
			t.Errorf("%s: want %q, got %v", name, row.problem, err)
		}
	}
}

func TestFailedReadOfTheFirstBytesIsReported(t *testing.T) {
	file := iotest.TimeoutReader(iotest.OneByteReader(strings.NewReader(twoLines))) // Only its second read fails.
	if _, err := io.ReadAll(Unpack(file)); !errors.Is(err, iotest.ErrTimeout) {
		t.Errorf("got %v", err)
	}
}

func FuzzUnpack(f *testing.F) {
	gzipped, zstandard := compressed(f)
	for _, seed := range []string{twoLines, gzipped, zstandard} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, file string) {
		const limit = 1 << 20
		text, err := io.ReadAll(io.LimitReader(Unpack(strings.NewReader(file)), limit))
		if isPlain := strings.HasPrefix(file, "{"); isPlain && (err != nil || string(text) != file[:min(len(file), limit)]) {
			t.Errorf("plain text became %q, %v", text, err)
		}
	})
}
