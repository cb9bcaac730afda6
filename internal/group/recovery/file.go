// Package recovery makes and adopts the files with which the operators of a chain go on after its
// validators can make no block final any more (protocol §12.9).
//
// If validators are gone, AtTip names those that remain. If blocks from the future have become final,
// ReplaceFuture makes a branch with the same transactions. If the ledger has ended, Reopen adds a block
// after the last one. Making a file changes nothing. Every node then adopts it with Prepare and
// Adoption.Apply.
package recovery

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// maxFileBytes limits a file. Its blocks are held in memory, as in any reorg.
const maxFileBytes = 1<<31 - 1

// File is a recovery. If that gives up final blocks or reopens a ledger, its line is followed by new
// blocks, one on each line. They end with the block of the recovery, so its hash covers them.
type File struct {
	chain.Recovery
	Blocks [][]byte // the lowest first; Prepare checks them
}

// ReadText returns the text of a file for Parse. It reads beyond the size of a recovery only if
// blocks follow. Its errors are those of input.ReadAll.
func ReadText(r io.Reader) ([]byte, error) {
	text := bufio.NewReaderSize(input.NewReader(r), 1<<20) // far more than the line of any recovery
	start, _ := text.Peek(text.Size())                     // the next read returns the error
	if _, blocks := split(start); blocks == nil {
		return input.ReadAll(text, chain.MaxParamsBytes)
	}
	return input.ReadAll(text, maxFileBytes)
}

// split returns the recovery of a file, and the lines of its blocks or nil.
func split(raw []byte) (recovery, blocks []byte) {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(raw), []byte("\n"))
	if !bytes.HasSuffix(bytes.TrimSpace(first), []byte("}")) || !bytes.HasPrefix(rest, []byte("{")) {
		return raw, nil
	}
	return first, rest
}

// Parse reads a file. A recovery without blocks may have any layout.
func Parse(raw []byte) (*File, error) {
	f := &File{}
	first, rest := split(raw)
	if len(first) > chain.MaxParamsBytes {
		return nil, fmt.Errorf("want a recovery of at most %d bytes, got %d", chain.MaxParamsBytes, len(first))
	}
	if _, err := canonical.FromJSON(first, &f.Recovery); err != nil {
		return nil, err
	}
	for line := range bytes.Lines(rest) {
		line = bytes.TrimSpace(line)
		if _, _, err := chain.SplitBlock(line); err != nil {
			return nil, fmt.Errorf("line %d: want a block: %w", len(f.Blocks)+2, err)
		}
		f.Blocks = append(f.Blocks, line)
	}
	if uint64(len(f.Blocks)) > f.Height {
		return nil, fmt.Errorf("want at most %d blocks, got %d", f.Height, len(f.Blocks))
	}
	return f, nil
}

// Encode returns the content of the file.
func (f *File) Encode() ([]byte, error) {
	line, err := canonical.Marshal(f.Recovery)
	return append(bytes.Join(slices.Concat([][]byte{line}, f.Blocks), []byte("\n")), '\n'), err
}

// Kept returns the height of the last block that the blocks of the file do not replace.
func (f *File) Kept() uint64 { return f.Height - uint64(len(f.Blocks)) }

// ReplacesBlocks reports whether the file has a branch as ReplaceFuture makes it. Such a branch has at least two
// blocks, whereas Reopen adds only one.
func (f *File) ReplacesBlocks() bool { return len(f.Blocks) > 1 }

// ErrTipIsFinal means that there is no block at which the validators could be replaced.
var ErrTipIsFinal = errors.New("the tip is final")

// AtTip returns the file that replaces the validators after the tip of a chain. decision is the one
// under way. With stake, bonds has those after the tip, which replace the powers.
func AtTip(tip, final chain.Cursor, decision uint64, validators chain.Validators, bonds map[chain.Address]uint64) (*File, error) {
	if tip.Height <= final.Height {
		return nil, ErrTipIsFinal
	}
	validators = maps.Clone(validators)
	for a, bond := range bonds {
		if validators[a] > 0 {
			validators[a] = bond
		}
	}
	return &File{Block: tip.Hash, Height: tip.Height, Seq: decision, Validators: validators}, nil
}
