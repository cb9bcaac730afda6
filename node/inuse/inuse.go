// Package inuse waits for files that another program has open. On Windows and its network shares, a
// backup program or virus scanner that reads a file keeps others from writing, renaming or removing it.
package inuse

import "github.com/lp2pnode/lp2pnode/internal/safefile"

// Is reports whether an operation failed because another program has the file open.
func Is(err error) bool { return safefile.InUse(err) }

// Retry calls op until the file is not in use, for a few seconds at most. It returns the last error.
func Retry(op func() error) error { return safefile.Retry(op) }
