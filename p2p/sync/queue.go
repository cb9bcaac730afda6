package sync

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	maxQueuedHashes = 1 << 14                // before more headers are asked for
	maxBatches      = 32                     // asked for or here, not yet added
	firstBatch      = 32                     // blocks, while their size and the peer's speed are not known
	gatherTime      = 100 * time.Millisecond // for more blocks to add at once
	maxAddBytes     = 4 << 20                // of blocks to add at once: with more, collecting garbage takes longer than the syncs that this saves
	maxAddBlocks    = 2 * MaxBlocks          // to add at once, the empty ones included
	batchTime       = time.Second            // that a request should take: slow peers are asked for less
	forever         = 24 * time.Hour         // callers of wait check their condition again
)

// blockQueue holds the blocks to fetch. Hashes come in from the headers, batches of them
// go out to the workers, and the blocks come back in any order and leave in order, together
// with the empty ones that need no request (empty.go). It is safe for concurrent use.
type blockQueue struct {
	maxBytes int // of blocks that are here and not yet added
	first    int // blocks of the first batches

	mu      sync.Mutex
	changed waits.Signal // notified at each change
	hashes  []chain.Hash // not asked for yet
	batches []*batch     // asked for or here, oldest first
	bytes   int          // of the blocks in batches
	ended   bool         // no more hashes will come
	stopped bool         // nothing more will be fetched
	adding  bool         // the ledger adds the last blocks of next
	blocks  int          // that have arrived so far
	size    int          // their bytes
	latest  int          // the mean size of the blocks that arrived last

	empty    emptyBlocks
	gathered portion // fetched blocks that are no longer in batches, and leave the queue next

	perBlock map[peer.ID]time.Duration // that a peer takes for a block
	senders  []peer.ID                 // of blocks, since the last call of takeSenders
	failed   []peer.ID                 // that lack the blocks, or did not send them
	lacking  []peer.ID                 // that have said that they lack them
}

// batch is a number of blocks that one request asks for. The queue's mu guards its fields.
type batch struct {
	hashes  []chain.Hash
	blocks  []*chain.Block        // nil until all are here
	size    int                   // their bytes
	from    peer.ID               // that sent them
	asked   map[peer.ID]time.Time // peers that are being asked, and since when
	last    time.Time             // when the last of them was asked
	waiting []func()              // called when the blocks are here
}

// portion is some blocks in the order of their chain.
type portion struct {
	blocks []*chain.Block
	from   peer.ID // that sent the fetched ones; "" if there are none
}

// newBlockQueue returns an empty queue for blocks of at most largest bytes.
func newBlockQueue(maxBytes, largest int) *blockQueue {
	return &blockQueue{
		maxBytes: maxBytes, first: min(max(maxBytes/largest, 1), firstBatch),
		perBlock: map[peer.ID]time.Duration{},
	}
}

// notify wakes the goroutines in wait. The caller holds mu.
func (q *blockQueue) notify() {
	q.changed.Notify()
}

// wait releases mu until the next change, but at most for a time.
func (q *blockQueue) wait(ctx context.Context, atMost time.Duration) error {
	changed := q.changed.Next()
	q.mu.Unlock()
	defer q.mu.Lock()
	select {
	case <-changed:
	case <-time.After(atMost):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// push adds blocks, and waits while there are too many. It returns false if no more are
// needed.
func (q *blockQueue) push(ctx context.Context, blocks []wantedBlock) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped {
		return false
	}
	for _, w := range blocks {
		if w.empty != nil {
			q.empty.push(w.empty)
			continue
		}
		q.hashes = append(q.hashes, w.hash)
		q.empty.fetchedIn++
	}
	q.notify()
	for !q.stopped && (len(q.hashes) > maxQueuedHashes || len(q.empty.waiting) > maxQueuedEmpty) {
		if q.wait(ctx, forever) != nil {
			return false
		}
	}
	return !q.stopped
}

// drain waits until the ledger has added all blocks. It returns false if no more are needed.
func (q *blockQueue) drain(ctx context.Context) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.stopped && (q.adding || len(q.hashes)+len(q.batches)+len(q.gathered.blocks)+len(q.empty.waiting) > 0) {
		if q.wait(ctx, forever) != nil {
			return false
		}
	}
	return !q.stopped
}

// end says that no more hashes will come.
func (q *blockQueue) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = true
	q.notify()
}

// stop ends the fetching. next still returns the blocks that are here without a gap.
func (q *blockQueue) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped, q.hashes = true, nil
	if gap := slices.IndexFunc(q.batches, (*batch).missing); gap >= 0 {
		q.batches = q.batches[:gap]
	}
	q.notify()
}

// reserve returns the next batch to ask a peer for. It waits if there is none, and returns
// false if there will be none.
func (q *blockQueue) reserve(ctx context.Context, id peer.ID) (*batch, []chain.Hash, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		if q.stopped || q.ended && len(q.hashes) == 0 && !slices.ContainsFunc(q.batches, (*batch).missing) {
			return nil, nil, false
		}
		b, soon := q.choose(id)
		if b != nil {
			b.last = time.Now()
			b.asked[id] = b.last
			return b, b.hashes, true
		}
		if q.wait(ctx, soon) != nil {
			return nil, nil, false
		}
	}
}

