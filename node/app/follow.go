package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

const (
	pageBlocks   = 100         // the most that a node returns
	pollInterval = time.Second // matters only while events or requests fail
	maxCached    = 1 << 16     // organisations of senders
)

// errOtherChain means that asking the node again is useless.
var errOtherChain = errors.New("the node has another chain")

const otherChainAdvice = "if the node is right, as after a recovery that left final blocks, remove the application's directory and start again"

func otherChain(applied chain.Cursor) error {
	return fmt.Errorf("%w, without the applied block %d, %s: %s", errOtherChain, applied.Height, applied.Hash, otherChainAdvice)
}

// block is a final block with the transactions of the application.
type block struct {
	chain.Cursor
	transactions []Transaction
}

// follow applies each page of final blocks while it fetches the next. It returns nil if ctx ends.
func (a *App) follow(parent context.Context) error {
	ctx, cancel := context.WithCancel(parent)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	m := &machine{App: a, at: a.db.at, batch: a.db.NewIndexedBatch()}
	f := &fetcher{App: a, at: m.at.Cursor, reported: m.at.Height, final: make(chan struct{}, 1)}
	f.organisations, _ = lru.New[chain.Address, string](maxCached) // the size is valid
	pages, ended := make(chan []block), make(chan error, 2)
	running.Go(func() { ended <- a.db.Watch(ctx, nil) })
	running.Go(func() { a.endRebuild(ctx) })
	running.Go(func() { f.listen(ctx) })
	running.Go(func() { ended <- f.run(ctx, pages) })
	for {
		select {
		case err := <-ended:
			return err
		case <-a.db.Failed():
			return a.db.Failure()
		case page := <-pages:
			if err := m.applyPage(ctx, page); err != nil && !errors.Is(err, ctx.Err()) {
				return err
			} else if err != nil {
				return nil
			}
		}
	}
}

// fetcher reads final blocks from the node.
type fetcher struct {
	*App
	at            chain.Cursor                 // the last block fetched
	final         chan struct{}                // a block has become final
	announced     atomic.Pointer[chain.Cursor] // that block, until next takes it
	organisations lru.Cache[chain.Address, string]
	reported      uint64 // the highest final block of any status, or that of the state at the start
	behind        bool   // the last status was behind the state
	changes       uint64 // of nodes, at the last check
}

// listen reports final blocks until ctx ends. Each new stream begins with the last one.
func (f *fetcher) listen(ctx context.Context) {
	for ctx.Err() == nil {
		for e := range f.node.Events(ctx, chain.Cursor{}, client.EventFinal) { // run reports errors
			f.announced.Store(&e.Final)
			select {
			case f.final <- struct{}{}:
			default:
			}
		}
		f.pause(ctx, nil)
	}
}

// pause waits for wake, at most a.poll.
func (a *App) pause(ctx context.Context, wake <-chan struct{}) {
	select {
	case <-wake:
	case <-time.After(a.poll):
	case <-ctx.Done():
	}
}

// run sends pages until ctx ends or the node turns out to have another chain.
func (f *fetcher) run(ctx context.Context, pages chan<- []block) error {
	for failing := false; ctx.Err() == nil; {
		page, more, err := f.next(ctx)
		f.logChange()
		switch {
		case errors.Is(err, errOtherChain):
			return err
		case err != nil && !failing && ctx.Err() == nil:
			f.cfg.Logger.Warn("waiting for the node", "error", err)
		case err == nil && failing:
			f.cfg.Logger.Info("the node answers again")
		}
		if failing = err != nil; len(page) > 0 {
			select {
			case pages <- page:
				f.at = page[len(page)-1].Cursor
			case <-ctx.Done():
			}
		}
		if !more {
			f.pause(ctx, f.final)
		}
	}
	return nil
}

// logChange logs why a client of several nodes has changed to another one.
func (f *fetcher) logChange() {
	now := f.node.Failover()
	if now.Changes > f.changes {
		f.cfg.Logger.Warn(now.Last.Detail, "code", client.CodeNodeChanged)
	}
	f.changes = now.Changes
}

