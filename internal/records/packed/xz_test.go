package packed_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"runtime"
	"testing"

	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// xzFile compresses a text into one block, and lets edit change the fields of that block's header. They are its size,
// its flags, the filter, the size of the filter's properties, and the size of the dictionary.
func xzFile(t *testing.T, text []byte, dictionary int, edit func(header []byte)) []byte {
	t.Helper()
	var file bytes.Buffer
	w, err := xz.WriterConfig{DictCap: dictionary}.NewWriter(&file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	header := file.Bytes()[xz.HeaderLen:]
	edit(header[:8])
	binary.LittleEndian.PutUint32(header[8:], crc32.ChecksumIEEE(header[:8]))
	return file.Bytes()
}

func TestXZDictionaryMayHave128MiBButTakesOnlyWhatTheTextNeeds(t *testing.T) {
	text := []byte("one line\n")
	for size, want := range map[int64]error{
		4 << 10: nil, 8 << 20: nil, 64 << 20: nil, 128 << 20: nil,
		192 << 20: packed.ErrUnreadable, lzma.MaxDictCap: packed.ErrUnreadable,
	} {
		file := xzFile(t, text, lzma.MinDictCap, func(header []byte) { header[4] = lzma.EncodeDictCap(size) })
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := unpack("xz", file)
		runtime.ReadMemStats(&after)
		if !errors.Is(err, want) || err == nil && !bytes.Equal(got, text) {
			t.Errorf("a dictionary of %d bytes: got %q and %v", size, got, err)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 4<<20 {
			t.Errorf("a dictionary of %d bytes: one line takes %d bytes of memory", size, allocated)
		}
	}
}

func TestXZTakesTwiceItsDictionaryAndForcesNoCollection(t *testing.T) {
	const dictionary = 32 << 20
	text := bytes.Repeat([]byte("one line\n"), dictionary/2/9+100) // just long enough for the last doubling
	file := xzFile(t, text, lzma.MinDictCap, func(header []byte) { header[4] = lzma.EncodeDictCap(dictionary) })
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := io.Copy(io.Discard, packed.Unpack("xz", bytes.NewReader(file))); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated < dictionary || allocated > 2*dictionary+4<<20 {
		t.Errorf("a dictionary of %d bytes takes %d bytes of memory", dictionary, allocated)
	}
	if forced := after.NumForcedGC - before.NumForcedGC; forced > 0 {
		t.Errorf("the reader has forced %d garbage collections on the whole program", forced)
	}
}

func TestXZTextMayBeLongerThanItsDictionary(t *testing.T) {
	var text []byte
	for i := range 20_000 {
		text = fmt.Appendf(text, "line %d\n", i%3000)
	}
	got, err := unpack("xz", xzFile(t, text, 48<<10, func([]byte) {}))
	if err != nil || !bytes.Equal(got, text) {
		t.Errorf("got %d of %d bytes, and %v", len(got), len(text), err)
	}
}

func TestXZWithAFurtherFilterIsUnreadableAndWithAWrongOneDamaged(t *testing.T) {
	for name, row := range map[string]struct {
		at    int
		value byte
		want  error
	}{
		"two filters":           {1, 1, packed.ErrUnreadable},
		"an unknown filter":     {2, 0x22, packed.ErrDamaged},
		"an invalid dictionary": {4, 41, packed.ErrDamaged},
	} {
		file := xzFile(t, []byte("one line\n"), lzma.MinDictCap, func(header []byte) { header[row.at] = row.value })
		if _, err := unpack("xz", file); !errors.Is(err, row.want) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
