package merkle

// Tree has all hashes of a tree, so that a proof needs no hashing. It takes 64 bytes for each entry, and never changes.
type Tree struct {
	// levels begins with the leaves. A node without a sibling moves up to the next level as it is.
	levels [][]Hash
}

// NewTree returns the tree of the entries that have these results of LeafHash. It keeps the slice.
func NewTree(leaves []Hash) Tree {
	levels := [][]Hash{leaves}
	for below := leaves; len(below) > 1; below = levels[len(levels)-1] {
		level := make([]Hash, (len(below)+1)/2)
		for i := range level {
			level[i] = below[2*i]
			if 2*i+1 < len(below) {
				level[i] = parent(&below[2*i], &below[2*i+1])
			}
		}
		levels = append(levels, level)
	}
	return Tree{levels}
}

// Root returns the root of the tree, which must not be empty.
func (t Tree) Root() Hash { return t.levels[len(t.levels)-1][0] }

// AppendProof appends the inclusion proof of an entry to path, lowest sibling first. The tree must have that entry.
func (t Tree) AppendProof(path []Hash, index uint64) []Hash {
	for _, level := range t.levels {
		if sibling := index ^ 1; sibling < uint64(len(level)) {
			path = append(path, level[sibling])
		}
		index /= 2
	}
	return path
}
