package ledger

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// keptAdmissions is for how many writers a receiptCache has the proof. Each takes about 2 kB.
const keptAdmissions = 256

// receiptCache keeps the parts of receipts that take a whole block to make. Without it, the receipts of a block would
// cost the square of its size. Entries are found by the hash of their block, so they fit any snapshot, also after a
// reorg. It is safe for concurrent use.
type receiptCache struct {
	last       atomic.Pointer[chain.BlockProver] // only one, because blocks are large and an export takes them in order
	admissions lru.Cache[admission, []byte]      // as JSON, because a decoded order keeps its whole block in memory
}

// admission names the order that added a writer.
type admission struct {
	block  chain.Hash
	writer chain.Address
}

// prover returns the prover of the block that holds a transaction.
func (c *receiptCache) prover(s store.Snapshot, at store.Location) (*chain.BlockProver, error) {
	if last := c.last.Load(); last != nil && last.Block().Hash == at.Block {
		return last, checkLocation(last.Block(), at)
	}
	b, err := blockAt(s, at)
	if err != nil {
		return nil, err
	}
	prover := chain.NewBlockProver(b)
	c.last.Store(prover)
	return prover, nil
}

// writerProof returns the proof that the block at a height added a writer, with an empty HistoryProof. It does not read
// that block if it is the decoded one.
func (c *receiptCache) writerProof(s store.Snapshot, height uint64, writer chain.Address, decoded *chain.Block) (*chain.WriterProof, error) {
	unreadable := func(err error) error {
		return fmt.Errorf("read block %d, which added %s: %w", height, writer, mustExist(err))
	}
	header, err := s.HeaderAt(height)
	if err != nil {
		return nil, unreadable(err)
	}
	if raw, ok := c.admissions.Get(admission{header.Hash, writer}); ok {
		proof := &chain.WriterProof{}
		return proof, canonical.Unmarshal(raw, proof)
	}
	b := decoded
	if b.Hash != header.Hash {
		if b, err = s.Block(header.Hash); err != nil {
			return nil, unreadable(err)
		}
	}
	proof, err := chain.NewWriterProof(b, writer, nil)
	if err != nil {
		return nil, err
	}
	raw, err := canonical.Marshal(proof)
	if err != nil {
		return nil, err
	}
	writer = chain.Address(strings.Clone(string(writer))) // It may point into a block too.
	c.admissions.Add(admission{header.Hash, writer}, raw)
	return proof, nil
}
