package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// search is what a receipt file has of some paths.
type search struct {
	numbers []uint64      // for each path; 0 if the file does not have it
	leaves  []record.Leaf // likewise
	proved  bool          // the file has its receipt
}

// searchFile reads the whole receipt file of an archive.
func searchFile(ctx context.Context, path string, items []string) (*search, error) {
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := record.NewBatchReader(batchfile.FromStart(ctx, f))
	var found *search
	if err == nil {
		found, err = searchPaths(r, items)
	}
	if errors.As(err, new(*record.DamageError)) {
		err = fmt.Errorf("%s is damaged in %w", path, err)
	}
	return found, err
}

// FirstVersion returns the receipt file that gives a file its earliest date: the first of a folder
// that has it as the newest one with its path does. It reads few of them if the newest has the path.
//
// skipped, unless it is nil, gets the error of each receipt file that is damaged or unreadable.
func FirstVersion(ctx context.Context, folder, item string, skipped func(error)) (string, error) {
	paths, err := versionFiles(folder)
	if err != nil {
		return "", err
	}
	leafIn := func(i int) (_ *record.Leaf, usable bool) {
		found, err := searchFile(ctx, paths[i], []string{item})
		if err != nil && skipped != nil && ctx.Err() == nil {
			skipped(err)
		}
		if usable = err == nil && found.proved; !usable || found.numbers[0] == 0 {
			return nil, usable
		}
		return &found.leaves[0], true
	}
	var want *record.Leaf
	first := len(paths)
	for want == nil && first > 0 {
		first--
		want, _ = leafIn(first)
	}
	for low := 0; want != nil && low < first; { // a salt is kept only from one version to the next
		middle := (low + first) / 2
		switch l, usable := leafIn(middle); {
		case !usable:
			paths, first = slices.Delete(paths, middle, middle+1), first-1
		case l != nil && l.Salt == want.Salt && l.SHA256 == want.SHA256:
			first = middle
		default:
			low = middle + 1
		}
	}
	if ctx.Err() != nil {
		return "", ctx.Err()
	} else if want == nil {
		return "", fmt.Errorf("%s %w", folder, noFile(item))
	}
	return paths[first], nil
}

// eraseInFolder erases items from each version that has them. It erases nothing if no version has
// one of them. It goes on after a receipt file that it cannot read, and then names that.
func eraseInFolder(ctx context.Context, folder string, items []string) error {
	if _, err := versionFiles(folder); err != nil {
		return err
	}
	lock, err := lockFolder(folder, safefile.Public) // it stays empty
	if err != nil {
		return err
	}
	defer lock.Discard()
	paths, failed := versionFiles(folder)
	numbers, exists := make([][]uint64, len(paths)), make([]bool, len(items))
	for i, path := range paths {
		found, err := searchFile(ctx, path, items)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%w; it may still have the items, so replace or remove it, and erase them again", err))
			continue
		}
		for k, n := range found.numbers {
			if n > 0 {
				numbers[i], exists[k] = append(numbers[i], n), true
			}
		}
	}
	if k := slices.Index(exists, false); k >= 0 {
		return errors.Join(fmt.Errorf("%s %w", folder, noFile(items[k])), failed)
	}
	for i, path := range paths {
		if err := eraseNumbers(ctx, path, numbers[i]); err != nil {
			return errors.Join(fmt.Errorf("%w; this version and the later ones still have the items, so erase them again", err), failed)
		}
	}
	return failed
}

func eraseNumbers(ctx context.Context, path string, numbers []uint64) error {
	if len(numbers) == 0 {
		return nil
	}
	l, err := safefile.LockExisting(path)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }() // Rewrite has synced it
	r, err := record.NewBatchReader(batchfile.FromStart(ctx, l.File))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return l.Rewrite(func(to io.Writer) error { return r.Erase(to, numbers...) })
}
