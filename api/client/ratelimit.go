package client

import (
	"net/http"
	"sync/atomic"
	"time"
)

// lastingLimit is how long a proxy may answer 429 until a client of several nodes looks for another one.
const lastingLimit = 3 * time.Second

// rateLimits knows since when a proxy has answered nothing but 429. It keeps reads and writes apart,
// because a proxy may pass the probes and refuse each submission.
type rateLimits struct {
	reads, writes atomic.Pointer[time.Time] // nil unless the last such request was refused
}

func (l *rateLimits) since(method string) *atomic.Pointer[time.Time] {
	if method == http.MethodGet {
		return &l.reads
	}
	return &l.writes
}

// note takes the result of a request.
func (l *rateLimits) note(method string, err error) {
	if isLimited(err) {
		l.since(method).CompareAndSwap(nil, new(time.Now()))
	} else {
		l.since(method).Store(nil)
	}
}

// haveLasted reports whether requests like this one have been refused for lastingLimit. The request may be nil.
func (l *rateLimits) haveLasted(r *http.Request) bool {
	if r == nil {
		return false
	}
	since := l.since(r.Method).Load()
	return since != nil && time.Since(*since) >= lastingLimit
}

// isLimited reports whether a proxy has kept a request from the node with status 429.
func isLimited(err error) bool {
	away := awayOf(err)
	return away != nil && away.status == http.StatusTooManyRequests
}

// boundPause shortens the pause that one node's proxy has asked for, if another node may take over meanwhile.
// That node gets no request before the end of its pause in any case.
func (c *Client) boundPause(pause time.Duration) time.Duration {
	if c.list != nil {
		return min(pause, pollInterval)
	}
	return pause
}
