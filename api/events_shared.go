package api

import (
	"fmt"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// sharedBlocks lets the filtered streams, which all want a block at the same moment, find and decode it only once. Its
// pointers to blocks are weak, so it does not keep memory that no request has reserved.
// The zero value is ready, and safe for concurrent use.
type sharedBlocks struct {
	mu     sync.Mutex
	recent [16]weak.Pointer[sharedBlock] // enough for several numbers of confirmations; guarded by mu
	oldest int                           // index into recent; guarded by mu

	lastPath atomic.Pointer[knownPath]
}

// pathQuery has the arguments of Ledger.PathToConfirmed.
type pathQuery struct {
	from          chain.Cursor
	confirmations uint64
	limit         int
}

// knownPath is the ledger's answer to a query.
type knownPath struct {
	query pathQuery
	path  ledger.Path
}

// path is Ledger.PathToConfirmed, but a stream that asks the same as the one before it does not take the ledger's lock.
// The caller must not change the result.
func (s *sharedBlocks) path(l *ledger.Ledger, q pathQuery) (ledger.Path, error) {
	if last := s.lastPath.Load(); last != nil && last.query == q && last.path.Ends == l.Ends() {
		return last.path, nil
	}
	path, err := l.PathToConfirmed(q.from, q.confirmations, q.limit)
	if err == nil {
		s.lastPath.Store(&knownPath{q, path})
	}
	return path, err
}

// entry returns the entry for a block, which may not have been read yet.
func (s *sharedBlocks) entry(hash chain.Hash) *sharedBlock {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, pointer := range s.recent {
		if b := pointer.Value(); b != nil && b.hash == hash {
			return b
		}
	}
	b := &sharedBlock{hash: hash}
	s.recent[s.oldest] = weak.Make(b)
	s.oldest = (s.oldest + 1) % len(s.recent)
	return b
}

// sharedBlock is a block with its transactions by account. Once it has been read, nobody changes it.
type sharedBlock struct {
	hash chain.Hash

	mu        sync.Mutex // held while the block is read
	block     *chain.Block
	byAccount map[chain.Address][]*chain.Transaction
}

// isRead reports whether the block is there. If another stream is reading it, isRead waits for that.
func (b *sharedBlock) isRead() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.block != nil
}

// read reads the block, unless that has been done.
func (b *sharedBlock) read(from *store.Store) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.block != nil {
		return nil
	}
	block, err := from.Block(b.hash)
	if err != nil {
		return fmt.Errorf("read block %s: %w", b.hash, err)
	}
	b.block = block
	b.byAccount = map[chain.Address][]*chain.Transaction{}
	for _, tx := range block.Transactions {
		b.byAccount[tx.From] = append(b.byAccount[tx.From], tx)
		if tx.To != tx.From {
			b.byAccount[tx.To] = append(b.byAccount[tx.To], tx)
		}
	}
	return nil
}
