package keytable

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func hashOf(parts ...any) chain.Hash { return sha256.Sum256(fmt.Append(nil, parts...)) }

// someRecords returns records of a time for the keys from first on.
func someRecords(first, count int, time int64) (records []Record) {
	for n := first; n < first+count; n++ {
		records = append(records, Record{Key: hashOf("key", n), Digest: hashOf("digest", n), ID: hashOf("id", n, time), Time: time})
	}
	return records
}

func openSet(t testing.TB, disk vfs.FS) *Set {
	t.Helper()
	s, err := Open(datadir.Files{FS: disk}, "/")
	check(t, err)
	return s
}

func wantRecord(t *testing.T, s *Set, key chain.Hash, want Record) {
	t.Helper()
	if got, err := s.Get(key); err != nil || got != want {
		t.Fatalf("want %+v, got %+v, %v", want, got, err)
	}
}

func wantFiles(t *testing.T, disk vfs.FS, want int) {
	t.Helper()
	if names, err := disk.List("/"); err != nil || len(names) != want {
		t.Errorf("want %d files, got %q, %v", want, names, err)
	}
}

func TestLatestRecordOfEachKeyIsFoundInFewTables(t *testing.T) {
	disk := vfs.NewMem()
	s := openSet(t, disk)
	random := rand.New(rand.NewPCG(1, 2))
	latest := map[chain.Hash]Record{}
	for round := range 30 {
		records := someRecords(random.IntN(1500), 60, int64(round))
		records[0].ID = chain.Hash{}
		for _, r := range records {
			latest[r.Key] = r
		}
		check(t, s.Add(records))
		check(t, s.Compact(t.Context(), 0))
		if most := bits.Len(uint(round + 1)); len(s.tables) > most {
			t.Fatalf("round %d: want at most %d tables, got %d", round, most, len(s.tables))
		}
		wantFiles(t, disk, len(s.tables))
	}
	check(t, s.Close())
	s = openSet(t, disk)
	for n := range 1600 {
		want := latest[hashOf("key", n)]
		wantRecord(t, s, hashOf("key", n), want)
		if want.ID == (chain.Hash{}) {
			continue
		}
		wantRecord(t, s, want.ID, Record{})
		if owner, err := s.Owner(want.ID); err != nil || owner != want.Key {
			t.Fatalf("want the owner %s, got %s, %v", want.Key, owner, err)
		}
	}
}

func TestNewKeyCostsOneReadOfALargeTableAndNoneOfASmallOne(t *testing.T) {
	reads := 0
	s := openSet(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			reads++
		}
		return nil
	})))
	check(t, s.Add(someRecords(0, 1000, 1)))
	for _, most := range []int{20, 2020} {
		reads = 0
		for _, r := range someRecords(1000, 2000, 1) {
			wantRecord(t, s, r.Key, Record{})
		}
		if reads > most {
			t.Errorf("2000 new keys: want at most %d reads, got %d", most, reads)
		}
		s.tables[0].cached = nil // as if it were large
	}
	for _, r := range someRecords(0, 1000, 1) {
		wantRecord(t, s, r.Key, r)
	}
}

func TestExpiredRecordsLeaveTheDisk(t *testing.T) {
	disk := vfs.NewMem()
	s := openSet(t, disk)
	old, young := someRecords(0, 3, 10), someRecords(3, 5, 11)
	check(t, s.Add(append(old, young[0])))
	check(t, s.Add(young[1:]))
	check(t, s.Compact(t.Context(), 11))
	wantRecord(t, s, old[0].Key, Record{})
	check(t, s.Compact(t.Context(), 11))
	wantRecord(t, s, young[0].Key, young[0])
	if records, _ := s.State(); records != len(young) {
		t.Errorf("want %d records, got %d", len(young), records)
	}
	check(t, s.Compact(t.Context(), 12))
	wantFiles(t, disk, 0)
}

// smallDisk has so many bytes available.
type smallDisk struct {
	vfs.FS
	available uint64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.available}, nil
}

