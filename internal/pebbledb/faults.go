package pebbledb

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// faults makes one error of all the ways in which Pebble reports that it cannot write: it calls
// Logger.Fatalf, which must not return, it panics with its locks released, which recover cannot
// handle, or it tries again for ever. After the first failure the goroutines concerned stop, and Run
// returns the error to everybody who waits for Pebble.
type faults struct {
	log      *slog.Logger
	describe func(cause error) error // or nil
	once     sync.Once
	failed   chan struct{} // closed by the first failure
	err      error         // written before failed is closed
}

// Fail records a failed write, and returns the error of the first one.
func (f *faults) Fail(cause error) error {
	f.once.Do(func() {
		if f.err = cause; f.describe != nil {
			f.err = f.describe(cause)
		}
		close(f.failed)
	})
	return f.err
}

// Failed is closed when a write has failed.
func (f *faults) Failed() <-chan struct{} { return f.failed }

// Failure returns nil until a write has failed.
func (f *faults) Failure() error {
	select {
	case <-f.failed:
		return f.err
	default:
		return nil
	}
}

// Run calls write unless an earlier one has failed. After a failure it returns, even if write never does.
func (f *faults) Run(write func() error) error {
	if err := f.Failure(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil { // as if it cannot sync the directory of a checkpoint
				err, ok := p.(error)
				if !ok {
					err = fmt.Errorf("%v", p)
				}
				done <- fmt.Errorf("pebble: %w", err)
			}
		}()
		done <- write()
	}()
	select {
	case err := <-done:
		if failed := f.Failure(); failed != nil {
			return failed
		}
		return err
	case <-f.failed:
		return f.err
	}
}

// stopIf records a failure and never returns, unless err is nil.
func (f *faults) stopIf(err error) {
	if err != nil {
		_ = f.Fail(err) // Run returns it
		select {}
	}
}

// pebbleLogger implements pebble.Logger.
type pebbleLogger struct{ faults *faults }

func (l pebbleLogger) Infof(format string, args ...any) {
	if log := l.faults.log; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("pebble", "text", strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.faults.log.Warn("pebble", "text", strings.TrimSpace(fmt.Sprintf(format, args...)))
}

// Fatalf ends the goroutine.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	cause := fmt.Errorf("pebble: "+format, args...)
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			cause = fmt.Errorf("pebble: %w", err)
			break
		}
	}
	_ = l.faults.Fail(cause) // Run returns it
	runtime.Goexit()
}

func (d *DB) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			if !isDamage(err) {
				_ = d.Fail(err)  // Run returns it
				runtime.Goexit() // or Pebble tries again at once, for ever
			}
			_ = d.note(err) // Damage returns it
			d.damage.stopsCompactions.Store(true)
			d.failEndlessStall()
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			_ = d.note(Damaged("%s: %s", info.Path, firstLine(info.Details)))
		},
		WALCreated: func(info pebble.WALCreateInfo) { d.stopIf(info.Err) },
		WriteStallBegin: func(pebble.WriteStallBeginInfo) {
			d.stalled.Store(true)
			d.failEndlessStall()
		},
		FlushEnd:      func(pebble.FlushInfo) { d.failEndlessStall() },
		WriteStallEnd: func() { d.stalled.Store(false) },
	}
}

// scheduler starts no compaction after one has met damage. Pebble would try it again each second. It starts none
// during pebble.Open either, which would wait for it.
type scheduler struct {
	pebble.CompactionScheduler
	db *DB
}

// startWaiting starts the compaction that has become due during pebble.Open, if there is one. Only the end of another
// compaction would do that, so it takes a turn and gives it back.
func startWaiting(s pebble.CompactionScheduler) {
	if granted, turn := s.TrySchedule(); granted {
		turn.Done()
	}
}

func (s scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.CompactionScheduler.Register(goroutines, compactor{db, s.db})
}

type compactor struct {
	pebble.DBForCompaction
	db *DB
}

func (c compactor) GetAllowedWithoutPermission() int {
	if !c.db.running.Load() || c.db.damage.stopsCompactions.Load() {
		return 0
	}
	return c.DBForCompaction.GetAllowedWithoutPermission()
}
