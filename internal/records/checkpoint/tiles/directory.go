package tiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	lockFile = ".lock"
	keyFile  = "log.vkey"

	adviseRemoval = "%w (if that file is damaged, remove it)"

	parallelWrites = 16 // each waits for two syncs
)

// Directory is a log that this process alone writes. Each file appears whole or not at all, and
// only after the files that it refers to.
type Directory struct {
	Source
	lock *os.File
}

// publicDisk makes files that a web server may read.
type publicDisk struct{ safefile.OS }

func (publicDisk) Create(path string) (safefile.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o666)
	if err != nil {
		return nil, err
	}
	if err := safefile.InheritOwner(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// OpenDirectory makes a directory if it is missing, and locks it until Close.
func OpenDirectory(path string) (*Directory, error) {
	d := &Directory{dir: path}
	err := safefile.MakeDirs(path, 0o777)
	if err == nil {
		d.lock, err = os.OpenFile(d.name(lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	}
	if err != nil {
		return nil, err
	}
	if err := errors.Join(safefile.InheritOwner(d.lock.Name()), safefile.TryLock(d.lock)); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Close frees the lock.
func (d *Directory) Close() error { return d.lock.Close() }

func (d *Directory) write(path string, content []byte) error {
	if err := safefile.MakeDirs(filepath.Dir(d.name(path)), 0o777); err != nil {
		return err
	}
	return safefile.Replace(publicDisk{}, d.name(path), content)
}

// Key returns the public key that SetKey has written, with a line end, or "".
func (d *Directory) Key(ctx context.Context) (string, error) {
	raw, err := d.read(ctx, keyFile, checkpoint.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return string(raw), err
}

// SetKey writes the public key of the log, which tools such as fsck take as a file.
func (d *Directory) SetKey(key string) error { return d.write(keyFile, []byte(key+"\n")) }

// SetCheckpoint replaces the current checkpoint.
func (d *Directory) SetCheckpoint(c *checkpoint.Checkpoint) error {
	return d.write(checkpointFile, c.Raw)
}

// Keep adds a cosigned checkpoint to those that stay, or replaces that of its size. So a record
// keeps the time at which it was first witnessed.
func (d *Directory) Keep(ctx context.Context, policy *checkpoint.Policy, c *checkpoint.Checkpoint) error {
	var indexed uint64 // the heights below it have a kept checkpoint
	if latest, err := d.checkpoint(ctx, policy, latestFile); err == nil {
		indexed = latest.Size
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf(adviseRemoval, err)
	}
	if err := d.write(keptPath(c.Size), c.Raw); err != nil {
		return err
	}
	writes, ctx := errgroup.WithContext(ctx)
	writes.SetLimit(parallelWrites)
	for height := indexed; height < c.Size && ctx.Err() == nil; height += indexHeights - height%indexHeights {
		writes.Go(func() error { return d.addToIndex(ctx, height, c.Size) })
	}
	stopped := ctx.Err()
	if err := writes.Wait(); err != nil {
		return err
	} else if stopped != nil {
		return stopped
	}
	return d.write(latestFile, c.Raw)
}

func (d *Directory) addToIndex(ctx context.Context, height, size uint64) error {
	sizes, err := d.index(ctx, height)
	if err != nil {
		return fmt.Errorf(adviseRemoval, err)
	}
	sizes = append(sizes, size)
	slices.Sort(sizes)
	var text []byte
	for _, size := range slices.Compact(sizes) {
		text = fmt.Appendln(text, size)
	}
	return d.write(indexPath(height), text)
}
