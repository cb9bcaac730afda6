package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// usualAnswer is how long a command waits for a node before it asks whether the node is starting.
const usualAnswer = time.Second

// explainWait says once what a node is doing if its start holds up a request, until stop is called. The request goes
// on waiting, because scripts begin as soon as /livez answers. w may be nil.
func (w *nodeWarnings) explainWait(ctx context.Context, node *client.Client) (stop func()) {
	if w == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		if !waits.Sleep(ctx, usualAnswer) {
			return
		}
		ready, err := node.Ready(ctx)
		if err != nil || len(ready.Checks) == 0 || ready.Checks[0].Code != httpguard.CodeStarting {
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.hasExplainedWait {
			fmt.Fprintf(w.out, "Waiting for the node, which is still starting: it is %s.\n", printable(ready.Checks[0].Detail))
		}
		w.hasExplainedWait = true
	})
	return func() {
		cancel()
		asking.Wait()
	}
}
