package merkle

import "errors"

// Builder computes the root of a tree, and the proof of one entry, from a stream of leaf hashes.
// Its memory grows with the height of the tree. The zero Builder is the empty tree.
type Builder struct {
	tree    Frontier
	tracked uint64        // the index of the entry for Proof
	kept    map[Node]Hash // the nodes that its proof may need; the keys have no Hash
}

// Size returns the number of entries.
func (b *Builder) Size() uint64 { return b.tree.size }

// Root returns the root of the tree.
func (b *Builder) Root() Hash { return b.tree.Root() }

// Add appends the entry that has this LeafHash.
func (b *Builder) Add(leaf Hash) {
	b.keepSibling(Node{0, b.tree.size, leaf})
	b.tree.add(leaf, b.keepSibling)
}

func (b *Builder) keepSibling(n Node) {
	if b.kept != nil && n.Index == b.tracked>>n.Level^1 {
		b.kept[Node{Level: n.Level, Index: n.Index}] = n.Hash
	}
}

func (b *Builder) keepFrontier() {
	for i, n := range FrontierNodes(b.tree.size) {
		b.kept[n] = b.tree.roots[i]
	}
}

// Track chooses the next entry that is added as the one for Proof.
func (b *Builder) Track() {
	b.tracked, b.kept = b.tree.size, map[Node]Hash{}
	b.keepFrontier()
}

// Proof returns the index of the tracked entry, and its inclusion proof under Root.
func (b *Builder) Proof() (index uint64, path []Hash, err error) {
	if b.kept == nil {
		return 0, nil, errors.New("inclusion proof: no entry is tracked")
	}
	b.keepFrontier()
	path, err = Proof(b.tracked, b.tree.size, func(level uint, index uint64) (Hash, error) {
		return b.kept[Node{Level: level, Index: index}], nil
	})
	return b.tracked, path, err
}
