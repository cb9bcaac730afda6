package merkle_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

func TestBuilderProvesEachEntryOfAStream(t *testing.T) {
	var entries [][]byte
	for size := range uint64(35) {
		entries = append(entries, []byte{byte(size)})
		for tracked := range entries {
			var b merkle.Builder
			for i, entry := range entries {
				if i == tracked {
					b.Track()
				}
				b.Add(merkle.LeafHash(entry))
			}
			index, path, err := b.Proof()
			if err == nil {
				err = merkle.Verify(entries[tracked], index, b.Size(), path, b.Root())
			}
			if err != nil || b.Root() != merkle.Root(entries) {
				t.Fatalf("entry %d of %d: %v", tracked, len(entries), err)
			}
		}
	}
}
