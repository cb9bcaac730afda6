package serve

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// A journal is its header and then one line for each entry: the CRC-32 of the entry's JSON in 8 hex
// digits, a space, and that JSON.
const (
	journalHeader = "lp2p-requests/1\n"
	sumBytes      = 9
	maxLineBytes  = chain.MaxReceiptBytes // more than any transaction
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

// appendTo appends the line of an entry.
func (e entry) appendTo(lines []byte) []byte {
	var text bytes.Buffer
	_ = jsonout.NewEncoder(&text).Encode(e) // each field has a JSON form
	raw := bytes.TrimSpace(text.Bytes())
	return fmt.Appendf(lines, "%08x %s\n", crc32.ChecksumIEEE(raw), raw)
}

// parseEntry reads a line without its end.
func parseEntry(line []byte) (e entry, ok bool) {
	if len(line) <= sumBytes || string(line[:sumBytes]) != fmt.Sprintf("%08x ", crc32.ChecksumIEEE(line[sumBytes:])) {
		return e, false
	}
	err := json.Unmarshal(line[sumBytes:], &e)
	return e, err == nil
}

// readEntries visits the entries of a journal, and returns the size of its whole lines. A crash
// may have left a part of a line after them. Other damage is an error.
func readEntries(r io.Reader, visit func(entry)) (size int64, _ error) {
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
	number := 1
	for ; lines.Scan(); number++ {
		line := lines.Bytes()
		e, ok := parseEntry(line[:len(line)-1])
		switch whole := line[len(line)-1] == '\n'; {
		case number == 1 && lines.Text() == journalHeader:
		case number > 1 && ok && whole:
			visit(e)
		case number > 1 && !whole && (!ok || line[len(line)-1] == 0): // not an entry whose line end is damaged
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

func damagedAt(line int) error {
	if line == 1 {
		return fmt.Errorf("want a journal that begins with %q: use the version of lp2pnode that wrote it, or move it away; a repeated request may then make a second record", journalHeader)
	}
	return fmt.Errorf("line %d is damaged: remove that line; a repeat of its request may then make a second record", line)
}
