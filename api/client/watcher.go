package client

import (
	"context"
	"net/http"
	"time"
)

// pollInterval is the longest wait of a watcher, which matters if it gets no events.
const pollInterval = time.Second

// watcher wakes a loop when the tip or the final block may have changed.
type watcher struct {
	client  *Client
	changed chan struct{}
}

// wait returns after a change since the last call, or when other is ready. The first call opens a
// stream of events, which ends with its ctx.
func (w *watcher) wait(ctx context.Context, other <-chan struct{}) {
	if w.changed == nil {
		w.changed = make(chan struct{}, 1)
		go w.listen(ctx)
	}
	select {
	case <-w.changed:
	case <-other:
	case <-time.After(pollInterval):
	case <-ctx.Done():
	}
}

func (w *watcher) listen(ctx context.Context) {
	buffer := make([]byte, 16<<10)
	for pause := minPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		if body, err := w.client.open(ctx, http.MethodGet, "/v1/events?headers=true&kinds=block,final", nil, "text/event-stream"); err == nil {
			for err == nil {
				_, err = body.Read(buffer)
				offer(w.changed, struct{}{})
			}
			_ = body.Close()
			pause = minPause
		}
		offer(w.changed, struct{}{})
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
