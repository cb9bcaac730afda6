package app

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

var errNilFunction = errors.New("the function for the application to call is nil")

// Read calls read with the current state, and returns its error or that of the disk. The state
// stays the same during the call, while the application goes on. After a start it may be old: see [App.Sync].
// After damage, it returns ErrRebuilding until the state has caught up.
func (a *App) Read(read func(View) error) (err error) {
	if read == nil {
		return errNilFunction
	}
	if err := a.use(); err != nil {
		return err
	}
	defer a.users.Done()
	v, release, err := a.db.view()
	if err != nil {
		return err
	}
	defer release()
	defer func() {
		if v.end(); v.failure != nil {
			_ = recover() // of view.check; other panics go on
			err = v.failure
		}
	}()
	return read(View{v})
}

// Wait calls done with the current state, and again whenever final blocks were applied, until done
// returns true. One call may stand for several blocks. Wait fails if ctx ends or the application
// stops before that.
func (a *App) Wait(ctx context.Context, done func(View) bool) error {
	if done == nil {
		return errNilFunction
	}
	for {
		changed := a.changed.Next()
		stopped, isDone := a.whyStopped(), false // before the read, which then sees the last state
		err := a.Read(func(v View) error {
			isDone = done(v)
			return nil
		})
		if stopped == nil && (errors.Is(err, ErrRebuilding) || errors.Is(err, pebbledb.ErrDamaged)) {
			err = nil // Run builds the state again
		}
		if err != nil || isDone {
			return err
		}
		if stopped != nil {
			return stopped
		}
		select {
		case <-changed:
		case <-a.stopped:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
