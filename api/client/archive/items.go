package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrNoItem means that a receipt file does not have an item.
var ErrNoItem = batchfile.ErrNoItem

// Extract returns the proof of one item, which shows no other. The item is the path of a file below
// the recorded directory, or the number of a line of a log. For a folder of RecordVersion, the proof is
// from the [FirstVersion].
func Extract(ctx context.Context, receiptFile, item string) ([]byte, error) {
	if isDir(receiptFile) {
		first, err := FirstVersion(ctx, receiptFile, item, nil)
		if err != nil {
			return nil, err
		}
		receiptFile = first
	}
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(receiptFile) })
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var proof []byte
	err = withItems(ctx, f, []string{item}, func(r *record.BatchReader, numbers []uint64) (err error) {
		proof, err = r.Extract(numbers[0])
		return err
	})
	return proof, err
}

// Erase leaves only the salted hashes of some items in a receipt file. The other items still verify.
// It changes the file completely or not at all. Items are named as for Extract. For a folder of
// RecordVersion, it erases the paths from all versions, one after the other.
func Erase(ctx context.Context, receiptFile string, items ...string) error {
	if isDir(receiptFile) {
		return eraseInFolder(ctx, receiptFile, items)
	}
	l, err := safefile.LockExisting(receiptFile)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }() // Rewrite has synced it
	return withItems(ctx, l.File, items, func(r *record.BatchReader, numbers []uint64) error {
		return l.Rewrite(func(to io.Writer) error { return r.Erase(to, numbers...) })
	})
}

// withItems finds items, and calls do with their numbers and a reader at the start of the file.
func withItems(ctx context.Context, f *os.File, items []string, do func(*record.BatchReader, []uint64) error) error {
	r, err := record.NewBatchReader(batchfile.FromStart(ctx, f))
	var numbers []uint64
	if err == nil && r.Format() == record.Log {
		numbers, err = findLines(r, items)
	} else if err == nil {
		numbers, err = findFiles(r, items)
	}
	if err == nil {
		r, err = record.NewBatchReader(batchfile.FromStart(ctx, f))
	}
	if err == nil {
		err = do(r, numbers)
	}
	switch {
	case errors.Is(err, ErrNoItem):
		return fmt.Errorf("%s %w", f.Name(), err)
	case errors.As(err, new(*record.DamageError)):
		return fmt.Errorf("%s is damaged, or not the receipt file of an archive or a log: %w", f.Name(), err)
	}
	return err
}

func findLines(r *record.BatchReader, items []string) (numbers []uint64, err error) {
	var highest, lines uint64
	for _, item := range items {
		n, err := input.Uint(item, 1, math.MaxUint64)
		if err != nil {
			return nil, fmt.Errorf("%w %.60q: give the number of a line of the log, from 1", ErrNoItem, item)
		}
		numbers, highest = append(numbers, n), max(highest, n)
	}
	for ; lines < highest; lines++ {
		if _, err := r.NextLine(); errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("%w %d: its last line has the number %d", ErrNoItem, highest, lines)
		} else if err != nil {
			return nil, err
		}
	}
	return numbers, nil
}

// findFiles returns the numbers of files that a receipt file must have.
func findFiles(r *record.BatchReader, items []string) ([]uint64, error) {
	found, err := searchPaths(r, items)
	if err != nil {
		return nil, err
	}
	if i := slices.Index(found.numbers, 0); i >= 0 {
		return nil, noFile(items[i])
	}
	return found.numbers, nil
}

func noFile(item string) error {
	return fmt.Errorf("%w %q, or it is erased: give the path of a file below the recorded directory, without the name of that directory", ErrNoItem, item)
}

// searchPaths takes a path as it is typed, or else with the separators and Unicode form of a leaf.
func searchPaths(r *record.BatchReader, items []string) (*search, error) {
	spellings := func(item string) []string {
		return []string{path.Clean(item), norm.NFC.String(path.Clean(item)), norm.NFC.String(path.Clean(strings.ReplaceAll(item, `\`, "/")))}
	}
	numbers, leaves := map[string]uint64{}, map[string]record.Leaf{}
	for _, item := range items {
		for _, s := range spellings(item) {
			numbers[s] = 0
		}
	}
	for n := uint64(1); ; n++ {
		l, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if _, wanted := numbers[l.Path]; wanted {
			numbers[l.Path], leaves[l.Path] = n, *l
		}
	}
	found := &search{make([]uint64, len(items)), make([]record.Leaf, len(items)), r.Receipt() != nil}
	for i, item := range items {
		for _, s := range spellings(item) {
			if found.numbers[i] == 0 {
				found.numbers[i], found.leaves[i] = numbers[s], leaves[s]
			}
		}
	}
	return found, nil
}
