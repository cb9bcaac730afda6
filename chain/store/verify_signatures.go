package store

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
)

// A replay checks each signature once, and those of small blocks together.

// ownSumFrom is from how many transactions on a block's signatures are checked while it is loaded, on any processor.
const ownSumFrom = 32

// withoutSignatures returns a view that does not check the signatures of headers. It is no view of the live database,
// so that these headers stay out of its cache.
func (v view) withoutSignatures() view {
	return view{struct{ pebble.Reader }{v.db}, sigbatch.Unsigned(v.rules)}
}

// loadSigned is load with all signatures checked.
func (r *replay) loadSigned(yield func(loaded) bool) {
	seals := sigbatch.NewSeals(r.rules, 1)
	var waiting []loaded
	var blocks, bytes int
	release := func() bool {
		r.checkSignatures(seals, waiting)
		for _, at := range waiting {
			if !yield(at) {
				return false
			}
		}
		waiting = nil
		blocks, bytes = 0, 0
		return true
	}
	for at := range r.load {
		waiting = append(waiting, at)
		for _, b := range at.blocks {
			blocks++
			bytes += len(b.Block.Raw())
		}
		isEnough := blocks >= sigbatch.Size || bytes >= sigbatch.Bytes || at.err != nil
		if isEnough && !release() {
			return
		}
	}
	release()
}

// checkSignatures gives the first height with an invalid signature its error.
func (r *replay) checkSignatures(seals *sigbatch.Seals, heights []loaded) {
	var headers []*chain.Header
	var txs []*chain.Transaction
	for _, at := range heights {
		for _, b := range at.blocks {
			headers = append(headers, &b.Block.Header)
			txs = append(txs, b.Block.Transactions...)
		}
	}
	valid, sealErr := seals.Check(headers)
	txsErr := r.rules.VerifyTransactions(txs)
	if sealErr == nil && txsErr == nil {
		return
	}
	for i, at := range heights {
		for _, b := range at.blocks {
			if sealErr != nil && &b.Block.Header == headers[valid] {
				heights[i].err = damaged(hashKey(headerRow, b.Block.Hash), "%v", sealErr)
				return
			}
			if err := r.rules.VerifyTransactions(b.Block.Transactions); err != nil {
				heights[i].err = damaged(hashKey(bodyRow, b.Block.Hash), "%v", err)
				return
			}
		}
	}
}
