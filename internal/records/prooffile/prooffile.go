// Package prooffile reads and writes the data of a proof, which is an HTML file that has a receipt,
// the genesis file of its chain, and a checker (protocol §9.5).
//
// Whoever made a proof chose its checker and its genesis file. So this package cannot read them.
package prooffile

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// MaxBytes limits the text of a proof.
const MaxBytes = 32 << 20

const (
	startBytes = 4096 // of the text, in which the receipt begins
	lineBytes  = 76
	space      = " \t\r\n"
)

// The labels of the parts, in their order.
const (
	receiptLabel = "RECEIPT"
	tlogLabel    = "TLOG PROOF"
	genesisLabel = "GENESIS"
)

// ErrDamaged means that a text begins as a proof, but a part cannot be decoded.
var ErrDamaged = errors.New("damaged proof")

// Parts are what a verdict may use of a proof. None of it is checked yet.
type Parts struct {
	Receipt   []byte // of any kind
	TlogProof []byte // empty if the proof has none
}

func begin(label string) []byte { return []byte("-----BEGIN LP2P " + label + "-----") }
func end(label string) []byte   { return []byte("-----END LP2P " + label + "-----") }

// Encode returns the text that a proof has near its start. It has no character that HTML reserves.
func Encode(p Parts, genesis []byte) []byte {
	text := appendPart(nil, receiptLabel, p.Receipt)
	if len(p.TlogProof) > 0 {
		text = appendPart(text, tlogLabel, p.TlogProof)
	}
	return appendPart(text, genesisLabel, genesis)
}

func appendPart(text []byte, label string, content []byte) []byte {
	text = fmt.Appendf(text, "%s\n", begin(label))
	for line := range slices.Chunk(base64.StdEncoding.AppendEncode(nil, content), lineBytes) {
		text = append(append(text, line...), '\n')
	}
	return fmt.Appendf(text, "%s\n", end(label))
}

// Read returns the parts of a proof in any encoding that package input reads. If file is no proof,
// the parts are nil, and the reader has all its bytes. An error may match ErrDamaged or
// input.ErrTooLarge.
func Read(file io.Reader) (*Parts, io.Reader, error) {
	const enough = 2*startBytes + 2 // in UTF-16, after the byte order mark
	whole := bufio.NewReaderSize(file, enough)
	raw, err := whole.Peek(enough)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	if err != nil { // a terminal would wait for a second end
		whole = bufio.NewReader(bytes.NewReader(raw))
	}
	start := input.Text(raw)
	start = start[:min(len(start), startBytes)]
	if !bytes.HasPrefix(bytes.TrimLeft(start, space), []byte("<")) || !bytes.Contains(start, begin(receiptLabel)) {
		return nil, whole, nil
	}
	text, err := input.ReadAll(whole, MaxBytes)
	if err != nil {
		return nil, nil, err
	}
	parts, err := decode(text)
	return parts, nil, err
}

// decode reads the first receipt, and the tlog-proof if it comes next. Nothing after them counts.
func decode(text []byte) (_ *Parts, err error) {
	var p Parts
	_, text, _ = bytes.Cut(text, begin(receiptLabel))
	if p.Receipt, text, err = cutPart(text, receiptLabel); err != nil {
		return nil, err
	}
	if text, found := bytes.CutPrefix(bytes.TrimLeft(text, space), begin(tlogLabel)); found {
		if p.TlogProof, _, err = cutPart(text, tlogLabel); err != nil {
			return nil, err
		}
	}
	return &p, nil
}

func cutPart(text []byte, label string) (content, rest []byte, err error) {
	body, rest, found := bytes.Cut(text, end(label))
	if !found {
		return nil, nil, fmt.Errorf("%w: its part %s has no end", ErrDamaged, label)
	}
	body = slices.DeleteFunc(bytes.Clone(body), func(b byte) bool { return b == ' ' || b == '\t' }) // the decoder skips line ends
	if content, err = base64.StdEncoding.Strict().AppendDecode(nil, body); err != nil {
		return nil, nil, fmt.Errorf("%w: its part %s is not base64", ErrDamaged, label)
	}
	return content, rest, nil
}
