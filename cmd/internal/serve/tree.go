package serve

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// tree has all hashes of an RFC 9162 tree by level, beginning with the leaves, so that a proof needs
// no hashing. A node without a sibling moves up to the next level as it is.
type tree [][]merkle.Hash

// newTree returns the tree over leaf hashes, and keeps the slice.
func newTree(leaves []merkle.Hash) tree {
	t := tree{leaves}
	for below := leaves; len(below) > 1; below = t[len(t)-1] {
		level := make([]merkle.Hash, (len(below)+1)/2)
		for i := range level {
			level[i] = below[2*i]
			if 2*i+1 < len(below) {
				level[i] = parentHash(&below[2*i], &below[2*i+1])
			}
		}
		t = append(t, level)
	}
	return t
}

func parentHash(left, right *merkle.Hash) merkle.Hash {
	node := [1 + 2*sha256.Size]byte{1}
	copy(node[1:], left[:])
	copy(node[1+sha256.Size:], right[:])
	return sha256.Sum256(node[:])
}

// root returns the root of a tree that is not empty.
func (t tree) root() merkle.Hash { return t[len(t)-1][0] }

// appendProof appends the inclusion proof of a leaf as a JSON array, lowest sibling first.
func (t tree) appendProof(b []byte, index uint64) []byte {
	b = append(b, '[')
	separator := ""
	for _, level := range t {
		if sibling := index ^ 1; sibling < uint64(len(level)) {
			b = append(append(b, separator...), '"')
			b = append(hex.AppendEncode(b, level[sibling][:]), '"')
			separator = ","
		}
		index /= 2
	}
	return append(b, ']')
}
