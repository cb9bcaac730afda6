package main

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangupStopsAServiceOnlyTogetherWithItsTerminal(t *testing.T) {
	const signalAt = time.Minute
	for name, c := range map[string]struct {
		closedAfter time.Duration // the signal
		isNohup     bool
		stops       bool
	}{
		"closed just before": {closedAfter: -1900 * time.Millisecond, stops: true},
		"closed at once":     {stops: true},
		"closed just after":  {closedAfter: 1950 * time.Millisecond, stops: true},
		"closed long before": {closedAfter: -2500 * time.Millisecond},
		"closed long after":  {closedAfter: 2500 * time.Millisecond},
		"under nohup":        {isNohup: true},
	} {
		for _, kind := range []serviceKind{plainService, reloadingService} {
			synctest.Test(t, func(t *testing.T) {
				var stderr strings.Builder
				p := &process{stderr: &stderr, stops: make(chan os.Signal, 1), reloads: make(chan struct{}, 1)}
				closed := time.Now().Add(signalAt + c.closedAfter)
				isGone := func() bool { return !time.Now().Before(closed) }
				if c.isNohup {
					isGone = nil
				}
				hangups := make(chan os.Signal, 1)
				go p.handleHangups(t.Context(), hangups, kind, isGone)
				time.Sleep(signalAt)
				hangups <- syscall.SIGHUP
				synctest.Sleep(time.Minute)
				said := stderr.String()
				if hasStopped := len(p.stops) > 0; hasStopped != c.stops || strings.Contains(said, "the terminal was closed") != c.stops {
					t.Errorf("%s: stopped: %t, with %q", name, hasStopped, said)
				}
				if isIgnored := kind == plainService && !c.stops; strings.Contains(said, "ignoring SIGHUP") != isIgnored {
					t.Errorf("%s: got %q", name, said)
				}
				if kind == reloadingService && !c.stops && len(p.reloads) == 0 {
					t.Errorf("%s: the node does not reload", name)
				}
			})
		}
	}
}
