package guests

import (
	"context"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
)

const (
	// blockPause lies between two blocks. Libraries check signatures in parallel, which could swap two messages, and
	// drop what exceeds their short queues.
	blockPause = 10 * time.Millisecond
	// reopenPause follows a stream that the guest has ended, as it does for a block above its size limit.
	reopenPause = time.Second
	// writeTimeout is how long a guest may take to accept one block.
	writeTimeout = time.Minute
)

var errTooSlow = errors.New("it has not read a block within a minute")

func (g *Guest) openStream(ctx context.Context) (err error) {
	g.out, err = g.service.cfg.NewStream(ctx, g.id, pubsub.GossipSubDefaultProtocols...)
	return err
}

// Run sends blocks to the guest, and closes it in the end. It returns nil after Close or when ctx ends, and otherwise
// why the guest has to leave.
func (g *Guest) Run(ctx context.Context) error {
	defer g.Close()
	ctx, cancel := g.untilClosed(ctx)
	defer cancel()
	for {
		if err := g.useStream(ctx); errors.Is(err, errTooSlow) {
			return err
		}
		select {
		case <-time.After(reopenPause):
		case <-ctx.Done():
			return nil
		}
		err := g.openStream(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("it no longer accepts gossip: %w", err)
		}
	}
}

// useStream writes to the present stream until that or ctx ends.
func (g *Guest) useStream(ctx context.Context) error {
	out := g.out
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = out.Reset() })
	go func() {
		defer cancel()
		_, _ = out.Read([]byte{0}) // This returns when the guest ends the stream.
	}()
	if err := g.write(hello()); err != nil {
		return err
	}
	var grafted [len(topics)]bool
	for ctx.Err() == nil {
		changed := g.service.cfg.Ledger.Changed()
		if err := g.graft(&grafted); err != nil {
			return err
		}
		var pause <-chan time.Time
		subscribed := g.subscribed
		if frame := g.advance(); frame != nil {
			if err := g.write(frame); err != nil {
				return err
			}
			pause = time.After(blockPause)
			changed, subscribed = nil, nil
		}
		select {
		case <-pause:
		case <-changed:
		case <-subscribed:
		case <-ctx.Done():
		}
	}
	return nil
}

// hello returns the RPC with the node's subscriptions.
func hello() []byte {
	rpc := &pb.RPC{}
	for _, name := range topics {
		rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: &name, Subscribe: new(true)})
	}
	return encodeRPC(rpc)
}

// graft joins the guest's mesh of each topic to which it has newly subscribed. A subscriber publishes only to its mesh,
// which it would not fill before its next heartbeat.
func (g *Guest) graft(grafted *[len(topics)]bool) error {
	g.mu.Lock()
	subscribes := g.subscribes
	g.mu.Unlock()
	control := &pb.ControlMessage{}
	for i, name := range topics {
		if subscribes[i] && !grafted[i] {
			control.Graft = append(control.Graft, &pb.ControlGraft{TopicID: &name})
		}
	}
	*grafted = subscribes
	if len(control.Graft) == 0 || g.out.Protocol() == pubsub.FloodSubID {
		return nil
	}
	return g.write(encodeRPC(&pb.RPC{Control: control}))
}

// advance moves the guest's position to its next block, and returns the frame of that block. It returns nil if there is
// none, or if the store is damaged, which the node reports and repairs by itself. The position moves before the block is
// written, so that a block above the guest's size limit is not sent again.
func (g *Guest) advance() []byte {
	g.mu.Lock()
	last, readsBlocks := g.position, g.readsBlocks()
	g.mu.Unlock()
	if !readsBlocks {
		return nil
	}
	next, err := nextBlock(g.service.cfg.Ledger, last)
	if err != nil || next == last {
		return nil
	}
	frame, err := g.service.frameOf(next.Hash)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil || g.position != last { // In the second case, the guest has subscribed anew.
		return nil
	}
	g.position = next
	return frame
}

func (g *Guest) write(frame []byte) error {
	out := g.out
	timeout := time.AfterFunc(writeTimeout, func() { _ = out.Reset() })
	_, err := out.Write(frame)
	if !timeout.Stop() {
		return errTooSlow
	}
	return err
}
