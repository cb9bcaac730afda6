package guests

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

// Log writes what happens to guests. Anybody can connect again and again, so each kind of line has a limit, beyond which
// it has the level debug. Log is safe for concurrent use.
type Log struct {
	visits, refusals, drops, slowdowns limitedLog
}

func newLog(log *slog.Logger) *Log {
	return &Log{
		visits:    limitedLog{log: log, lines: rate.NewLimiter(rate.Every(10*time.Second), 32)}, // A class can arrive at once.
		refusals:  limitedLog{log: log, lines: rate.NewLimiter(rate.Every(time.Minute), 3)},
		drops:     limitedLog{log: log, lines: rate.NewLimiter(rate.Every(10*time.Second), 10)},
		slowdowns: limitedLog{log: log, lines: rate.NewLimiter(rate.Every(10*time.Second), 10)},
	}
}

// Connected logs that a guest has been admitted.
func (l *Log) Connected(id peer.ID, addr, agent string) {
	l.visits.write(true, "guest connected", []any{"guest", id, "addr", addr, "agent", agent})
}

// Disconnected logs that a guest has left after some time.
func (l *Log) Disconnected(id peer.ID, after time.Duration, reason, detail string) {
	l.visits.write(true, "guest disconnected", []any{"guest", id, "reason", reason, "detail", detail, "after", after.Round(time.Millisecond)})
}

// Refused logs why a program has not been admitted as a guest.
func (l *Log) Refused(id peer.ID, addr, why string) {
	l.refusals.write(true, "guest refused", []any{"guest", id, "addr", addr, "reason", why})
}

// RefusedAgain logs that a banned guest has returned. Only the address of its last visit is known.
func (l *Log) RefusedAgain(id peer.ID, earlierAddr, why string) {
	l.refusals.write(true, "guest refused", []any{"guest", id, "earlier_addr", earlierAddr, "reason", why})
}

type limitedLog struct {
	log     *slog.Logger
	lines   *rate.Limiter
	omitted atomic.Int64 // since the last line at the level info
}

// write logs at the level info if both the caller and the limit allow it. Such a line says how many were left out before it.
func (l *limitedLog) write(isAllowed bool, message string, attrs []any) {
	if !isAllowed || !l.lines.Allow() {
		l.omitted.Add(1)
		l.log.Debug(message, attrs...)
		return
	}
	if omitted := l.omitted.Swap(0); omitted > 0 {
		attrs = append(attrs, "omitted_before", omitted)
	}
	l.log.Info(message, attrs...)
}
