package checkpoint

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/transparency-dev/formats/proof"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// Proof says that a block is in a checkpoint (c2sp.org/tlog-proof).
type Proof struct {
	Height     uint64
	Block      chain.Hash // from the line "extra"; zero if that has no hash
	Path       []merkle.Hash
	Checkpoint []byte
}

// ParseProof reads a tlog-proof. It checks only the form.
func ParseProof(raw []byte) (*Proof, error) {
	text, err := plainText(raw)
	if err != nil {
		return nil, err
	}
	var read proof.TLogProof
	if err := read.Unmarshal(text); err != nil {
		return nil, fmt.Errorf("it is no tlog-proof (%.100s)", err)
	}
	if len(read.Checkpoint) == 0 {
		return nil, errors.New("it is cut off before its checkpoint")
	}
	p := &Proof{Height: read.Index, Path: read.Hashes, Checkpoint: read.Checkpoint}
	if len(read.ExtraData) == len(p.Block) {
		p.Block = chain.Hash(read.ExtraData)
	}
	return p, nil
}

// Marshal returns the text of the proof.
func (p *Proof) Marshal() []byte {
	return proof.TLogProof{Index: p.Height, Hashes: p.Path, Checkpoint: p.Checkpoint, ExtraData: p.Block[:]}.Marshal()
}

// Proves reports whether the path leads from a block at the proof's height to a checkpoint.
func (p *Proof) Proves(block chain.Hash, c *Checkpoint) bool {
	return merkle.Verify(block[:], p.Height, c.Size, p.Path, c.Root) == nil
}

// HistoryRoot returns the root of the blocks below the proof's height, for a proof that
// [Proof.Proves] has accepted. The siblings on the left of the path cover exactly those blocks.
func (p *Proof) HistoryRoot(c *Checkpoint) chain.Hash {
	var left []merkle.Hash
	inner := bits.Len64(p.Height ^ (c.Size - 1)) // above that, the path runs along the right edge
	for level, sibling := range slices.Backward(p.Path) {
		if level >= inner || p.Height>>level&1 == 1 {
			left = append(left, sibling)
		}
	}
	below, _ := merkle.NewFrontier(p.Height, left) // the length of an accepted path is right
	return below.Root()
}
