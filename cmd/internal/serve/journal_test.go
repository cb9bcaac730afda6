package serve

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

var someTransaction = chain.NewTransaction(chain.Transaction{Data: "<a>\u2028\n"})

// sampleJournal returns a journal with one entry of each kind, and the sizes after its lines.
func sampleJournal() (raw []byte, ends []int) {
	raw = []byte(journalHeader)
	ends = []int{len(raw)}
	for _, e := range []entry{
		{Request: chain.Hash{1}},
		{Request: chain.Hash{2}, Digest: chain.Hash{3}, ID: chain.Hash{4}, Time: 5},
		{Request: chain.Hash{6}, Digest: chain.Hash{7}, Transaction: client.Transaction{Transaction: someTransaction}},
	} {
		raw = e.appendTo(raw)
		ends = append(ends, len(raw))
	}
	return raw, ends
}

// Later versions have to read testdata/1.journal, so never write it again.
func TestJournalOfTheFirstFormatIsRead(t *testing.T) {
	stored, err := os.ReadFile("testdata/1.journal")
	if err != nil {
		t.Fatal(err)
	}
	got := []byte(journalHeader)
	_, err = readEntries(bytes.NewReader(stored), func(e entry) { got = e.appendTo(got) })
	if want, _ := sampleJournal(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("want %s, got %s, %v", want, got, err)
	}
}

func TestCutJournalKeepsItsWholeLines(t *testing.T) {
	raw, ends := sampleJournal()
	for cut := ends[0]; cut <= len(raw); cut++ {
		for _, zeros := range []int{0, 1, 50} { // after a power cut
			want, _ := slices.BinarySearch(ends, cut+1)
			got := 0
			size, err := readEntries(bytes.NewReader(append(raw[:cut:cut], make([]byte, zeros)...)), func(entry) { got++ })
			if err != nil || got != want-1 || int(size) != ends[got] {
				t.Fatalf("%d bytes and %d zeros: want %d entries, got %d in %d bytes, %v", cut, zeros, want-1, got, size, err)
			}
		}
	}
}

func TestEachDamagedByteIsNoticed(t *testing.T) {
	raw, _ := sampleJournal()
	for at := range raw {
		damaged := bytes.Clone(raw)
		damaged[at] ^= 1
		if _, err := readEntries(bytes.NewReader(damaged), func(entry) {}); err == nil {
			t.Errorf("byte %d may change", at)
		}
	}
}

func TestRequestKeyIsKeptForSevenDays(t *testing.T) {
	path, now := filepath.Join(t.TempDir(), "new", "journal"), time.Now()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	j, err := openJournal(path, func() time.Time { return now })
	must(err)
	reopen := func() {
		must(j.sweep())
		_, err = j.file.WriteString("0123") // a crash has cut this line
		must(err)
		must(j.close())
		j, err = openJournal(path, j.now)
		must(err)
	}
	old, open, refused, later := chain.Hash{1}, chain.Hash{2}, chain.Hash{3}, chain.Hash{4}
	for _, key := range []chain.Hash{old, open, refused} {
		j.begin(key, chain.Hash{9})
		must(j.Signed([]sendhook.Signed{{Request: key, Transaction: someTransaction}}))
	}
	j.finish(old, chain.Hash{11})
	must(j.forget(refused))
	now = now.Add(7 * 24 * time.Hour)
	reopen()
	if f, _ := j.lookUp(old); f.id != (chain.Hash{11}) || f.digest != (chain.Hash{9}) {
		t.Errorf("after seven days: got %+v", f)
	}
	j.finish(later, chain.Hash{12})
	now = now.Add(time.Second)
	j.entries += 2 // so that the file is written again
	reopen()
	defer j.close()
	_, hasOld := j.lookUp(old)
	_, hasLater := j.lookUp(later)
	if left := j.unfinished(); hasOld || !hasLater || len(left) != 1 || left[0].Request != open || left[0].Transaction.ID() != someTransaction.ID() {
		t.Errorf("want the later and the open key, got %t, %t, %+v", hasOld, hasLater, left)
	}
	if raw, _ := os.ReadFile(path); bytes.Count(raw, []byte("\n")) != 3 || raw[len(raw)-1] != '\n' {
		t.Errorf("want the header and two entries, got %s", raw)
	}
}

func FuzzJournal(f *testing.F) {
	raw, _ := sampleJournal()
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		count := 0
		size, err := readEntries(bytes.NewReader(raw), func(entry) { count++ })
		if err == nil && (bytes.Count(raw, []byte("\n")) != count+1 || raw[size-1] != '\n') {
			t.Fatalf("%d entries in %d bytes leave out a line", count, size)
		}
	})
}

func TestLineOfAnEntryHasTheJSONOfItsType(t *testing.T) {
	tx := client.Transaction{Transaction: someTransaction}
	for _, e := range []entry{{}, {Request: chain.Hash{1}, Digest: chain.Hash{2}, Transaction: tx, Lost: chain.Hash{3}, ID: chain.Hash{4}, Time: 5}} {
		var text bytes.Buffer
		if err := jsonout.NewEncoder(&text).Encode(e); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("before%08x %s", crc32.ChecksumIEEE(bytes.TrimSpace(text.Bytes())), &text)
		if got := string(e.appendTo([]byte("before"))); got != want {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}
