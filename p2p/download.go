package p2p

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// Every request for blocks, headers or transactions is an entry of the table of package downloads, whichever part of
// the node makes it. This file has what a request does after it has given way to another.

// AskBlocks asks for blocks, over the connection of the claim. If another download brings the first of them sooner,
// the answer is made of those.
func (c client) AskBlocks(ctx context.Context, p chainsync.Peer, hashes []chain.Hash, take func([]byte) error) error {
	if len(hashes) == 0 {
		return nil
	}
	wasStored := c.n.has(hashes[0]) // A repair asks for blocks whose stored bytes are damaged.
	for {
		asked := hashes
		var received atomic.Int64
		want := downloads.Want{Kind: downloads.Blocks, Peer: p.ID, Keys: asked, IsSlow: c.IsSlow(p.ID)}
		want.IsVouchedFor = !wasStored && (c.n.isKnown(p.ID) || ctx.Value(votedKey{}) != nil)
		want.IsNeedless = func() bool {
			last := len(asked) - 1
			arriving := asked[min(int(received.Load()), last)]
			return !wasStored && (c.n.has(asked[last]) || c.hasLargeBlock(arriving))
		}
		err := c.download(ctx, want, p.Conn, blocksRequest{Hashes: asked, Type: "blocks"}, len(asked), func(line []byte) error {
			hashes = hashes[1:]
			received.Add(1)
			return take(line)
		})
		if !errors.Is(err, downloads.ErrGaveWay) {
			return err
		}
		if len(hashes) == 0 {
			return nil
		}
		isAlone := c.n.downloads.Await(ctx, want)
		if isAlone && !wasStored {
			c.awaitBlock(ctx, hashes[0])
		}
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), err)
		}
		if !wasStored && (c.n.has(hashes[0]) || c.n.gossip.recent.Contains(hashes[0])) {
			return c.takeArrived(hashes, take)
		}
	}
}

// hasLargeBlock reports whether a block is stored, and so large that a new request for the blocks after it costs less than
// receiving it again.
func (c client) hasLargeBlock(hash chain.Hash) bool {
	const large = 64 << 10
	if !c.n.has(hash) {
		return false
	}
	raw, _ := c.n.gossip.rawBlock(hash) // After an error, the download goes on.
	return len(raw) > large
}

// awaitBlock gives the download that has won the time to check and store a block.
func (c client) awaitBlock(ctx context.Context, hash chain.Hash) {
	ctx, cancel := context.WithTimeout(ctx, downloads.Trial)
	defer cancel()
	c.n.gossip.awaitStored(ctx, hash)
}

// takeArrived passes on the first blocks of a list that are here.
func (c client) takeArrived(hashes []chain.Hash, take func([]byte) error) error {
	for _, hash := range hashes {
		raw, err := c.n.gossip.rawBlock(hash)
		if err != nil {
			return errors.Join(chainsync.ErrInternal, err)
		}
		if raw == nil {
			break
		}
		if err := take(raw); err != nil {
			return err
		}
	}
	return nil
}

// has reports whether a block is known to be stored.
func (n *Network) has(hash chain.Hash) bool {
	stored, err := n.ledger.Has(hash)
	return stored && err == nil
}

// AskHeaders asks for the headers after a locator, over the connection of the claim. If it has to give way, the
// answer ends early, but only after the other download, which mostly makes the caller lose interest.
func (c client) AskHeaders(ctx context.Context, p chainsync.Peer, locator []chain.Hash, take func([]byte) error) error {
	request := headersRequest{Limit: chainsync.MaxHeaders, Locator: locator, Type: "headers"}
	want := downloads.Want{Kind: downloads.Headers, Peer: p.ID, Keys: locator[:min(len(locator), 1)]}
	for count := 0; count == 0; {
		want.IsSlow = c.IsSlow(p.ID)
		err := c.download(ctx, want, p.Conn, request, chainsync.MaxHeaders, func(line []byte) error {
			count++
			return take(line)
		})
		if !errors.Is(err, downloads.ErrGaveWay) {
			return err
		}
		if c.n.downloads.Await(ctx, want) {
			waits.Sleep(ctx, downloads.Trial/4) // in which the winner's last headers are checked
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// downloadReader reads the stream of a download.
type downloadReader struct {
	download *downloads.Download
	stream   io.Reader
}

func (r downloadReader) Read(b []byte) (int, error) { return r.download.Read(r.stream, b) }
