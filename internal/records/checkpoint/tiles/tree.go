package tiles

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
)

const (
	tileHeight   = 8
	tileWidth    = 1 << tileHeight
	entriesLevel = -1                // of the tiles that have the block hashes themselves
	entryBytes   = 2 + tlog.HashSize // each follows its length
)

var entryPrefix = []byte{0, tlog.HashSize}

// tilePath differs from that of Go's checksum database in two parts.
func tilePath(t tlog.Tile) string {
	return "tile/" + strings.Replace(strings.TrimPrefix(t.Path(), "tile/8/"), "data/", "entries/", 1)
}

// tileAt returns the tile with a number and a level, as wide as it is in a log of a size.
func tileAt(level int, number int64, size uint64) tlog.Tile {
	hashes := int64(size >> (tileHeight * max(level, 0)))
	return tlog.Tile{H: tileHeight, L: level, N: number, W: int(min(tileWidth, hashes-number*tileWidth))}
}

// Tree reads the hashes of one checkpoint, and checks each against its root.
type Tree struct {
	source *Source
	tree   tlog.Tree
	newest uint64               // the size of the current checkpoint, which may be later
	tiles  map[tlog.Tile][]byte // that were read
}

// Tree returns the tree of a checkpoint. It keeps the tiles that it reads, and is for one goroutine.
func (s *Source) Tree(c *checkpoint.Checkpoint) *Tree {
	return &Tree{s, tlog.Tree{N: int64(c.Size), Hash: tlog.Hash(c.Root)}, c.Size, map[tlog.Tile][]byte{}}
}

// tile reads a wider tile if a partial one is gone, or the log was written again without it.
func (t *Tree) tile(ctx context.Context, want tlog.Tile) ([]byte, error) {
	if data, ok := t.tiles[want]; ok {
		return data, nil
	}
	each, have := tlog.HashSize, want
	if want.L == entriesLevel {
		each = entryBytes
	}
	data, err := t.source.read(ctx, tilePath(have), have.W*each)
	for _, width := range []int{tileAt(want.L, want.N, t.newest).W, tileWidth} {
		if errors.Is(err, fs.ErrNotExist) && width > have.W {
			have.W = width
			if wider, failed := t.source.read(ctx, tilePath(have), have.W*each); !errors.Is(failed, fs.ErrNotExist) {
				data, err = wider, failed
			}
		}
	}
	if err != nil {
		return nil, err
	}
	if len(data) != have.W*each {
		return nil, fmt.Errorf("%s is cut off: want %d bytes, got %d", t.source.name(tilePath(have)), have.W*each, len(data))
	}
	t.tiles[want] = data[:want.W*each]
	return t.tiles[want], nil
}

// tileReader is a tlog.TileReader.
type tileReader func(tlog.Tile) ([]byte, error)

func (tileReader) Height() int                     { return tileHeight }
func (tileReader) SaveTiles([]tlog.Tile, [][]byte) {}

func (read tileReader) ReadTiles(tiles []tlog.Tile) (data [][]byte, err error) {
	data = make([][]byte, len(tiles))
	for i, tile := range tiles {
		if data[i], err = read(tile); err != nil {
			break
		}
	}
	return data, err
}

func (t *Tree) hashes(ctx context.Context) tlog.HashReader {
	return tlog.HashReaderFunc(func(indexes []int64) ([]tlog.Hash, error) {
		var unreadable error
		hashes, err := tlog.TileHashReader(t.tree, tileReader(func(tile tlog.Tile) (data []byte, _ error) {
			data, unreadable = t.tile(ctx, tile)
			return data, unreadable
		})).ReadHashes(indexes)
		if err != nil && unreadable == nil {
			err = t.damaged()
		}
		return hashes, err
	})
}

func (t *Tree) damaged() error {
	return fmt.Errorf("the files in %s do not fit the checkpoint of size %d", t.source.name("tile"), t.tree.N)
}

// Has reports whether a block is at a height below the size of the tree.
func (t *Tree) Has(ctx context.Context, height uint64, block chain.Hash) (bool, error) {
	leaf, err := t.hashes(ctx).ReadHashes([]int64{tlog.StoredHashIndex(0, int64(height))})
	return err == nil && leaf[0] == tlog.RecordHash(block[:]), err
}

// block returns the hash of the block at a height.
func (t *Tree) block(ctx context.Context, height uint64) (none chain.Hash, err error) {
	entries, err := t.tile(ctx, tileAt(entriesLevel, int64(height/tileWidth), uint64(t.tree.N)))
	if err != nil {
		return none, err
	}
	entry := entries[height%tileWidth*entryBytes:][:entryBytes]
	block := chain.Hash(entry[len(entryPrefix):])
	has, err := t.Has(ctx, height, block)
	if err == nil && (!has || !bytes.HasPrefix(entry, entryPrefix)) {
		err = t.damaged()
	}
	return block, err
}

// Consistency returns the proof that the tree has grown from that of an earlier size.
func (t *Tree) Consistency(ctx context.Context, earlier uint64) (tlog.TreeProof, error) {
	if earlier == 0 {
		return nil, nil
	}
	return tlog.ProveTree(t.tree.N, int64(earlier), t.hashes(ctx))
}

// edge returns the hashes of the partial tile at a level.
func (t *Tree) edge(ctx context.Context, level int) ([]byte, error) {
	tile := edgeTile(level, uint64(t.tree.N))
	switch {
	case tile.W == 0:
		return nil, nil
	case level != entriesLevel:
		return tlog.ReadTileData(tile, t.hashes(ctx))
	}
	leaves, err := t.edge(ctx, 0)
	if err != nil {
		return nil, err
	}
	entries, err := t.tile(ctx, tile)
	for i := 0; err == nil && i < tile.W; i++ {
		block, ok := bytes.CutPrefix(entries[i*entryBytes:][:entryBytes], entryPrefix)
		if !ok || tlog.RecordHash(block) != tlog.Hash(leaves[i*tlog.HashSize:]) {
			err = t.damaged()
		}
	}
	return slices.Clone(entries), err
}
