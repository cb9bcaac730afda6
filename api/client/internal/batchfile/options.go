package batchfile

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Options is archive.Options, which describes the fields. That package converts between the two types,
// so the compiler keeps them equal.
type Options struct {
	LeftOut  func(path string, why error)
	Progress func(items uint64)
	Delay    func(error)
	Rotated  func(receiptFile string, lines uint64)
	Warn     func(error)

	Finished     bool
	Follow       bool
	RotatedFiles string
	Every        time.Duration
}

// Result is archive.Result.
type Result struct {
	Items   uint64
	New     uint64
	Receipt *chain.Receipt
}

// WithDefaults replaces each nil function with one that does nothing.
func (o Options) WithDefaults() Options {
	if o.LeftOut == nil {
		o.LeftOut = func(string, error) {}
	}
	if o.Progress == nil {
		o.Progress = func(uint64) {}
	}
	if o.Rotated == nil {
		o.Rotated = func(string, uint64) {}
	}
	if o.Warn == nil {
		o.Warn = func(error) {}
	}
	if o.Delay == nil {
		o.Delay = func(error) {}
	}
	return o
}

// Existsf returns an error that matches ErrExists, and says why a receipt file cannot be continued.
func Existsf(path, format string, args ...any) error {
	return fmt.Errorf("%s %w, but %s", path, safefile.ErrExists, fmt.Sprintf(format, args...))
}
