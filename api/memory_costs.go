package api

import (
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
)

// blockCost returns the memory that it takes to read and decode one block of a node's chain.
func blockCost(n *node.Node) int64 { return 4 * int64(n.Rules().Params.MaxBlockBytes) }

// pageCost returns the memory that it takes to collect and encode a page of maxPageBytes.
func pageCost(n *node.Node) int64 { return 3*maxPageBytes + blockCost(n) }

const (
	transactionCost = 8       // bytes of memory to decode, verify and store one byte of a transaction
	outcomeCost     = 1 << 10 // for the outcome of one line of a batch, which may be a problem
	recordsCost     = 6 << 20 // for a page of records, whose texts the store returns in full
	headersCost     = 4 << 20 // for the largest page of headers
)

// reserveForRecords reserves the memory to read and encode a page of records.
func reserveForRecords(ctx context.Context, n *node.Node, q store.RecordQuery, wholeTexts bool) error {
	count := int64(q.Limit)
	if q.ID != nil {
		count = 1
	}
	largest := 6*int64(n.Rules().Params.MaxDataBytes) + 1<<10 // with each byte escaped
	cost := min(3*count*largest, recordsCost)
	if wholeTexts {
		cost *= 2 // for their JSON
	}
	isLookup := !q.All && (count == 1 || !wholeTexts)
	if isLookup {
		return reserveForLookup(ctx, blockCost(n)+cost)
	}
	return reserve(ctx, blockCost(n)+cost)
}

// keepForRecords gives back what a page of records does not need while it is encoded and sent.
func keepForRecords(ctx context.Context, records []store.Record) {
	var bytes int64
	for _, r := range records {
		bytes += 4*int64(len(r.Transaction.Raw())) + 1<<10 // its text, and JSON in a buffer that doubles
	}
	memoryOf(ctx).work.shrink(bytes)
}

// reserveForRoute reserves the routeCost of an operation.
func reserveForRoute(ctx context.Context, o *huma.Operation, cost int64) error {
	if has(o, looksUpOne) {
		return reserveForLookup(ctx, cost)
	}
	return reserve(ctx, cost)
}

// routeCost returns the memory that is reserved before the handler of an operation runs.
func routeCost(n *node.Node, o *huma.Operation) int64 {
	if o.Method != http.MethodGet || strings.HasPrefix(o.Path, adminPath) {
		return 0 // the body is small, or the handler reserves memory according to its size
	}
	switch {
	case has(o, readsNoBlocks), has(o, reservesItself):
		return 0
	case has(o, readsHeaders):
		return headersCost
	case has(o, readsPage):
		return pageCost(n)
	}
	return blockCost(n)
}

// handoverSize adds up the handovers of a chain, which are part of its receipts. It is safe for
// concurrent use.
type handoverSize struct {
	mu    sync.Mutex
	next  uint64 // the first decision that is not counted; guarded by mu
	bytes int64  // guarded by mu
}

// of returns the bytes of all handovers in a store, as far as it can read them.
func (s *handoverSize) of(st *store.Store) int64 {
	const page = 100
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		handovers, _ := st.Finality().Handovers(s.next, page) // a request that needs a damaged row reports it
		for _, h := range handovers {
			raw, _ := canonical.Marshal(h) // it was decoded from canonical bytes
			s.bytes += int64(len(raw))
			s.next = h.After().Seq + 1
		}
		if len(handovers) < page {
			return s.bytes
		}
	}
}

// receiptCost returns the memory that it takes to make a receipt.
func (h *handlers) receiptCost() int64 {
	return blockCost(h.node) + 6*h.handovers.of(h.node.Store())
}
