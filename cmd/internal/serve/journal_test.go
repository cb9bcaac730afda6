package serve

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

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
	got := []byte(journalHeader) // the formats differ in nothing else
	_, err = readEntries(bytes.NewReader(stored), func(e entry) error { got = e.appendTo(got); return nil })
	if want, _ := sampleJournal(); err != nil || !bytes.Equal(got, want) {
		t.Errorf("want %s, got %s, %v", want, got, err)
	}
}

func TestCutJournalKeepsItsWholeLines(t *testing.T) {
	raw, ends := sampleJournal()
	for cut := ends[0]; cut <= len(raw); cut++ {
		for _, zeros := range []int{0, 1, 50} { // after a power cut
			want, _ := slices.BinarySearch(ends, cut+1)
			end := ends[want-1]
			if zeros == 0 && slices.Contains(ends, cut+1) { // only the line end is missing
				want++
				end = cut
			}
			got := 0
			size, err := readEntries(bytes.NewReader(append(raw[:cut:cut], make([]byte, zeros)...)), func(entry) error { got++; return nil })
			if err != nil || got != want-1 || int(size) != end {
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
		if _, err := readEntries(bytes.NewReader(damaged), func(entry) error { return nil }); err == nil {
			t.Errorf("byte %d may change", at)
		}
	}
}

// The error for a damaged line tells people to remove it.
func TestJournalThatAnEditorHasSavedKeepsItsEntries(t *testing.T) {
	raw, _ := sampleJournal()
	for _, saved := range []string{
		"\ufeff" + strings.ReplaceAll(string(raw), "\n", "\r\n"),
		strings.ReplaceAll(string(raw), "\n", " \n\n"),
		strings.TrimSuffix(string(raw), "\n"),
	} {
		path := journalPath(t)
		cfg := smallJournal(vfs.NewMem())
		check(t, cfg.disk.MakeDir(path+tablesSuffix))
		check(t, os.WriteFile(path, []byte(saved), 0o600))
		for added := range 2 {
			j := mustOpen(t, path, cfg)
			if keys, _ := j.state(); keys != 2+added {
				t.Errorf("%q: want %d keys, got %d", saved, 2+added, keys)
			}
			sign(t, j, hashOf(added), chain.Hash{})
			check(t, j.close())
		}
	}
}

func TestRequestKeyIsKeptForSevenDays(t *testing.T) {
	path, now := filepath.Join(t.TempDir(), "new", "journal"), time.Now()
	cfg := smallJournal(vfs.Default)
	cfg.now = func() time.Time { return now }
	j := mustOpen(t, path, cfg)
	reopen := func() {
		j.observeBlock(uint64(now.UnixMilli()))
		check(t, j.sweep())
		check(t, j.tables.Compact(t.Context(), j.oldest()))
		_, err := j.file.WriteString("0123") // a crash has cut this line
		check(t, err)
		check(t, j.close())
		j = mustOpen(t, path, cfg)
		j.observeBlock(uint64(now.UnixMilli()))
	}
	old, open, refused, later := chain.Hash{1}, chain.Hash{2}, chain.Hash{3}, chain.Hash{4}
	for _, key := range []chain.Hash{old, open, refused} {
		j.begin(key, chain.Hash{9}, chain.Hash{})
		check(t, j.Signed([]sendhook.Signed{{Request: key, Transaction: someTransaction}}))
	}
	check(t, j.finish(claim{old, chain.Hash{11}})[0])
	check(t, j.forget(refused))
	now = now.Add(7 * 24 * time.Hour)
	reopen()
	if f, _ := j.lookUp(old); f.ID != (chain.Hash{11}) || f.Digest != (chain.Hash{9}) {
		t.Errorf("after seven days: got %+v", f)
	}
	check(t, j.finish(claim{later, chain.Hash{12}})[0])
	now = now.Add(time.Second)
	reopen()
	defer j.close()
	wantID(t, j, old, chain.Hash{})
	wantID(t, j, later, chain.Hash{12})
	if left := j.unfinished(); len(left) != 1 || left[0].Request != open || left[0].Transaction.ID() != someTransaction.ID() {
		t.Errorf("want the open key, got %+v", left)
	}
	if raw, _ := os.ReadFile(path); bytes.Count(raw, []byte("\n")) != 2 || raw[len(raw)-1] != '\n' {
		t.Errorf("want the header and the open key, got %s", raw)
	}
}

func FuzzJournal(f *testing.F) {
	raw, _ := sampleJournal()
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		count := 0
		size, err := readEntries(bytes.NewReader(raw), func(entry) error { count++; return nil })
		if err != nil {
			return
		}
		lines := slices.DeleteFunc(bytes.Split(raw[:size], []byte("\n")), func(line []byte) bool { return len(trimLine(line)) == 0 })
		if len(lines) != count+1 || bytes.Contains(raw[size:], []byte("\n")) {
			t.Fatalf("%d entries in %d bytes leave out a line", count, size)
		}
	})
}

func TestLineOfAnEntryHasTheJSONOfItsType(t *testing.T) {
	tx := client.Transaction{Transaction: someTransaction}
	for _, e := range []entry{{}, {Request: chain.Hash{1}, Digest: chain.Hash{2}, Transaction: tx, Lost: chain.Hash{3}, ID: chain.Hash{4}, Time: 5}} {
		var text bytes.Buffer
		if err := jsonout.Write(&text, e); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("before%08x %s", crc32.ChecksumIEEE(bytes.TrimSpace(text.Bytes())), &text)
		if got := string(e.appendTo([]byte("before"))); got != want {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}
