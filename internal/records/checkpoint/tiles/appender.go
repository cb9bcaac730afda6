package tiles

import (
	"context"
	"os"
	"slices"

	"golang.org/x/mod/sumdb/tlog"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
)

const levels = 7 // of tiles with hashes, for sizes below 2^53

// Appender adds blocks to a log. It holds only the partial tiles, and writes full ones in the background.
type Appender struct {
	dir       *Directory
	published uint64
	size      uint64
	edge      map[int][]byte // the partial tile of each level

	writes *errgroup.Group
	failed <-chan struct{} // closed when a write has failed
}

// Append continues the log after its current checkpoint, which is nil for an empty log. Call Close
// at the end.
func (d *Directory) Append(ctx context.Context, current *checkpoint.Checkpoint) (a *Appender, err error) {
	a = &Appender{dir: d, edge: map[int][]byte{}}
	if current != nil {
		a.published, a.size = current.Size, current.Size
		tree := d.Tree(current)
		for level := entriesLevel; level < levels; level++ {
			if a.edge[level], err = tree.edge(ctx, level); err != nil {
				return nil, err
			}
		}
	}
	a.writes, ctx = errgroup.WithContext(context.WithoutCancel(ctx))
	a.writes.SetLimit(parallelWrites)
	a.failed = ctx.Done()
	return a, nil
}

// Size returns the number of blocks, and so the height of the next one.
func (a *Appender) Size() uint64 { return a.size }

// Add adds the next block.
func (a *Appender) Add(block chain.Hash) error {
	select {
	case <-a.failed:
		return a.writes.Wait()
	default:
	}
	a.size++
	a.edge[entriesLevel] = append(append(a.edge[entriesLevel], entryPrefix...), block[:]...)
	if a.size%tileWidth == 0 {
		a.writeFull(entriesLevel)
	}
	for level, hash := 0, tlog.RecordHash(block[:]); ; level++ {
		a.edge[level] = append(a.edge[level], hash[:]...)
		if len(a.edge[level]) < tileWidth*tlog.HashSize {
			return nil
		}
		hash = subtreeHash(a.edge[level])
		a.writeFull(level)
	}
}

// subtreeHash returns the root over a number of hashes that is a power of two.
func subtreeHash(hashes []byte) tlog.Hash {
	if len(hashes) == tlog.HashSize {
		return tlog.Hash(hashes)
	}
	return tlog.NodeHash(subtreeHash(hashes[:len(hashes)/2]), subtreeHash(hashes[len(hashes)/2:]))
}

// edgeTile returns the tile of a level to which the next hash goes, in a log of a size.
func edgeTile(level int, size uint64) tlog.Tile {
	return tileAt(level, int64(size>>(tileHeight*(max(level, 0)+1))), size)
}

func (a *Appender) writeFull(level int) {
	a.write(tileAt(level, edgeTile(level, a.size).N-1, a.size), a.edge[level])
	a.edge[level] = nil
}

func (a *Appender) write(tile tlog.Tile, data []byte) {
	a.writes.Go(func() error { return a.dir.write(tilePath(tile), data) })
}

// Root returns the root of all blocks so far.
func (a *Appender) Root() chain.Hash {
	var roots []merkle.Hash
	for _, node := range merkle.FrontierNodes(a.size) {
		level, span := int(node.Level/tileHeight), uint64(1)<<(node.Level%tileHeight)
		first := node.Index * span % tileWidth
		roots = append(roots, subtreeHash(a.edge[level][first*tlog.HashSize:(first+span)*tlog.HashSize]))
	}
	frontier, _ := merkle.NewFrontier(a.size, roots) // there is one for each node
	return frontier.Root()
}

// Commit writes the partial tiles, and then the checkpoint of all blocks so far.
func (a *Appender) Commit(c *checkpoint.Checkpoint) error {
	var replaced []tlog.Tile
	for level := entriesLevel; level < levels; level++ {
		before, now := edgeTile(level, a.published), edgeTile(level, a.size)
		if now != before && now.W > 0 {
			a.write(now, slices.Clone(a.edge[level]))
		}
		if now.N > before.N {
			replaced = append(replaced, tileAt(level, before.N, a.size))
		}
	}
	if err := a.writes.Wait(); err != nil {
		return err
	}
	if err := a.dir.SetCheckpoint(c); err != nil {
		return err
	}
	for _, full := range replaced {
		_ = os.RemoveAll(a.dir.name(tilePath(full) + ".p")) // partial tiles that stay do no harm
	}
	return nil
}

// Close waits for the writes. Without Commit, readers do not use their files.
func (a *Appender) Close() { _ = a.writes.Wait() }
