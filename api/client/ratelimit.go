package client

import (
	"net/http"
	"sync"
	"time"
)

// lastingLimit is how long a proxy may answer 429 until a client of several nodes looks for another one.
const lastingLimit = 3 * time.Second

// rateLimits knows since when a proxy has answered nothing but 429. It keeps reads and writes apart,
// because a proxy may pass the probes and refuse each submission.
type rateLimits struct {
	mu    sync.Mutex
	since map[string]time.Time // by method; guarded by mu
}

// note takes the result of a request. away is nil if the node has answered.
func (l *rateLimits) note(method string, away *awayError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch _, isKnown := l.since[method]; {
	case away == nil || away.status != http.StatusTooManyRequests:
		delete(l.since, method)
	case l.since == nil:
		l.since = map[string]time.Time{method: time.Now()}
	case !isKnown:
		l.since[method] = time.Now()
	}
}

// haveLasted reports whether requests like this one have been refused for lastingLimit. The request may be nil.
func (l *rateLimits) haveLasted(r *http.Request) bool {
	if r == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	since, isLimited := l.since[r.Method]
	return isLimited && time.Since(since) >= lastingLimit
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
