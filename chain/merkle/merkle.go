// Package merkle has the trees and inclusion proofs of RFC 9162 §2.1 (protocol
// §4, §9). Trees grow as values that can be kept, copied and forked.
//
// The API of this package may change in any release.
package merkle

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/bits"

	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
)

// Hash is a SHA-256 hash.
type Hash = [sha256.Size]byte

// Node is a node of a tree: it covers 2^Level entries from Index·2^Level on. A
// node of level 0 is a leaf.
type Node struct {
	Level uint
	Index uint64
	Hash  Hash
}

// LeafHash returns the hash of a tree's leaf: SHA-256(0x00 ‖ entry).
func LeafHash(entry []byte) Hash {
	var buffer [1024]byte // most entries fit, and need no memory on the heap
	return sha256.Sum256(append(buffer[:1], entry...))
}

// Frontier is the right edge of a growing tree: what is needed to append to it
// and to compute its root. It is a value: Append does not change it. The zero
// Frontier is the empty tree.
type Frontier struct {
	size  uint64
	roots []Hash // of the complete subtrees, left to right; shared by copies
}

// FrontierNodes returns the nodes in the frontier of a tree of size entries, left
// to right, without their hashes.
func FrontierNodes(size uint64) (nodes []Node) {
	for level := uint(bits.Len64(size)); level > 0; level-- {
		if count := size >> (level - 1); count%2 == 1 {
			nodes = append(nodes, Node{Level: level - 1, Index: count - 1})
		}
	}
	return nodes
}

// NewFrontier rebuilds the frontier of a tree of size entries from the hashes of
// FrontierNodes(size).
func NewFrontier(size uint64, hashes []Hash) (Frontier, error) {
	if want := bits.OnesCount64(size); len(hashes) != want {
		return Frontier{}, fmt.Errorf("frontier of %d entries: want %d hashes, got %d", size, want, len(hashes))
	}
	return Frontier{size, hashes}, nil
}

// Size returns the number of entries.
func (f Frontier) Size() uint64 { return f.size }

// Append returns the frontier with one more entry, and the nodes above level 0
// that the entry completes.
func (f Frontier) Append(entry []byte) (Frontier, []Node) {
	var completed []Node
	f.roots = append(make([]Hash, 0, len(f.roots)+1), f.roots...)
	f.add(LeafHash(entry), func(n Node) { completed = append(completed, n) })
	return f, completed
}

// add appends a leaf in place.
func (f *Frontier) add(leaf Hash, completed func(Node)) {
	last := len(f.roots)
	f.roots = append(f.roots, leaf)
	f.size++
	for level := uint(1); f.size>>(level-1)%2 == 0; level++ { // the subtree on the left is as large
		last--
		f.roots[last] = parent(&f.roots[last], &f.roots[last+1])
		completed(Node{level, f.size>>level - 1, f.roots[last]})
	}
	f.roots = f.roots[:last+1]
}

// Root returns the tree's root. The root of the empty tree is SHA-256("").
func (f Frontier) Root() Hash {
	if f.size == 0 {
		return sha256.Sum256(nil)
	}
	last := len(f.roots) - 1
	root := f.roots[last]
	for last--; last >= 0; last-- {
		root = parent(&f.roots[last], &root)
	}
	return root
}

// parent returns SHA-256(0x01 ‖ left ‖ right).
func parent(left, right *Hash) Hash {
	var b [1 + 2*sha256.Size]byte
	b[0] = rfc6962.RFC6962NodeHashPrefix
	copy(b[1:], left[:])
	copy(b[1+sha256.Size:], right[:])
	return sha256.Sum256(b[:])
}

// Root returns the root of the tree over entries. It uses one hasher, because
// LeafHash allocates.
func Root(entries [][]byte) Hash {
	var f Frontier
	var leaf Hash
	h := sha256.New()
	for _, entry := range entries {
		h.Reset()
		h.Write([]byte{rfc6962.RFC6962LeafHashPrefix})
		h.Write(entry)
		h.Sum(leaf[:0])
		f.add(leaf, func(Node) {})
	}
	return f.Root()
}

// Proof returns the inclusion proof of entry index in the tree of size entries,
// lowest sibling first. node returns the hash of a complete subtree.
func Proof(index, size uint64, node func(level uint, index uint64) (Hash, error)) ([]Hash, error) {
	nodes, err := proof.Inclusion(index, size)
	if err != nil {
		return nil, fmt.Errorf("inclusion proof: %w", err)
	}
	hashes := make([][]byte, len(nodes.IDs))
	for i, id := range nodes.IDs {
		hash, err := node(id.Level, id.Index)
		if err != nil {
			return nil, fmt.Errorf("inclusion proof: node %d/%d: %w", id.Level, id.Index, err)
		}
		hashes[i] = hash[:]
	}
	if hashes, err = nodes.Rehash(hashes, rfc6962.DefaultHasher.HashChildren); err != nil {
		return nil, fmt.Errorf("inclusion proof: %w", err)
	}
	path := make([]Hash, len(hashes))
	for i := range hashes {
		path[i] = Hash(hashes[i])
	}
	return path, nil
}

// EntryProof returns the inclusion proof of entries[index] in their tree.
func EntryProof(entries [][]byte, index uint64) ([]Hash, error) {
	return Proof(index, uint64(len(entries)), func(level uint, i uint64) (Hash, error) {
		return Root(entries[i<<level : (i+1)<<level]), nil
	})
}

// Verify checks that entry is at index in the tree of size entries with this
// root. The proof must have exactly the length that RFC 9162 gives.
func Verify(entry []byte, index, size uint64, path []Hash, root Hash) error {
	hashes := make([][]byte, len(path))
	for i := range path {
		hashes[i] = path[i][:]
	}
	leaf := LeafHash(entry)
	err := proof.VerifyInclusion(rfc6962.DefaultHasher, index, size, leaf[:], hashes, root[:])
	if errors.As(err, new(proof.RootMismatchError)) {
		return errors.New("another root") // err has the bytes of both
	}
	return err
}
