package ledger

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Most transactions of peers are in a block within seconds, and the node that took them from a
// client has them on disk. So other nodes store them only if they wait longer.

// saveDelay is how long a transaction of a peer stays in memory only, at least. The most is twice as long.
const saveDelay = 4 * time.Second

// unsaved has the transactions of the pool that are not on disk. They change under the ledger's lock too.
// It is empty while writes are paused.
type unsaved struct {
	added waits.Signal

	mu         sync.Mutex
	young, old map[chain.Hash]*chain.Transaction // guarded by mu; nil unless SaveLater runs
}

// add reports whether the transaction will be saved later.
func (u *unsaved) add(t *chain.Transaction) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.young == nil {
		return false
	}
	if u.young[t.ID()] = t; len(u.young) == 1 {
		u.added.Notify()
	}
	return true
}

func (u *unsaved) get(id chain.Hash) *chain.Transaction {
	u.mu.Lock()
	defer u.mu.Unlock()
	if t := u.young[id]; t != nil {
		return t
	}
	return u.old[id]
}

// forget removes transactions, and returns those of ids that it did not have.
func (u *unsaved) forget(ids ...chain.Hash) (saved []chain.Hash) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.DeleteFunc(ids, func(id chain.Hash) bool {
		before := len(u.young) + len(u.old)
		delete(u.young, id)
		delete(u.old, id)
		return len(u.young)+len(u.old) < before
	})
}

// age makes the young transactions old, and reports whether there are any. Without more, add returns
// false from now on.
func (u *unsaved) age(more bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.old, u.young = u.young, nil; more {
		u.young = map[chain.Hash]*chain.Transaction{}
	}
	return len(u.old) > 0
}

func (u *unsaved) oldIDs() []chain.Hash {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.SortedFunc(maps.Keys(u.old), chain.Hash.Compare)
}

func (u *unsaved) allIDs() []chain.Hash {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(u.old)), maps.Keys(u.young))
}

// SaveLater makes a busy node faster: while it runs, a transaction of a peer is stored only if it still
// waits after a few seconds. A crash loses the others, and the node fetches them again. When ctx ends,
// SaveLater stores all and returns. Only one call may run at a time.
func (p *Transactions) SaveLater(ctx context.Context) {
	for {
		added := p.unsaved.added.Next()
		more := ctx.Err() == nil
		var due <-chan time.Time
		if waiting := p.unsaved.age(more); waiting {
			added, due = nil, time.After(saveDelay)
		}
		select {
		case <-added:
		case <-due:
		case <-ctx.Done():
		}
		for ids := range slices.Chunk(p.unsaved.oldIDs(), addsPerLock) {
			p.ledger.mu.Lock()
			p.save(ids, false)
			p.ledger.mu.Unlock()
		}
		if !more {
			return
		}
	}
}

// saveAll stores all unsaved transactions, and syncs the disk. With mu held.
func (p *Transactions) saveAll() {
	const idsPerSync = 4096
	for ids := range slices.Chunk(p.unsaved.allIDs(), idsPerSync) {
		p.save(ids, true)
	}
}

// save stores those of the transactions that are still unsaved and in the pool. With mu held.
func (p *Transactions) save(ids []chain.Hash, sync bool) {
	var rows []store.Pending
	for _, id := range ids {
		if p.unsaved.get(id) == nil {
			continue
		}
		if e, ok := p.pool.Get(id); ok {
			rows = append(rows, store.Pending{ID: id, Raw: e.Transaction.Raw(), Seen: e.Seen, Source: e.Source})
		}
	}
	if len(rows) > 0 {
		if err := p.ledger.store.SavePending(rows, nil, sync); err != nil {
			p.ledger.log.Error("cannot store waiting transactions", "error", err)
		}
	}
	p.unsaved.forget(ids...)
}
