package main

import (
	"context"
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

const (
	// hangupWindow is how close a SIGHUP and the end of the terminal are if they have one cause. Some
	// terminals close before they send the signal, and others only after their shell has ended.
	hangupWindow         = 2 * time.Second
	terminalPollInterval = 100 * time.Millisecond
)

// terminalProbe returns a function that reports whether the process has lost the terminal that it has
// now, or nil if it has none. That is its controlling terminal, or the one of its standard input.
func terminalProbe() (isGone func() bool) {
	hadControlling := hasControllingTerminal()
	_, hadInput := screen.Descriptor(os.Stdin)
	if runtime.GOOS == "windows" || !hadControlling && !hadInput { // Windows has no SIGHUP.
		return nil
	}
	return func() bool {
		_, hasInput := screen.Descriptor(os.Stdin)
		return hadInput && !hasInput || hadControlling && !hasControllingTerminal()
	}
}

func hasControllingTerminal() bool {
	tty, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) // which says nothing about the terminal
	}
	defer tty.Close()
	_, isOpen := screen.Descriptor(tty)
	return isOpen
}

// handleHangups stops the service if its terminal goes away within hangupWindow before or after a SIGHUP.
// isGone is nil if the service has no terminal, or is meant to outlive it. A node reloads at once, which
// does no harm if it then has to stop.
func (p *process) handleHangups(ctx context.Context, hangups <-chan os.Signal, kind serviceKind, isGone func() bool) {
	var poll <-chan time.Time // nil unless there is a terminal
	if isGone != nil {
		poll = time.Tick(terminalPollInterval)
	}
	var goneAt time.Time
	var undecided time.Time // of the last SIGHUP, while the terminal may still follow it
	for {
		hasSignal := false
		select {
		case <-hangups:
			hasSignal = true
			undecided = time.Now()
		case <-poll:
		case <-ctx.Done():
			return
		}
		if poll != nil && isGone() {
			goneAt = time.Now()
			poll = nil
		}
		hasBoth := !undecided.IsZero() && !goneAt.IsZero()
		if hasBoth && goneAt.Sub(undecided).Abs() <= hangupWindow+terminalPollInterval {
			_, _ = p.stderr.Write(p.warning("stopping, because the terminal was closed (to keep running without one, use nohup or a service manager)"))
			p.stops <- syscall.SIGHUP
			return
		}
		if hasSignal && kind == reloadingService {
			p.requestReload()
		}
		if !undecided.IsZero() && (poll == nil || time.Since(undecided) > hangupWindow) {
			undecided = time.Time{}
			if kind == plainService {
				_, _ = p.stderr.Write(p.warning("ignoring SIGHUP, because this command has nothing to reload (restart it to apply new settings)"))
			}
		}
	}
}

func (p *process) requestReload() {
	select {
	case p.reloads <- struct{}{}:
	default: // A reload is due already.
	}
}
