package main

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

const backText = "the node is back"

// outageWatch tells the user of a command that follows a node when that node is back. It asks the node by itself,
// because streams and senders reconnect in silence.
type outageWatch struct {
	node     *client.Client
	say      func(string)
	reported chan struct{} // the command has said that it waits
}

// watchOutages runs an outageWatch until stop is called. If every is not 0, it also asks the node at that interval and says
// when it is away, which keeps Client.CutOff and Client.KnownBehind up to date too.
func (c *cli) watchOutages(ctx context.Context, node *client.Client, every time.Duration) (_ *outageWatch, stop func()) {
	w := &outageWatch{node: node, say: c.progress("").note, reported: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancel(client.KeepTrying(ctx, 0, nil))
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.run(ctx, time.Tick(every))
	}()
	return w, func() {
		cancel()
		<-done
	}
}

// noteWait is called when the command has said that it waits, perhaps because its node is away. It does not block.
func (w *outageWatch) noteWait() {
	select {
	case w.reported <- struct{}{}:
	default:
	}
}

func (w *outageWatch) run(ctx context.Context, tick <-chan time.Time) {
	var retry <-chan time.Time // is set while the node is away
	for {
		isReported := retry != nil
		select {
		case <-ctx.Done():
			return
		case <-w.reported:
			isReported = true
		case <-tick:
		case <-retry:
		}
		_, err := w.node.Pool(ctx, 0, 0)
		switch {
		case ctx.Err() != nil:
		case client.CodeOf(err) == client.CodePinMissing: // The node is not away, and the command says why it waits.
			retry = nil
		case err != nil && client.MayPass(err):
			if !isReported {
				w.say(awayText(err.Error()))
			}
			retry = time.After(time.Second)
		case retry != nil:
			w.say(backText)
			retry = nil
		}
	}
}
