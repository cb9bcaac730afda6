package p2p

import (
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	maxOutbox       = 8192 // transactions
	maxOutboxOrders = 256  // that go before them

	// Two peers of one source get its transactions at the same moment, and would send them to each
	// other. So one of the two holds them back for relayHold, if at least minHeld arrive together. Mostly
	// the other one sends them meanwhile.
	relayHold = 300 * time.Millisecond
	minHeld   = 32
)

// outbox holds the transactions that are to be sent over a stream.
type outbox struct {
	peer   peer.ID
	filled chan struct{} // holds one if there is something to send

	restEnded <-chan struct{} // from txRelay.rest or txRelay.acceptedRest

	mu     sync.Mutex
	txs    []*chain.Transaction // guarded by mu
	orders []*chain.Transaction // guarded by mu; they go first
	held   []heldTransactions   // guarded by mu; oldest first
}

type heldTransactions struct {
	txs   []*chain.Transaction
	until time.Time
}

func newOutbox(id peer.ID) *outbox { return &outbox{peer: id, filled: make(chan struct{}, 1)} }

// add returns how many old transactions it dropped.
func (o *outbox) add(txs []*chain.Transaction) (unsent int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.enqueue(txs)
}

// addLater is add, but it holds back many transactions, and those that follow them. Orders pass.
func (o *outbox) addLater(txs []*chain.Transaction, now time.Time) (unsent int) {
	unsent = o.release(now) // a slow peer keeps its stream from doing so
	o.mu.Lock()
	defer o.mu.Unlock()
	until := now.Add(relayHold)
	switch {
	case slices.ContainsFunc(txs, func(tx *chain.Transaction) bool { return tx.To == chain.SystemAddress }):
		return unsent + o.enqueue(txs)
	case len(txs) >= minHeld:
	case len(o.held) > 0:
		until = o.held[len(o.held)-1].until
	default:
		return unsent + o.enqueue(txs)
	}
	o.held = append(o.held, heldTransactions{slices.Clone(txs), until})
	signal(o.filled)
	return unsent
}

// due returns a channel that receives when release has work, or nil.
func (o *outbox) due() <-chan time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.held) == 0 {
		return nil
	}
	return time.After(time.Until(o.held[0].until))
}

// release adds the transactions that are held until now, and returns how many old ones it dropped.
func (o *outbox) release(now time.Time) (unsent int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.held) > 0 && !now.Before(o.held[0].until) {
		unsent += o.enqueue(o.held[0].txs)
		o.held = slices.Delete(o.held, 0, 1)
	}
	return unsent
}

// enqueue is add with mu held.
func (o *outbox) enqueue(txs []*chain.Transaction) (unsent int) {
	for _, tx := range txs {
		if tx.To == chain.SystemAddress && len(o.orders) < maxOutboxOrders {
			o.orders = append(o.orders, tx)
		} else {
			o.txs = append(o.txs, tx)
		}
	}
	unsent = max(0, len(o.txs)-maxOutbox)
	o.txs = slices.Delete(o.txs, 0, unsent)
	signal(o.filled)
	return unsent
}

// take removes and returns the next transactions to write.
func (o *outbox) take() []*chain.Transaction {
	o.mu.Lock()
	defer o.mu.Unlock()
	if orders := o.orders; len(orders) > 0 {
		o.orders = nil
		return orders
	}
	count, size := 0, 0
	for ; count < len(o.txs) && size < maxBatchBytes; count++ {
		size += len(o.txs[count].Raw())
	}
	taken := slices.Clone(o.txs[:count])
	o.txs = slices.Delete(o.txs, 0, count)
	return taken
}

// remove removes transactions that the peer has.
func (o *outbox) remove(byID map[chain.Hash][]byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	peerHas := func(tx *chain.Transaction) bool { return byID[tx.ID()] != nil }
	o.txs = slices.DeleteFunc(o.txs, peerHas)
	for i := range o.held {
		o.held[i].txs = slices.DeleteFunc(o.held[i].txs, peerHas)
	}
}