func TestMergeWaitsForSpaceAndEndsWithItsContext(t *testing.T) {
	disk := &smallDisk{FS: vfs.NewMem()}
	s := openSet(t, disk)
	check(t, s.Add(someRecords(0, 5, 1)))
	check(t, s.Add(someRecords(5, 5, 1)))
	disk.available = 4*s.tables[0].size() - 1
	check(t, s.Compact(t.Context(), 0))
	wantFiles(t, disk, 2)
	disk.available++
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Compact(ended, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	wantFiles(t, disk, 2)
	check(t, s.Compact(t.Context(), 0))
	wantFiles(t, disk, 1)
}

// sampleTable returns the file of some records.
func sampleTable(t testing.TB) ([]byte, []Record) {
	records := someRecords(0, 2, 1)
	s := openSet(t, vfs.NewMem())
	check(t, s.Add(records))
	raw, err := io.ReadAll(io.NewSectionReader(s.tables[0].file, 0, 1<<20))
	check(t, err)
	return raw, records
}

// withTable opens a directory whose only table has a content.
func withTable(t testing.TB, content []byte) (*Set, error) {
	disk := vfs.NewMem()
	f, err := disk.Create(span{1, 1}.name(), vfs.WriteCategoryUnspecified)
	check(t, err)
	_, err = f.Write(bytes.Clone(content))
	check(t, errors.Join(err, f.Close()))
	return Open(datadir.Files{FS: disk}, "/")
}

func TestEachDamagedOrMissingByteIsNoticed(t *testing.T) {
	raw, records := sampleTable(t)
	for at := range raw {
		changed := bytes.Clone(raw)
		changed[at] ^= 1
		for _, content := range [][]byte{changed, raw[:at]} {
			s, err := withTable(t, content)
			if err == nil {
				_, err = s.Get(records[0].Key)
			}
			if err == nil || !strings.Contains(err.Error(), "00000001-00000001.table is damaged") {
				t.Fatalf("byte %d of %d: got %v", at, len(content), err)
			}
		}
	}
}

func TestDamagedTableIsKeptOutOfMerges(t *testing.T) {
	for _, at := range []int{slotBytes + filterAt, 2 * slotBytes} {
		raw, _ := sampleTable(t)
		raw[at] ^= 1
		s, err := withTable(t, raw)
		check(t, err)
		check(t, s.Add(someRecords(10, 5, 1)))
		check(t, s.Add(someRecords(20, 5, 1)))
		err = s.Compact(t.Context(), 0)
		if _, damage := s.State(); err == nil || damage == nil {
			t.Fatalf("byte %d: got %v and the state %v", at, err, damage)
		}
		check(t, s.Compact(t.Context(), 0))
		wantFiles(t, s.disk.(datadir.Files).FS, 2)
	}
}

func FuzzTable(f *testing.F) {
	raw, records := sampleTable(f)
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) >= 2*slotBytes { // so that changes get past the checksums
			raw = bytes.Clone(raw)
			(*slot)(raw).seal(0)
			(*slot)(raw[slotBytes:]).seal(0)
		}
		s, err := withTable(t, raw)
		if err != nil {
			return
		}
		if got, _ := s.Get(records[0].Key); got != records[0] && got != (Record{}) {
			t.Errorf("got %+v", got)
		}
		later := someRecords(10, 5, 1)
		check(t, s.Add(later))
		if s.Compact(t.Context(), 0) == nil {
			wantRecord(t, s, later[0].Key, later[0])
		}
	})
}

func TestUnreadableTableIsDamagedAndStopsNoLaterMerge(t *testing.T) {
	unreadable := "none"
	s := openSet(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, unreadable) {
			return syscall.EIO
		}
		return nil
	})))
	for n := range 3 {
		check(t, s.Add(someRecords(10*n, 10, 1)))
	}
	unreadable = span{1, 1}.name()
	if s.Compact(t.Context(), 0) == nil {
		t.Fatal("want the first merge to fail")
	}
	check(t, s.Compact(t.Context(), 0))
	if _, damage := s.State(); damage == nil || len(s.tables) != 2 {
		t.Errorf("want the damage to be reported and the other tables merged, got %v and %d tables", damage, len(s.tables))
	}
}

// TestPowerCutLosesNoRecordThatWasAdded cuts the power before each operation, while the tables are the only copy.
func TestPowerCutLosesNoRecordThatWasAdded(t *testing.T) {
	disk := vfs.NewCrashableMem()
	var added []Record
	cuts := 0
	s := openSet(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			return nil
		}
		for _, kept := range []int{0, 50, 100} {
			cuts++
			after := openSet(t, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: rand.New(rand.NewPCG(1, uint64(cuts)))}))
			for _, r := range added {
				wantRecord(t, after, r.Key, r)
			}
		}
		return nil
	})))
	for n := range 4 {
		records := someRecords(3*n, 3, 1)
		check(t, s.Add(records))
		added = append(added, records...)
		check(t, s.Compact(t.Context(), 0))
	}
	if len(s.tables) > 2 || cuts < 100 {
		t.Errorf("want merges and at least 100 cuts, got %d tables and %d", len(s.tables), cuts)
	}
}
