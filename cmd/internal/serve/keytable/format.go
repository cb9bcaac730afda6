package keytable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A table is a header, a slot for each bucket, and rows that are sorted by their hashes. The first eight
// bytes of a hash select its bucket, so looking for a hash that the table lacks usually reads one slot and
// nothing else. Numbers are big-endian, and checksums are CRC-32C.
const (
	magic = "lp2p-request-keys/1\n"

	slotBytes     = 128 // and of the header
	rowBytes      = 104
	rowsPerBucket = 64 // at most, on average

	filterAt     = 16
	sumAt        = slotBytes - 4
	filterBits   = 8 * (sumAt - filterAt)
	filterProbes = 8 // fewer than 3 of 1,000 other hashes pass
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// row is a hash, two further hashes, and a time. A Record has a row of its fields. If it has an ID, it
// also has a row of the ownerHash of that, its key, zeros, and its time.
type row [rowBytes]byte

func newRow(hash, second, third chain.Hash, time int64) (r row) {
	copy(r[:], hash[:])
	copy(r[32:], second[:])
	copy(r[64:], third[:])
	binary.BigEndian.PutUint64(r[96:], uint64(time))
	return r
}

func (r *row) hash() chain.Hash  { return chain.Hash(r[:32]) }
func (r *row) owner() chain.Hash { return chain.Hash(r[32:64]) }
func (r *row) hasID() bool       { return chain.Hash(r[64:96]) != chain.Hash{} }
func (r *row) time() int64       { return int64(binary.BigEndian.Uint64(r[96:])) }

func (r *row) record() Record {
	return Record{Key: r.hash(), Digest: chain.Hash(r[32:64]), ID: chain.Hash(r[64:96]), Time: r.time()}
}

// ownerHash inverts an id, because a client could choose a request key whose hash is the id itself.
func ownerHash(id chain.Hash) chain.Hash {
	for i := range id {
		id[i] = ^id[i]
	}
	return id
}

func compareRows(a, b *row) int {
	if order := cmp.Compare(binary.BigEndian.Uint64(a[:]), binary.BigEndian.Uint64(b[:])); order != 0 {
		return order
	}
	return bytes.Compare(a[:32], b[:32])
}

// sortedRows returns the rows of records, with one for each hash.
func sortedRows(records []Record) []*row {
	rows := make([]row, 0, 2*len(records))
	for _, r := range records {
		rows = append(rows, newRow(r.Key, r.Digest, r.ID, r.Time))
		if r.ID != (chain.Hash{}) {
			rows = append(rows, newRow(ownerHash(r.ID), r.Key, chain.Hash{}, r.Time))
		}
	}
	sorted := make([]*row, len(rows))
	for i := range rows {
		sorted[i] = &rows[i]
	}
	slices.SortFunc(sorted, compareRows)
	return slices.CompactFunc(sorted, func(a, b *row) bool { return compareRows(a, b) == 0 })
}

// slot describes a bucket: the number of its first row (8 bytes), how many it has (4), their checksum (4),
// a Bloom filter of their hashes, and its own checksum (4).
type slot [slotBytes]byte

func (s *slot) firstRow() uint64 { return binary.BigEndian.Uint64(s[:]) }
func (s *slot) rowCount() uint64 { return uint64(binary.BigEndian.Uint32(s[8:])) }

func (s *slot) setRows(first uint64, rows []byte) {
	binary.BigEndian.PutUint64(s[:], first)
	binary.BigEndian.PutUint32(s[8:], uint32(len(rows)/rowBytes))
	binary.BigEndian.PutUint32(s[12:], crc32.Checksum(rows, castagnoli))
}

func (s *slot) matches(rows []byte) bool {
	return binary.BigEndian.Uint32(s[12:]) == crc32.Checksum(rows, castagnoli)
}

// sum begins with the number of the bucket, so that a slot in the wrong place counts as damage.
func (s *slot) sum(bucket uint64) uint32 { return crc32.Update(uint32(bucket), castagnoli, s[:sumAt]) }

func (s *slot) seal(bucket uint64) { binary.BigEndian.PutUint32(s[sumAt:], s.sum(bucket)) }

func (s *slot) isIntact(bucket uint64) bool {
	return binary.BigEndian.Uint32(s[sumAt:]) == s.sum(bucket)
}

// probe returns one of the places of a hash in a filter.
func probe(hash *chain.Hash, number int) (index uint16, mask byte) {
	bit := binary.BigEndian.Uint16(hash[8+2*number:]) % filterBits
	return filterAt + bit/8, 1 << (bit % 8)
}

func (s *slot) include(hash chain.Hash) {
	for number := range filterProbes {
		index, mask := probe(&hash, number)
		s[index] |= mask
	}
}

func (s *slot) mayInclude(hash chain.Hash) bool {
	for number := range filterProbes {
		if index, mask := probe(&hash, number); s[index]&mask == 0 {
			return false
		}
	}
	return true
}

// header is stored as the magic, its fields in 8 bytes each, and zeros up to the checksum of a slot.
type header struct {
	buckets uint64
	rows    uint64
	records uint64 // rows with an ID
	newest  int64  // the latest time of a row
}

func (h header) encode() *slot {
	s := new(slot)
	fields := append(s[:0], magic...)
	for _, field := range []uint64{h.buckets, h.rows, h.records, uint64(h.newest)} {
		fields = binary.BigEndian.AppendUint64(fields, field)
	}
	s.seal(0)
	return s
}

// decodeHeader reports whether s is the header of a table of a size.
func decodeHeader(s *slot, size uint64) (h header, ok bool) {
	field := func(number int) uint64 { return binary.BigEndian.Uint64(s[len(magic)+8*number:]) }
	h = header{buckets: field(0), rows: field(1), records: field(2), newest: int64(field(3))}
	fits := h.buckets > 0 && max(h.buckets, h.rows, h.records) <= size/rowBytes && h.size() == size
	return h, fits && *h.encode() == *s
}

func (h header) bucketOf(hash chain.Hash) uint64 {
	bucket, _ := bits.Mul64(binary.BigEndian.Uint64(hash[:]), h.buckets)
	return bucket
}

func (header) slotOffset(bucket uint64) int64 { return int64(slotBytes * (1 + bucket)) }
func (h header) rowOffset(number uint64) int64 {
	return h.slotOffset(h.buckets) + int64(rowBytes*number)
}
func (h header) size() uint64 { return uint64(h.rowOffset(h.rows)) }
