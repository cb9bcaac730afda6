package record

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"regexp"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// detectBytes is how many bytes other than white space show the kind of a receipt.
const detectBytes = 4096

// Detect reads the start of a receipt of any kind, layout and encoding. It returns Archive, Log or
// ItemProof for [VerifyBatch], and "" for [Verify]. A damaged archive or log may get the format of
// the other. The reader has the whole text in UTF-8, and repeats the error.
func Detect(receipt io.Reader) (Format, io.Reader, error) {
	text, part := input.NewReader(receipt), make([]byte, detectBytes)
	var start []byte
	var err error
	for visible := 0; err == nil && visible < detectBytes && len(start) <= MaxInputBytes; {
		var n int
		n, err = text.Read(part)
		start = append(start, part[:n]...)
		for field := range bytes.FieldsSeq(part[:n]) {
			visible += len(field)
		}
	}
	if err != nil {
		text = failingReader{err}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return formatOf(start), io.MultiReader(bytes.NewReader(start), text), err
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// IsBatchFile reports whether a text in UTF-8 is meant for [VerifyBatch] and not for [Verify]. Its
// first few kilobytes after the white space are enough.
func IsBatchFile(start []byte) bool { return formatOf(start) != "" }

// The marks find the kind of a text whose first value is damaged.
var (
	itemMark  = regexp.MustCompile(`"format"\s*:\s*"lp2p-item|"leaf"\s*:\s*\{`)
	batchMark = regexp.MustCompile(`"format"\s*:\s*"lp2p-|(?m)^\{"(check|erased)":`)
)

// formatOf decides by the first field that only one kind has, because the order of fields is free.
func formatOf(start []byte) Format {
	start = bytes.TrimLeft(start, " \t\r\n\uFEFF")
	dec := jsontext.NewDecoder(bytes.NewReader(start))
	for _, err := dec.ReadToken(); err == nil && dec.StackDepth() == 1; {
		var token jsontext.Token
		if token, err = dec.ReadToken(); err != nil || token.Kind() != '"' {
			break
		}
		switch token.String() {
		case "index", "leaf", "proof", "receipt":
			return ItemProof
		case "format":
			if token, err = dec.ReadToken(); err != nil {
				break
			}
			if format := Format(token.String()); format == Archive || format == Log || format == ItemProof {
				return format
			}
		default:
			err = dec.SkipValue()
		}
	}
	switch {
	case itemMark.Match(start):
		return ItemProof
	case batchMark.Match(start):
		return Log
	}
	return ""
}
