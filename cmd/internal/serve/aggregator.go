package serve

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// maxUndecided bounds the batches of each kind that wait for the chain, so a chain without a quorum
	// gets no more transactions than that. Without validators, a batch waits for six blocks.
	maxUndecided = 16

	// maxSealLead is how long before a slot its batch is sealed, unless that is more than half a slot.
	// In this time the batch is signed, written to the outbox, and passed on to the slot's producer.
	maxSealLead = 70 * time.Millisecond

	// Under rules 2, a batch is followed by a pause for each of its items, up to a limit. So a lone item
	// is sealed at once, and a stream does not cost the nodes a pair of blocks for every few items.
	pausePerItem = time.Millisecond
	maxSealPause = 100 * time.Millisecond
)

// itemKind is the kind of an item. The protocol keeps files and texts in separate batches.
type itemKind int

const (
	fileItem itemKind = iota
	textItem
	itemKinds
)

// aggregator gathers items into batches of each kind, and records only the roots.
// It keeps nothing on disk, and nothing of an item whose request has ended.
type aggregator struct {
	params  chain.Params
	record  func(ctx context.Context, data string) (receipt []byte, _ error)
	pairs   atomic.Bool              // the chain was under rules 2 when the last batch was recorded
	arrived [itemKinds]chan struct{} // holds one: the open batch has got its first item

	mu           sync.Mutex
	open         [itemKinds]*batch    // never nil; guarded by mu
	waitingItems int                  // guarded by mu
	waitingBytes int                  // guarded by mu
	undecided    map[*batch]time.Time // when each was sealed; guarded by mu
}

// batch is the items of one transaction.
type batch struct {
	items []*item // nil once it is sealed; guarded by aggregator.mu

	done    chan struct{} // closed when the fields below are set
	tree    merkle.Tree
	receipt []byte // canonical
	err     error
}

// item is a leaf and its place in a batch.
type item struct {
	leaf  []byte
	hash  merkle.Hash
	batch *batch
	index int // changes until the batch is sealed; guarded by aggregator.mu
}

// size returns the memory of the item's request, which has the text too.
func (it *item) size() int { return requestBytes + 2*len(it.leaf) }

// appendTo appends the proof of an item whose batch has its receipt (protocol §9.3).
func (it *item) appendTo(out []byte) []byte {
	out = strconv.AppendInt(append(out, `{"format":"`+record.ItemProof+`","index":`...), int64(it.index), 10)
	out = append(append(out, `,"leaf":`...), it.leaf...)
	out = appendProof(append(out, `,"proof":`...), it.batch.tree, uint64(it.index))
	return append(append(append(out, `,"receipt":`...), it.batch.receipt...), '}')
}

func newBatch() *batch { return &batch{done: make(chan struct{})} }

func newAggregator(params chain.Params, record func(context.Context, string) ([]byte, error)) *aggregator {
	a := &aggregator{params: params, record: record, undecided: map[*batch]time.Time{}}
	for kind := range itemKinds {
		a.open[kind], a.arrived[kind] = newBatch(), make(chan struct{}, 1)
	}
	return a
}

// prove waits until the batch of a leaf is final, and returns the proof of its item.
func (a *aggregator) prove(ctx context.Context, kind itemKind, leaf []byte) (proof, error) {
	it := &item{leaf: leaf, hash: merkle.LeafHash(leaf)}
	if err := a.add(kind, it); err != nil {
		return nil, err
	}
	defer a.remove(it)
	select {
	case <-it.batch.done:
		return it, it.batch.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// add puts an item into the open batch, if there is memory for its request.
func (a *aggregator) add(kind itemKind, it *item) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waitingBytes >= maxOpenBytes {
		return newProblem(http.StatusServiceUnavailable, "busy", "%d items wait for the chain already; repeat the request", a.waitingItems)
	}
	a.waitingItems++
	a.waitingBytes += it.size()
	b := a.open[kind]
	it.batch, it.index, b.items = b, len(b.items), append(b.items, it)
	if it.index == 0 {
		select {
		case a.arrived[kind] <- struct{}{}:
		default:
		}
	}
	return nil
}

// remove ends the request of an item. If its batch is still open, the item is never recorded.
func (a *aggregator) remove(it *item) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waitingItems--
	a.waitingBytes -= it.size()
	b := it.batch
	if last := len(b.items) - 1; last >= 0 {
		moved := b.items[last]
		b.items[it.index], moved.index = moved, it.index
		b.items[last] = nil
		b.items = b.items[:last]
	}
}

// run records the batches of a kind until ctx ends.
func (a *aggregator) run(ctx context.Context, kind itemKind) {
	var recording sync.WaitGroup
	defer recording.Wait()
	slots := make(chan struct{}, maxUndecided)
	var sealed time.Time // the last batch
	var items int        // of that batch
	for {
		select {
		case <-a.arrived[kind]:
		case <-ctx.Done():
			return
		}
		if items > 0 && !waits.Sleep(ctx, time.Until(a.nextSeal(sealed, items))) {
			return
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		b, leaves := a.seal(kind)
		if b == nil { // all its clients have left
			<-slots
			continue
		}
		sealed, items = time.Now(), len(leaves)
		recording.Go(func() {
			a.decide(ctx, b, kind, leaves)
			<-slots
		})
	}
}

// nextSeal returns the earliest time for the batch that follows one of so many items, sealed at now. Under
// rules 1 that is shortly before a slot begins, so the next block has as many of the waiting items as it can.
func (a *aggregator) nextSeal(now time.Time, items int) time.Time {
	if a.pairs.Load() {
		return now.Add(min(time.Duration(items)*pausePerItem, maxSealPause))
	}
	p := a.params
	lead := min(maxSealLead, p.BlockInterval()/2)
	slot := p.Slot(uint64(now.Add(lead).UnixMilli())) + 1
	wait := time.UnixMilli(int64(p.SlotStart(slot))).Sub(now) - lead
	return now.Add(min(wait, p.BlockInterval())) // by the monotonic clock, because the other may be set back
}

// seal closes the open batch and returns it with its leaf hashes, or returns nil if it is empty.
func (a *aggregator) seal(kind itemKind) (*batch, []merkle.Hash) {
	a.mu.Lock()
	defer a.mu.Unlock()
	b := a.open[kind]
	if len(b.items) == 0 {
		return nil, nil
	}
	leaves := make([]merkle.Hash, len(b.items))
	for i, it := range b.items {
		leaves[i] = it.hash
	}
	b.items, a.open[kind], a.undecided[b] = nil, newBatch(), time.Now()
	return b, leaves
}

// decide records a sealed batch, and answers its requests.
func (a *aggregator) decide(ctx context.Context, b *batch, kind itemKind, leaves []merkle.Hash) {
	b.tree = merkle.NewTree(leaves)
	data := record.Batch{Lines: uint64(len(leaves)), Root: b.tree.Root()}
	if kind == fileItem {
		data.Files, data.Lines = data.Lines, 0
	}
	b.receipt, b.err = a.record(ctx, data.String())
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.undecided, b)
	close(b.done)
}

// waiting returns the number of requests that wait, and how long the oldest batch has waited for the chain.
func (a *aggregator) waiting() (count int, longest time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, sealed := range a.undecided {
		longest = max(longest, time.Since(sealed))
	}
	return a.waitingItems, longest
}
