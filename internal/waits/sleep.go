package waits

import (
	"context"
	"time"
)

// Sleep blocks until d has passed or ctx has ended, and reports whether d has passed. If both are true at once, it
// may return either result.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
