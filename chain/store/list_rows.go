package store

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// The list has one row for each block with records, which has what a filter asks about each of
// them. That costs far less than rows for each record and filter. Three more kinds of rows lead to the
// blocks of a time, an organisation and a term. A term is the beginning of a name or subject, folded.

const maxTermBytes = 128

// listEntry is a record in the list row of its block.
type listEntry struct {
	index         uint64
	sender        uint32 // senderSum of its address
	organisation  []byte
	name, subject []byte // terms
}

func senderSum(a chain.Address) uint32 { return crc32.ChecksumIEEE([]byte(a)) }

// appendListEntry appends the entry of a transaction, unless it is an order or has no data. r is
// what record.ParseWithSubject returns for it.
func appendListEntry(list []byte, t *chain.Transaction, r record.Record, organisation string, index int) []byte {
	if t.Data == "" || t.To == chain.SystemAddress {
		return list
	}
	var name string
	if r.File != nil {
		name = r.File.Name
	} else if r.Subject == "" {
		name = fileName(t.Data)
	}
	list = binary.BigEndian.AppendUint32(binary.AppendUvarint(list, uint64(index)), senderSum(t.From))
	for _, text := range [...]string{organisation, term(name), term(r.Subject)} {
		list = append(binary.AppendUvarint(list, uint64(len(text))), text...)
	}
	return list
}

// fileName returns the name that record.ParseFile finds, or "". It is much faster for texts and
// for the usual form of a file.
func fileName(data string) string {
	if strings.HasPrefix(data, `{"name":`) {
		var sum chain.Hash
		s := canonical.NewScanner([]byte(data))
		s.Literal(`{"name":`)
		name := s.Text()
		s.Literal(`,"sha256":`)
		s.Hex(sum[:])
		s.Literal(`,"size":`)
		s.Integer()
		s.Literal(`}`)
		if s.End(); s.Err() == nil {
			return name
		}
	}
	if !strings.Contains(data, `"sha256"`) && !strings.Contains(data, `\u00`) {
		return ""
	}
	file, _ := record.ParseFile(data) // or it is a text
	return file.Name
}

// newListRow returns a row without a value if the block has no records.
func newListRow(b *chain.Block, entries []byte) row {
	if len(entries) == 0 {
		return row{}
	}
	return row{numberKey(listRow, b.Height), append(binary.AppendUvarint(nil, b.Timestamp), entries...)}
}

// listEntries iterates over the value of a list row. An error ends it.
func listEntries(list row) iter.Seq2[listEntry, error] {
	return func(yield func(listEntry, error) bool) {
		r := reader{rest: list.value}
		for r.uvarint(); len(r.rest) > 0; { // after the time
			e := listEntry{index: r.uvarint()}
			sender := r.bytes(4)
			e.organisation, e.name, e.subject = r.bytes(r.uvarint()), r.bytes(r.uvarint()), r.bytes(r.uvarint())
			if r.bad {
				yield(listEntry{}, damaged(list.key, "ends within a record"))
				return
			}
			if e.sender = binary.BigEndian.Uint32(sender); !yield(e, nil) {
				return
			}
		}
	}
}

// appendListRows appends the list row of a block and the rows that lead to it, if it has records.
func appendListRows(rows []row, list row) ([]row, error) {
	if len(list.value) == 0 {
		return rows, nil
	}
	height, err := heightIn(list.key)
	if err != nil {
		return nil, err
	}
	timestamp, _ := binary.Uvarint(list.value)
	rows = append(rows, row{key: binary.BigEndian.AppendUint64(numberKey(timeRow, timestamp), height)})
	var terms [][]byte
	organisations := map[string]bool{"": true}
	for e, err := range listEntries(list) {
		if err != nil {
			return nil, err
		}
		if !organisations[string(e.organisation)] {
			organisations[string(e.organisation)] = true
			rows = append(rows, row{key: txPosKey(organisationRow, subjectKey(string(e.organisation)), TxPos{Height: height})})
		}
		for _, t := range [...][]byte{e.name, e.subject} {
			if len(t) > 0 {
				terms = append(terms, t)
			}
		}
	}
	slices.SortFunc(terms, bytes.Compare)
	for _, t := range slices.CompactFunc(terms, bytes.Equal) {
		key := append(append(make([]byte, 0, 1+len(t)+8), termRow), t...)
		rows = append(rows, row{key: binary.BigEndian.AppendUint64(key, height)})
	}
	return append(rows, list), nil
}

// heightIn returns the height at the end of the key of a list row, a term row or a time row.
func heightIn(key []byte) (uint64, error) {
	if len(key) < 1+8 {
		return 0, damaged(key, "want a height")
	}
	return binary.BigEndian.Uint64(key[len(key)-8:]), nil
}

func term(text string) string {
	text = fold(text)
	return text[:min(len(text), maxTermBytes)]
}

// foldable has the letters that fold changes: Latin, Greek, Cyrillic, Armenian, Arabic, kana and
// Hangul. Unicode's later additions are left out, because the rows must not depend on its version.
var foldable = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x00C0, Hi: 0x0556, Stride: 1},
	{Lo: 0x0622, Hi: 0x06D3, Stride: 1},
	{Lo: 0x1E00, Hi: 0x1FFC, Stride: 1},
	{Lo: 0x3041, Hi: 0x30FF, Stride: 1},
	{Lo: 0xAC00, Hi: 0xD7A3, Stride: 1},
}}

// fold returns a text in lower case and without accents, whichever way a system has composed its letters.
func fold(text string) string {
	if !strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf }) {
		return strings.ToLower(text)
	}
	folded := make([]byte, 0, len(text))
	for _, c := range text {
		if c >= utf8.RuneSelf && !unicode.Is(foldable, c) {
			folded = utf8.AppendRune(folded, c)
			continue
		}
		for _, part := range norm.NFD.String(string(c)) {
			if part == 'ς' { // the form of σ at the end of a word
				part = 'σ'
			}
			if part < 0x0300 || part > 0x036F {
				folded = utf8.AppendRune(folded, unicode.ToLower(part))
			}
		}
	}
	return string(folded)
}
