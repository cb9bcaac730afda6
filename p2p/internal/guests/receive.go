package guests

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A guest that exceeds these rates loses nothing at the node, which only reads more slowly.
const (
	bytesPerSecond   = 1 << 20
	entriesPerSecond = 500 // Each RPC counts, and so does each of its messages and subscriptions.
	entryBurst       = 2000
)

var errUnknownTopic = errors.New("a guest can publish only on the topics blocks and transactions")

// Read takes a stream that the guest has opened, in place of its earlier one. It returns when the stream ends, or after Close.
func (g *Guest) Read(st network.Stream) {
	ctx, cancel := g.untilClosed(context.Background())
	defer cancel()
	context.AfterFunc(ctx, func() { _ = st.Reset() })
	g.mu.Lock()
	earlier := g.in
	g.in = st
	g.mu.Unlock()
	if earlier != nil {
		_ = earlier.Reset()
	}
	g.readRPCs(ctx, bufio.NewReader(st))
}

// readRPCs returns at the first RPC that cannot be read. It applies the limits to each one before it reads its content.
func (g *Guest) readRPCs(ctx context.Context, in *bufio.Reader) {
	for {
		size, err := binary.ReadUvarint(in)
		if err != nil {
			return
		}
		if limit := g.service.cfg.MaxMessage; size > uint64(limit) {
			g.logDrop("", fmt.Errorf("it has %d bytes, and this chain allows %d", size, limit))
			return
		}
		if g.entries.Wait(ctx) != nil || g.bytes.WaitN(ctx, int(size)) != nil {
			return
		}
		rpc := make([]byte, size)
		if _, err := io.ReadFull(in, rpc); err != nil {
			return
		}
		err = decodeRPC(rpc, func(e entry) error { return g.take(ctx, e) })
		if errors.Is(err, errMalformed) {
			g.logDrop("", err)
		}
		if err != nil {
			return
		}
	}
}

// take handles one entry of an RPC. It fails only if ctx ends.
func (g *Guest) take(ctx context.Context, e entry) error {
	if err := g.entries.Wait(ctx); err != nil {
		return err
	}
	topic := slices.Index(topics[:], string(e.topic))
	switch {
	case !e.isMessage && topic >= 0:
		g.setSubscription(topic, e.subscribes)
	case !e.isMessage:
	case topic < 0:
		g.logDrop("", errUnknownTopic)
	case peer.ID(e.from) == g.service.author: // The guest relays a block that it has got from another node.
	default:
		// The data is copied, or a small transaction in the mempool would keep its whole RPC in memory.
		isRelayed := len(e.from) > 0 && peer.ID(e.from) != g.id
		return g.check(ctx, Message{Topic: topics[topic], Data: bytes.Clone(e.data), IsRelayed: isRelayed})
	}
	return nil
}

func (g *Guest) check(ctx context.Context, m Message) error {
	g.mu.Lock()
	g.published = time.Now()
	g.mu.Unlock()
	select {
	case g.service.checks <- struct{}{}:
		defer func() { <-g.service.checks }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if why := g.service.cfg.Check(ctx, g.id, m); why != nil {
		g.logDrop(m.Topic, why)
	}
	return nil
}

// logDrop logs why a message was dropped. The topic is "" if it is not known.
func (g *Guest) logDrop(topic string, why error) {
	attrs := []any{"guest", g.id}
	if topic != "" {
		attrs = append(attrs, "topic", topic)
	}
	drops := &g.service.Log.drops
	drops.write(g.dropLines.Allow(), "message of a guest dropped", append(attrs, "reason", why))
}