// next returns the next final blocks, if there are any, and whether the node has more.
func (f *fetcher) next(ctx context.Context) (page []block, more bool, err error) {
	announced := f.announced.Swap(nil)
	changes := f.node.Failover().Changes
	status, err := f.node.Status(ctx)
	if err != nil {
		return nil, false, err
	}
	final := status.Final
	if announced != nil && final != nil && announced.Height > final.Height && announced.Height <= status.Height {
		final = announced // the status learns of it a moment after the event
	}
	switch genesis := f.rules.Genesis().Hash; {
	case status.Genesis != genesis || final == nil:
		return nil, false, fmt.Errorf("%w: want genesis %s, got %s from %s", errOtherChain, genesis, status.Genesis, f.node.Redacted())
	case final.Height == f.at.Height && final.Hash != f.at.Hash:
		return nil, false, otherChain(f.at)
	}
	if f.noteFinal(status.Final.Height); final.Height <= f.at.Height {
		return nil, false, nil
	}
	blocks, err := f.blocks(ctx, f.at.Height+1, min(final.Height-f.at.Height, pageBlocks))
	if err != nil || len(blocks) == 0 {
		return nil, false, err
	}
	if blocks[0].PrevHash != f.at.Hash {
		return nil, false, cmp.Or(f.confirmFinal(ctx, changes, f.at.Height), otherChain(f.at))
	}
	last := f.at
	for _, b := range blocks {
		if b.PrevHash != last.Hash || b.Height != last.Height+1 || b.Height == final.Height && b.Hash != final.Hash {
			return nil, false, fmt.Errorf("block %d from %s does not lead to its final block %d", b.Height, f.node.Redacted(), final.Height)
		}
		last = b.Cursor()
	}
	more = last.Height < final.Height
	if more {
		if err := f.confirmFinal(ctx, changes, last.Height); err != nil {
			return nil, false, err
		}
	}
	for _, b := range blocks {
		txs, err := f.transactions(ctx, b)
		if err != nil {
			return nil, false, err
		}
		page = append(page, block{b.Cursor(), txs})
	}
	return page, more, nil
}

// confirmFinal checks that the blocks up to a height, which were fetched after a status and do not
// lead to a final hash, are final. A client may change nodes between two requests, and a node that
// lags may have a branch that the validators have abandoned. changes is their number before that status.
func (f *fetcher) confirmFinal(ctx context.Context, changes uint64, height uint64) error {
	after, err := f.node.Status(ctx)
	switch {
	case err != nil:
		return err
	case f.node.Failover().Changes != changes:
		return errors.New("the client has changed nodes while it asked for blocks")
	case after.Final == nil || after.Final.Height < height:
		return fmt.Errorf("block %d is not final yet on the node at %s", height, f.node.Redacted())
	}
	return nil
}

// noteFinal logs when the node falls behind the state. A status that only lags an event does not count.
func (f *fetcher) noteFinal(height uint64) {
	behind := height < min(f.reported, f.at.Height)
	if behind && !f.behind {
		f.cfg.Logger.Warn("the node is behind the state; reads stay the same until it catches up", "final", height, "state", f.at.Height)
	}
	f.reported, f.behind = max(f.reported, height), behind
}

// data returns what a transaction says to the application, or false if it is not the application's.
func (a *App) data(tx *chain.Transaction) (string, bool) {
	data, ok := strings.CutPrefix(tx.Data, a.prefix)
	return data, ok && tx.To == ""
}

// transactions returns those of a block that belong to the application.
func (f *fetcher) transactions(ctx context.Context, b *chain.Block) (txs []Transaction, err error) {
	at := time.UnixMilli(int64(b.Timestamp)).UTC()
	for _, tx := range b.Transactions {
		data, ok := f.data(tx)
		if !ok {
			continue
		}
		organisation, err := f.organisation(ctx, tx, b.Hash)
		if err != nil {
			return nil, err
		}
		txs = append(txs, Transaction{ID: tx.ID(), From: tx.From, Organisation: organisation, Height: b.Height, Time: at, Data: data})
	}
	return txs, nil
}

// organisation returns the organisation of the sender of a transaction in a final block. A key belongs
// to one organisation for ever, so any node whose chain has that block knows the answer.
func (f *fetcher) organisation(ctx context.Context, tx *chain.Transaction, in chain.Hash) (string, error) {
	name, known := f.organisations.Get(tx.From)
	if known || f.rules.Params.Organisations == nil {
		return name, nil
	}
	status, err := f.node.Transaction(ctx, tx.ID())
	switch {
	case err != nil:
		return "", err
	case status.Included == nil || status.Included.Block != in:
		return "", fmt.Errorf("the node at %s does not have the final block %s yet", f.node.Redacted(), in)
	case status.Organisation == "":
		return "", fmt.Errorf("the node at %s knows no organisation of %s, which has a final transaction", f.node.Redacted(), tx.From)
	}
	f.organisations.Add(tx.From, status.Organisation)
	return status.Organisation, nil
}
