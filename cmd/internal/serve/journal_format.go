package serve

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// A journal is its header and then one line for each entry: the CRC-32 of the entry's JSON in 8 hex
// digits, a space, and that JSON. A journal of the first format has the same lines, but no tables beside
// it. The releases that wrote it refuse the second header, so they cannot overlook the keys in the tables.
const (
	journalHeader     = "lp2p-requests/2\n"
	firstHeader       = "lp2p-requests/1\n"
	usualLineBytes    = 640 // with the transaction of a file
	finishedLineBytes = 256
	sumBytes          = 9
	maxLineBytes      = chain.MaxReceiptBytes // more than any transaction
)

// entry says what has become of a request key. It has the signed transaction, or the id of the
// record and its time, or neither if the key is free again.
type entry struct {
	Request     chain.Hash         `json:"request"`         // SHA-256 of the request key
	Digest      chain.Hash         `json:"digest,omitzero"` // of what the client has asked for
	Transaction client.Transaction `json:"transaction,omitzero"`
	Lost        chain.Hash         `json:"lost,omitzero"` // with Transaction: the key's earlier record, which the chain has given up
	ID          chain.Hash         `json:"id,omitzero"`
	Time        int64              `json:"time,omitzero"` // Unix seconds
}

// appendTo appends the line of an entry. It writes the JSON by hand, because each record has two entries.
func (e entry) appendTo(lines []byte) []byte {
	start := len(lines) + sumBytes
	lines = appendHash(append(lines, "00000000 "...), `{"request":"`, e.Request)
	if e.Digest != (chain.Hash{}) {
		lines = appendHash(lines, `,"digest":"`, e.Digest)
	}
	if !e.Transaction.IsZero() {
		lines = append(append(lines, `,"transaction":`...), e.Transaction.Raw()...)
	}
	if e.Lost != (chain.Hash{}) {
		lines = appendHash(lines, `,"lost":"`, e.Lost)
	}
	if e.ID != (chain.Hash{}) {
		lines = appendHash(lines, `,"id":"`, e.ID)
	}
	if e.Time != 0 {
		lines = strconv.AppendInt(append(lines, `,"time":`...), e.Time, 10)
	}
	lines = append(lines, '}')
	hex.Encode(lines[start-sumBytes:], binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(lines[start:])))
	return append(lines, '\n')
}

// appendHash appends the start of a field, and a hash as the rest of its string.
func appendHash(b []byte, start string, h chain.Hash) []byte {
	return append(hex.AppendEncode(append(b, start...), h[:]), '"')
}

// parseEntry reads a line without its end.
func parseEntry(line []byte) (e entry, ok bool) {
	if len(line) <= sumBytes || string(line[:sumBytes]) != fmt.Sprintf("%08x ", crc32.ChecksumIEEE(line[sumBytes:])) {
		return e, false
	}
	err := json.Unmarshal(line[sumBytes:], &e)
	return e, err == nil
}

// trimLine removes the end of a line, and the white space that an editor may have put before it.
func trimLine(line []byte) []byte { return bytes.TrimRight(line, " \t\r\n") }

// headerOf returns the first line of a journal as the program writes it.
func headerOf(start []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimPrefix(start, []byte("\ufeff")), []byte("\n"))
	return string(trimLine(line)) + "\n"
}

// readEntries visits the entries of a journal, and returns the size of its lines, of which the last may lack its end
// if a person has edited the file. A crash may have left a part of a line after them. Other damage is an error, and so is one of visit.
func readEntries(r io.Reader, visit func(entry) error) (size int64, _ error) {
	return readEntriesFrom(r, position{}, func(e entry, _ position) error { return visit(e) })
}

// position is the beginning of a line in a journal.
type position struct {
	Offset int64 `json:"offset"`
	Lines  int   `json:"lines"` // before it
}

// readEntriesFrom is readEntries for a reader that begins at a position. visit also gets the position after its entry.
func readEntriesFrom(r io.Reader, from position, visit func(entry, position) error) (size int64, _ error) {
	size = from.Offset
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLineBytes)
	lines.Split(func(data []byte, atEnd bool) (int, []byte, error) {
		if i := bytes.IndexByte(data, '\n'); i >= 0 {
			return i + 1, data[:i+1], nil
		} else if atEnd && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	number := from.Lines + 1
	for ; lines.Scan(); number++ {
		line := lines.Bytes()
		text := trimLine(line)
		e, ok := parseEntry(text)
		switch {
		case number == 1:
			if header := headerOf(line); header != journalHeader && header != firstHeader {
				return 0, damagedAt(number)
			}
		case len(text) == 0:
		case ok:
			if err := visit(e, position{size + int64(len(line)), number}); err != nil {
				return 0, err
			}
		case isCut(line):
			return size, lines.Err()
		default:
			return 0, damagedAt(number)
		}
		size += int64(len(line))
	}
	if number == 1 && lines.Err() == nil || errors.Is(lines.Err(), bufio.ErrTooLong) {
		return 0, damagedAt(number)
	}
	return size, lines.Err()
}

// isCut reports whether a line that is no entry may be what a crash has left, and not an entry whose line end is damaged.
func isCut(line []byte) bool {
	last := len(line) - 1
	_, isEntry := parseEntry(line[:last])
	return line[last] != '\n' && (!isEntry || line[last] == 0)
}

func damagedAt(line int) error {
	if line == 1 {
		return fmt.Errorf("want a journal that begins with %q: use the version of lp2pnode that wrote it, or move it away; a repeated request may then make a second record", journalHeader)
	}
	return fmt.Errorf("line %d is damaged: remove that line; a repeat of its request may then make a second record", line)
}
