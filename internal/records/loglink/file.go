package loglink

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// maxLineBytes leaves room for white space that people have added to a receipt.
const maxLineBytes = 2 * chain.MaxReceiptBytes

// Link is one line of a links file. It has either Start or End. The parts of its receipt fit together,
// but anybody can make such a receipt, so the caller must still verify it and compare its sender.
type Link struct {
	Start   *Start
	End     *End
	Receipt *chain.Receipt
	Line    uint64 // of the file, from 1
}

// DamageError means that a line of a links file is not the receipt of a start or an end.
type DamageError struct {
	Line uint64 // from 1
	Cut  bool   // it is the last line and has no line end, as after a crash of the writer
	Err  error
}

func (e *DamageError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *DamageError) Unwrap() error { return e.Err }

// Read returns the links of a file in their order. For a damaged line it yields a *DamageError and
// goes on with the next line, if it can. Any other error comes from the file and ends the sequence.
// The same record may occur more than once. The receipts may be indented, in one JSON array, or
// separated by carriage returns.
func Read(file io.Reader) iter.Seq2[Link, error] {
	return func(yield func(Link, error) bool) {
		var number, read uint64 // the first and the last line of the present value
		var unended bool
		lines := bufio.NewScanner(input.NewReader(file))
		lines.Buffer(nil, maxLineBytes)
		lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
			n, value, err := scanValue(data, atEOF)
			unended = n > 0 && data[n-1] != '\n'
			return n, value, err
		})
		for lines.Scan() {
			number = read + 1
			read = number + uint64(bytes.Count(lines.Bytes(), []byte("\n")))
			line := bytes.TrimSpace(lines.Bytes())
			if len(line) == 0 {
				continue
			}
			for link, err := range parseLinks(line) {
				link.Line = number
				if err != nil {
					err = &DamageError{Line: number, Cut: unended && number == read && !mayHaveMany(line), Err: err}
				}
				if !yield(link, err) {
					return
				}
			}
		}
		if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
			yield(Link{}, &DamageError{Line: read + 1, Err: err})
		} else if err != nil {
			yield(Link{}, err)
		}
	}
}

// scanValue is bufio.ScanLines, but keeps the lines of an indented object or array together. It does so
// only if the first of them is a brace or bracket alone, so that a line which a crash has cut swallows no other.
func scanValue(data []byte, atEOF bool) (int, []byte, error) {
	n, line, err := bufio.ScanLines(data, atEOF)
	if opening := string(bytes.TrimSpace(line)); opening != "{" && opening != "[" {
		return n, line, err
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	if err := dec.Decode(new(json.RawMessage)); errors.Is(err, io.ErrUnexpectedEOF) && !atEOF {
		return 0, nil, nil
	} else if err != nil {
		return n, line, nil
	}
	brace := int(dec.InputOffset()) - 1
	n, line, err = bufio.ScanLines(data[brace:], atEOF)
	if n == 0 {
		return 0, nil, err
	}
	return brace + n, data[:brace+len(line)], err
}

// mayHaveMany reports whether a line was saved as an array, or with carriage returns as line ends. The
// recorder writes neither, so a crash has not cut such a line, and it must not be removed.
func mayHaveMany(line []byte) bool { return line[0] == '[' || bytes.ContainsRune(line, '\r') }

// parseLinks returns the links in a line that is not empty. It ends at the first value that is not JSON.
func parseLinks(line []byte) iter.Seq2[Link, error] {
	return func(yield func(Link, error) bool) {
		if !mayHaveMany(line) {
			yield(parseLink(line))
			return
		}
		dec := json.NewDecoder(bytes.NewReader(line))
		hasRest := func() bool { return dec.InputOffset() < int64(len(line)) }
		if line[0] == '[' {
			_, _ = dec.Token() // which is that bracket
		}
		for hasRest() && dec.More() {
			var value json.RawMessage
			if err := dec.Decode(&value); err != nil {
				yield(Link{}, fmt.Errorf("it is not a receipt: %w", err))
				return
			}
			if !yield(parseLink(value)) {
				return
			}
		}
		if line[0] == '[' {
			_, _ = dec.Token() // An array without its end has lost nothing that was read.
		}
		if hasRest() {
			yield(Link{}, errors.New("other text follows the receipts"))
		}
	}
}

func parseLink(line []byte) (Link, error) {
	raw, err := canonical.FromJSON(line, &chain.Receipt{})
	if err != nil {
		return Link{}, fmt.Errorf("it is not a receipt: %w", err)
	}
	receipt, err := chain.DecodeReceiptOfAnyVersion(raw)
	if err != nil {
		return Link{}, fmt.Errorf("the receipt was changed or forged: %w", err)
	}
	if start, ok := ParseStart(receipt.Transaction.Data); ok {
		return Link{Start: &start, Receipt: receipt}, nil
	}
	if end, ok := ParseEnd(receipt.Transaction.Data); ok {
		return Link{End: &end, Receipt: receipt}, nil
	}
	return Link{}, errors.New("the receipt is not that of a log's start or end")
}