func (b *batch) missing() bool { return b.blocks == nil }

// choose returns a batch for a peer: one that another peer did not send, else one that
// holds up others and is late, else a new one, else any that is late. If there is none, it
// returns how long until one is late. The caller holds mu.
func (q *blockQueue) choose(id peer.ID) (b *batch, soon time.Duration) {
	const heldUp = 4 // batches that wait for the oldest one: it is worth asking twice
	here := 0
	hasRoom := q.hasRoom()
	for i, b := range q.batches {
		if b.missing() && len(b.asked) == 0 && (hasRoom || i == 0) { // the oldest one makes room
			q.split(i, blocksPerRequest(q.maxBytes, q.blockSize()))
			return b, 0
		}
		if !b.missing() {
			here++
		}
	}
	if here >= heldUp && q.lateIn(q.batches[0], id) == 0 {
		return q.batches[0], 0
	}
	if len(q.hashes) > 0 && len(q.batches) < maxBatches && hasRoom {
		count := min(len(q.hashes), q.batchSize(id))
		b := &batch{hashes: slices.Clone(q.hashes[:count]), asked: map[peer.ID]time.Time{}}
		q.hashes = q.hashes[count:]
		q.batches = append(q.batches, b)
		q.notify()
		return b, 0
	}
	soon = forever
	for _, b := range q.batches {
		late := q.lateIn(b, id)
		if late == 0 {
			return b, 0
		}
		soon = min(soon, late)
	}
	return nil, soon
}

// blockSize returns the size to expect of the next blocks. The caller holds mu.
func (q *blockQueue) blockSize() int { return max(q.size/max(q.blocks, 1), q.latest) }

// hasRoom reports whether the blocks that are here or on their way are less than maxBytes. The
// caller holds mu.
func (q *blockQueue) hasRoom() bool {
	bytes := q.bytes
	for _, b := range q.batches {
		if b.missing() && len(b.asked) > 0 {
			bytes += min(len(b.hashes)*q.blockSize(), max(q.maxBytes/4, q.blockSize()))
		}
	}
	return bytes < q.maxBytes
}

// split moves the hashes of a batch after the first count to a new batch, which follows it. The
// caller holds mu.
func (q *blockQueue) split(at, count int) {
	b := q.batches[at]
	if count < len(b.hashes) {
		q.batches = slices.Insert(q.batches, at+1, &batch{hashes: b.hashes[count:], asked: map[peer.ID]time.Time{}})
		b.hashes = b.hashes[:count]
	}
}

// lateIn returns how long to wait before a peer is asked for a batch that others are being
// asked for: until they have taken twice as long as this peer would need.
func (q *blockQueue) lateIn(b *batch, id peer.ID) time.Duration {
	if _, asked := b.asked[id]; asked || !b.missing() || len(b.asked) == 0 {
		return forever
	}
	wait := hedgeAfter
	if perBlock, known := q.perBlock[id]; known {
		wait = max(2*perBlock*time.Duration(len(b.hashes)), 50*time.Millisecond)
	}
	return max(wait-time.Since(b.last), 0)
}

// batchSize returns how many blocks to ask a peer for: as many as it sends in batchTime,
// but at most an eighth of maxBytes.
func (q *blockQueue) batchSize(id peer.ID) int {
	if q.blocks == 0 {
		return q.first
	}
	most := blocksPerRequest(q.maxBytes, q.blockSize())
	perBlock, known := q.perBlock[id]
	if !known {
		return min(q.first, most)
	}
	return max(min(int(batchTime/perBlock), most), 1)
}

// deliver takes what a peer sent of a batch: all of it, the first blocks, or nothing. The
// next worker gets what is missing.
func (q *blockQueue) deliver(b *batch, id peer.ID, blocks []*chain.Block) {
	q.mu.Lock()
	defer q.mu.Unlock()
	defer q.notify()
	took := time.Since(b.asked[id])
	delete(b.asked, id)
	if len(blocks) == 0 {
		return
	}
	if !slices.Contains(q.senders, id) {
		q.senders = append(q.senders, id)
	}
	perBlock := max(took/time.Duration(len(blocks)), 1)
	if before, known := q.perBlock[id]; known {
		perBlock = (before + perBlock + 1) / 2
	}
	q.perBlock[id] = perBlock
	at := slices.Index(q.batches, b)
	if !b.missing() || at < 0 || len(blocks) > len(b.hashes) {
		return // another peer was faster, or the fetch has ended
	}
	q.split(at, len(blocks))
	b.blocks = blocks
	b.from = id
	for _, arrived := range b.waiting {
		arrived()
	}
	for _, block := range blocks {
		b.size += len(block.Raw())
	}
	q.blocks += len(blocks)
	q.size += b.size
	q.bytes += b.size
	q.latest = b.size / len(blocks)
}

