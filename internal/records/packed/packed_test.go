package packed_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// Each testdata/log.FORMAT has the output of seq -f 'line %g' 300. The xz file has three blocks.
var formats = []string{"gzip", "xz", "zstd", "bzip2"}

func sample(t testing.TB, name string) []byte {
	t.Helper()
	file, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func unpack(format string, file []byte) ([]byte, error) {
	return io.ReadAll(packed.Unpack(format, bytes.NewReader(file)))
}

func TestUnpackReadsAllStreamsOfAFile(t *testing.T) {
	var text []byte
	for i := range 300 {
		text = fmt.Appendf(text, "line %d\n", i+1)
	}
	for _, format := range formats {
		file := sample(t, "log."+format)
		if got := packed.Format(file[:packed.MarkBytes]); got != format || !packed.Readable(got) {
			t.Errorf("%s is recognised as %q", format, got)
		}
		if got, err := unpack(format, slices.Concat(file, file)); err != nil || !bytes.Equal(got, slices.Concat(text, text)) {
			t.Errorf("%s: got %d bytes and %v", format, len(got), err)
		}
	}
}

func TestACutFileOrATrailingByteIsDamage(t *testing.T) {
	for _, format := range formats {
		file := sample(t, "log."+format)
		for size := 1; size < len(file); size++ {
			if _, err := unpack(format, file[:size]); !errors.Is(err, packed.ErrDamaged) {
				t.Errorf("%s, cut to %d of %d bytes: %v", format, size, len(file), err)
			}
		}
		for _, more := range []string{"x", "\n", "one more line\n", string(file[:4]), string(file[:12])} {
			if _, err := unpack(format, slices.Concat(file, []byte(more))); !errors.Is(err, packed.ErrDamaged) {
				t.Errorf("%s, followed by %q: %v", format, more, err)
			}
		}
	}
}

func TestAnErrorOfTheDiskIsNoDamage(t *testing.T) {
	for _, format := range formats {
		file := io.MultiReader(bytes.NewReader(sample(t, "log."+format)[:40]), iotest.ErrReader(os.ErrPermission))
		if _, err := io.ReadAll(packed.Unpack(format, file)); !errors.Is(err, os.ErrPermission) {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func TestOtherFormatsAndHugeWindowsAreUnreadable(t *testing.T) {
	for _, file := range [][]byte{sample(t, "large.xz"), sample(t, "large.zstd"), []byte("PK\x03\x04"), []byte("\x04\x22\x4d\x18")} {
		format := packed.Format(file)
		if _, err := unpack(format, file); format == "" || !errors.Is(err, packed.ErrUnreadable) {
			t.Errorf("%q: %v", format, err)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	for _, format := range formats {
		f.Add(sample(f, "log."+format))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		_, err := io.CopyN(io.Discard, packed.Unpack(packed.Format(file), bytes.NewReader(file)), 1<<20)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, packed.ErrDamaged) && !errors.Is(err, packed.ErrUnreadable) {
			t.Error(err)
		}
	})
}
