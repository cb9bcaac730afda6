package sync

import (
	"sort"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A header is all of an empty block, so on a mined chain nobody is asked for such a block. Its header waits in the queue
// beside the downloads, and joins the fetched blocks only on their way to the ledger. The workers never see it, so it
// changes neither their batches nor what the queue knows about a peer's speed. The ledger checks it like any other block.
//
// Where validators sign, headers cost nothing, and the node needs to see who sends the blocks (rotation.go).

// A header takes ten times the memory of a hash, and the garbage collector doubles that, so few of them may wait.
const (
	maxQueuedEmpty = MaxHeaders     // in the queue, before more headers are asked for
	maxKeptEmpty   = 2 * MaxHeaders // in a headerSync; more than one call of nextHeaders adds
)

// wantedBlock is a block whose header has been checked.
type wantedBlock struct {
	hash  chain.Hash
	empty *chain.Header // nil if the block has to be fetched
}

// keep notes that the block of a checked header is wanted. refetchDiscarded keeps a whole chain at once, such as the one
// below a pin. So beyond a limit only the hash is kept, and the block is fetched like any other.
func (h *headerSync) keep(header *chain.Header, p *chain.Params) {
	w := wantedBlock{hash: header.Hash}
	if header.TxCount == 0 && !p.HasSchedule() && len(h.kept) < maxKeptEmpty {
		w.empty = header
	}
	h.kept = append(h.kept, w)
}

func hashesOf(blocks []wantedBlock) []chain.Hash {
	hashes := make([]chain.Hash, len(blocks))
	for i, w := range blocks {
		hashes[i] = w.hash
	}
	return hashes
}

// emptyBlocks are the empty blocks of a queue, with their places among the blocks that are fetched.
type emptyBlocks struct {
	waiting []emptyBlock // oldest first
	arrived int          // empty blocks so far

	fetchedIn  int // blocks to fetch that have entered the queue
	fetchedOut int // fetched blocks that have left it
}

type emptyBlock struct {
	header *chain.Header
	after  int // It leaves the queue when fetchedOut has reached this.
}

// push appends an empty block to all blocks that have entered the queue.
func (e *emptyBlocks) push(header *chain.Header) {
	e.waiting = append(e.waiting, emptyBlock{header, e.fetchedIn})
	e.arrived++
}

// countWith returns how many empty blocks can leave the queue together with a number of fetched ones.
func (e *emptyBlocks) countWith(fetched int) int {
	return sort.Search(len(e.waiting), func(i int) bool { return e.waiting[i].after > e.fetchedOut+fetched })
}

// isNext reports whether the next block to leave the queue is an empty one.
func (e *emptyBlocks) isNext() bool { return len(e.waiting) > 0 && e.waiting[0].after == e.fetchedOut }

// pop removes the oldest empty block and returns it.
func (e *emptyBlocks) pop() *chain.Block {
	header := e.waiting[0].header
	e.waiting[0].header = nil // The array would keep it in memory.
	e.waiting = e.waiting[1:]
	return chain.NewBlock(*header, nil)
}