// onArrival calls arrived as soon as the blocks of a batch are here. It must not block.
func (q *blockQueue) onArrival(b *batch, arrived func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b.missing() {
		b.waiting = append(b.waiting, arrived)
	} else {
		arrived()
	}
}

// noteFailed notes that a peer is of no more use, because it lacks the blocks or has not sent them.
func (q *blockQueue) noteFailed(id peer.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failed = append(q.failed, id)
}

// hasFailed reports whether one of some peers is of no more use.
func (q *blockQueue) hasFailed(peers []Peer) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(peers, func(p Peer) bool { return slices.Contains(q.failed, p.ID) })
}

// noteLacking notes that a peer has answered without a block.
func (q *blockQueue) noteLacking(id peer.ID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lacking = append(q.lacking, id)
}

// isLackedBy reports whether one of some peers has answered without a block.
func (q *blockQueue) isLackedBy(peers []Peer) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.ContainsFunc(peers, func(p Peer) bool { return slices.Contains(q.lacking, p.ID) })
}

// arrived returns how many blocks have arrived.
func (q *blockQueue) arrived() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.blocks + q.empty.arrived
}

// beingAsked returns those of some peers that are being asked for blocks, or none if one of them has failed.
func (q *blockQueue) beingAsked(peers []Peer) (ids []peer.ID) {
	if q.hasFailed(peers) {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range peers {
		isAsked := func(b *batch) bool { return b.missing() && !b.asked[p.ID].IsZero() }
		if slices.ContainsFunc(q.batches, isAsked) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// takeSenders returns the peers that have sent blocks since the last call.
func (q *blockQueue) takeSenders() []peer.ID {
	q.mu.Lock()
	defer q.mu.Unlock()
	senders := q.senders
	q.senders = nil
	return senders
}

// full reports whether the ledger adds no more blocks than these at a time.
func (q *blockQueue) full(blocks, size int) bool {
	return blocks >= MaxBlocks || size >= min(q.maxBytes/2, maxAddBytes)
}

// expectsMore reports whether more blocks will follow the oldest ones, which are less than the
// ledger adds at a time. The caller holds mu.
func (q *blockQueue) expectsMore() bool {
	blocks, size := 0, 0
	for _, b := range q.batches {
		if b.missing() {
			return !q.stopped
		}
		blocks, size = blocks+len(b.blocks), size+b.size
		if b.from != q.batches[0].from || q.full(blocks+q.empty.countWith(blocks), size) {
			return false
		}
	}
	return !q.stopped && (len(q.hashes) > 0 || !q.ended)
}

// next waits for the oldest blocks, and removes as many from the queue as the ledger adds at a
// time. It returns false if there are no more.
func (q *blockQueue) next(ctx context.Context) (portion, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.adding = false
	q.notify()
	for len(q.gathered.blocks) == 0 && !q.empty.isNext() {
		hasOldest := len(q.batches) > 0 && !q.batches[0].missing()
		isOver := len(q.batches) == 0 && (q.stopped || q.ended && len(q.hashes) == 0)
		if hasOldest {
			q.gather(ctx)
		} else if isOver || q.wait(ctx, forever) != nil {
			return portion{}, false
		}
	}
	q.adding = true
	q.notify()
	return q.merge(), true
}

// gather moves the oldest batches to gathered: as many as one peer has sent without a gap, up to a
// limit. While the ledger adds blocks, more arrive, and the more it adds at once, the less often the
// disk syncs, and the less memory the database takes. So it waits a moment for more. The caller holds mu.
func (q *blockQueue) gather(ctx context.Context) {
	for due := time.Now().Add(gatherTime); q.expectsMore(); {
		if left := time.Until(due); left <= 0 || q.wait(ctx, left) != nil {
			break
		}
	}
	all := portion{from: q.batches[0].from}
	size := 0
	for len(q.batches) > 0 {
		b := q.batches[0]
		if b.missing() || b.from != all.from || q.full(len(all.blocks), size) {
			break
		}
		all.blocks = append(all.blocks, b.blocks...)
		size += b.size
		q.batches = slices.Delete(q.batches, 0, 1) // slicing would keep its blocks in memory
	}
	q.bytes -= size
	q.gathered = all
}

// merge removes the next gathered and empty blocks from the queue. The empty ones that do not fit stay
// there, and count against its limit, so that no further headers are fetched for them. The caller holds mu.
func (q *blockQueue) merge() (p portion) {
	taken := 0
	for len(p.blocks) < maxAddBlocks {
		if q.empty.isNext() {
			p.blocks = append(p.blocks, q.empty.pop())
			continue
		}
		if taken == len(q.gathered.blocks) {
			break
		}
		p.blocks = append(p.blocks, q.gathered.blocks[taken])
		p.from = q.gathered.from
		taken++
		q.empty.fetchedOut++
	}
	q.gathered.blocks = slices.Delete(q.gathered.blocks, 0, taken)
	return p
}
