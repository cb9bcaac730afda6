// Package filelock lets the programs of a machine take turns at a file.
package filelock

import "errors"

// ErrBusy means that another program has the lock.
var ErrBusy = errors.New("locked by another program")
