package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// wrongFilter is a filter policy under which the newest table denies one key.
type wrongFilter struct {
	denied []byte
	tables byte
}

func (*wrongFilter) Name() string                                      { return "wrong" }
func (w *wrongFilter) NewWriter(pebble.FilterType) pebble.FilterWriter { return w }
func (*wrongFilter) AddKey([]byte)                                     {}

func (w *wrongFilter) Finish(filter []byte) []byte {
	w.tables++
	return append(filter, w.tables)
}

func (w *wrongFilter) MayContain(_ pebble.FilterType, filter, key []byte) bool {
	return filter[0] != w.tables || !bytes.Equal(key, w.denied)
}

// openTables opens a database, and adds an uncompressed table for each list of rows. The caller closes it.
func openTables(t *testing.T, files vfs.FS, filter *wrongFilter, tables ...[]row) *pebble.DB {
	t.Helper()
	o := &pebble.Options{FS: files, DisableAutomaticCompactions: true, DisableTableStats: true}
	o.Levels[0].FilterPolicy = filter
	o.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	db := must(pebble.Open("/tables", o))
	for _, table := range tables {
		for _, r := range table {
			succeed(t, db.Set(r.key, r.value, pebble.NoSync))
		}
		succeed(t, db.Flush())
	}
	return db
}

func wantWrongRow(t *testing.T, err error, key []byte, problem string) {
	t.Helper()
	if want := rowName(key) + ": " + problem; !errors.Is(err, ErrWrongRow) || !strings.Contains(err.Error(), want) {
		t.Errorf("want the wrong row %s, got %v", want, err)
	}
}

func TestRowsOfEveryPossibleKindAreLookedUp(t *testing.T) {
	t.Parallel()
	var older, newer []row
	for kind := range 256 {
		key := []byte{byte(kind), 0} // It is the first row of its bucket.
		older = append(older, row{key, []byte("old")})
		newer = append(newer, row{key, []byte("new")})
	}
	for problem, tables := range map[string][][]row{"is missing": {newer}, "has another value": {older, newer}} {
		filter := new(wrongFilter)
		db := openTables(t, vfs.NewMem(), filter, tables...)
		for _, hidden := range newer {
			filter.denied = hidden.key
			r := replay{db: db, secret: "secret", counted: rowCounts{}, nextBucket: bucketOf(hidden.key), rowBudget: 1}
			wantWrongRow(t, r.countRows(t.Context()), hidden.key, problem)
		}
		succeed(t, db.Close())
	}
}

func TestKeptCertificatesAreLookedUp(t *testing.T) {
	t.Parallel()
	key := certificateKey(1)
	db := openTables(t, vfs.NewMem(), &wrongFilter{denied: key}, []row{{key, []byte("certificate")}})
	defer db.Close()
	_, err := view{db: db}.verifyCertificates(t.Context(), 0)
	wantWrongRow(t, err, key, "is missing")
}

func TestVerificationRefusesAStoreWhoseFilterHidesARow(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	s, _, _ := forked(t, c)
	all, filter := rows(t, s), new(wrongFilter)
	db := openTables(t, vfs.NewMem(), filter, all)
	defer db.Close()
	verify := func() error { return replayChain(t.Context(), view{db, s.rules}, s.db, "secret", nil) }
	succeed(t, verify())
	isTried := map[byte]bool{}
	for _, r := range all {
		if isTried[r.key[0]] {
			continue
		}
		isTried[r.key[0]] = true
		filter.denied = r.key
		if verify() == nil {
			t.Errorf("the store passes although a lookup misses %s", rowName(r.key))
		}
	}
}

func TestRowThatAnIndexHidesFromASeekIsWrong(t *testing.T) {
	t.Parallel()
	files, filter := vfs.NewMem(), new(wrongFilter)
	hidden := []byte("dab2")
	// The first block ends with the hidden row, whose key is therefore in the index.
	table := []row{{[]byte("dab1"), nil}, {hidden, make([]byte, 4000)}, {[]byte("dab3"), make([]byte, 4000)}}
	succeed(t, openTables(t, files, filter, table).Close())

	var path string
	for _, name := range must(files.List("/tables")) {
		if strings.HasSuffix(name, ".sst") {
			path = "/tables/" + name
		}
	}
	raw := must(io.ReadAll(must(files.Open(path))))
	reader := must(sstable.NewMemReader(raw, sstable.ReaderOptions{}))
	at := must(reader.Layout()).Index[0]
	succeed(t, reader.Close())
	index := raw[at.Offset:][:at.Length+1] // The checksum also covers the type of the block.
	copy(index[bytes.Index(index, hidden):], "dab1")
	sum := crc32.Checksum(index, crc32.MakeTable(crc32.Castagnoli))
	binary.LittleEndian.PutUint32(raw[at.Offset+at.Length+1:], (sum>>15|sum<<17)+0xa282ead8)
	file := must(files.Create(path, vfs.WriteCategoryUnspecified))
	must(file.Write(raw))
	succeed(t, file.Close())

	db := openTables(t, files, filter)
	defer db.Close()
	keyOf := func(key, _ []byte) (string, error) { return string(key), nil }
	v := view{db: db}
	if scanned, sought := must(collect(v.rows(nil, nil, false), 9, keyOf)), must(collect(v.rows(hidden, nil, false), 9, keyOf)); len(scanned) != 3 || len(sought) != 1 {
		t.Fatalf("want the row hidden only from a seek, got %q and %q", scanned, sought)
	}
	_, err := collect(v.checkedRows(nil, nil), 9, keyOf)
	wantWrongRow(t, err, hidden, "is missing")
}
