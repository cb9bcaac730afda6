package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// ErrPatterns means that the file .lp2pignore of a directory has an invalid line.
var ErrPatterns = errors.New("is not a list of patterns")

// ReadPatterns returns the patterns of the directory's file .lp2pignore, or nil if it has no such
// regular file.
func (d *Dir) ReadPatterns(ctx context.Context) (*record.Patterns, error) {
	patterns, _, err := d.readPatterns(ctx)
	return patterns, err
}

func (d *Dir) readPatterns(ctx context.Context) (_ *record.Patterns, content []byte, err error) {
	if found, err := d.HasFile(record.IgnoreName); !found {
		return nil, nil, err
	}
	err = d.Read(ctx, record.IgnoreName, func(f io.Reader) (err error) {
		content, err = io.ReadAll(io.LimitReader(f, record.MaxIgnoreBytes+1))
		return err
	})
	path := filepath.Join(d.Name(), record.IgnoreName)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	patterns, err := record.ParseIgnoreFile(content)
	if err != nil {
		return nil, nil, fmt.Errorf("%s %w: %w", path, ErrPatterns, err)
	}
	return patterns, content, nil
}
