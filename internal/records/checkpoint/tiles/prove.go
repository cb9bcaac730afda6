package tiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
)

const (
	checkpointFile = "checkpoint"
	latestFile     = "checkpoints/latest" // the last one that is kept

	indexHeights  = 1000 // that share one file of the index
	maxIndexBytes = 20 * (indexHeights + 1)
	searchBytes   = 24 << 10 // of kept checkpoints, after which a search takes the latest
)

func keptPath(size uint64) string { return fmt.Sprint("checkpoints/", size) }

func indexPath(height uint64) string { return fmt.Sprint("checkpoints/index/", height/indexHeights) }

// Checkpoint returns the current checkpoint. If there is none, the error matches fs.ErrNotExist.
func (s *Source) Checkpoint(ctx context.Context, policy *checkpoint.Policy) (*checkpoint.Checkpoint, error) {
	return s.checkpoint(ctx, policy, checkpointFile)
}

func (s *Source) checkpoint(ctx context.Context, policy *checkpoint.Policy, path string) (*checkpoint.Checkpoint, error) {
	raw, err := s.read(ctx, path, checkpoint.MaxBytes)
	if err != nil {
		return nil, err
	}
	c, err := policy.Open(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name(path), err)
	}
	return c, nil
}

// index returns the sizes of the kept checkpoints that may be the first to have a height, ascending.
func (s *Source) index(ctx context.Context, height uint64) (sizes []uint64, err error) {
	raw, err := s.read(ctx, indexPath(height), maxIndexBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for word := range strings.FieldsSeq(string(raw)) {
		size, err := strconv.ParseUint(word, 10, 53)
		if err != nil || len(sizes) > 0 && size <= sizes[len(sizes)-1] {
			return nil, fmt.Errorf("%s is damaged: want ascending numbers, got %.20q", s.name(indexPath(height)), word)
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}

// earliest returns an early checkpoint that has a height and meets a policy, or else current. It is
// the first one unless the policy needs more than that of the publisher.
func (s *Source) earliest(ctx context.Context, policy *checkpoint.Policy, height uint64, current *checkpoint.Checkpoint) (*checkpoint.Checkpoint, error) {
	sizes, err := s.index(ctx, height)
	if err != nil {
		return nil, err
	}
	sizes = slices.DeleteFunc(sizes, func(size uint64) bool { return size <= height })
	var paths []string
	for i := 0; i < len(sizes); i = max(i+1, 2*i) {
		paths = append(paths, keptPath(sizes[i]))
	}
	paths = append(paths, latestFile)
	for i, read := 0, 0; i < len(paths); i++ {
		if read > searchBytes {
			i = len(paths) - 1
		}
		c, err := s.checkpoint(ctx, policy, paths[i])
		if errors.Is(err, fs.ErrNotExist) { // a mirror may be half-way
			continue
		} else if err != nil {
			return nil, err
		}
		if _, met := policy.Quorum(c); met && c.Size > height {
			return c, nil
		}
		read += len(c.Raw)
	}
	return current, nil
}

// Prove returns the tlog-proof for the height of a receipt's tip. If the witnesses have not reached
// that height, but contradict the block of the record, it is the proof of that. It is nil if no
// checkpoint says anything about the receipt.
func (s *Source) Prove(ctx context.Context, policy *checkpoint.Policy, r *chain.Receipt) ([]byte, error) {
	current, err := s.Checkpoint(ctx, policy)
	if err != nil {
		return nil, err
	}
	var unwitnessed []byte
	read := map[tlog.Tile][]byte{}
	for _, block := range []*chain.Header{&r.Tip, &r.Header} {
		if block.Height >= current.Size {
			continue
		}
		c, err := s.earliest(ctx, policy, block.Height, current)
		if err != nil {
			return nil, err
		}
		tree := s.Tree(c)
		tree.tiles, tree.newest = read, current.Size
		proof, err := tree.prove(ctx, block)
		if err != nil {
			return nil, err
		}
		proof.Checkpoint = c.Raw
		switch _, met := policy.Quorum(c); {
		case met && (block == &r.Tip || proof.Block != block.Hash):
			return proof.Marshal(), nil
		case block == &r.Tip:
			unwitnessed = proof.Marshal()
		}
	}
	return unwitnessed, nil
}

// prove returns the proof for the height of a block, which may name another block.
func (t *Tree) prove(ctx context.Context, block *chain.Header) (*checkpoint.Proof, error) {
	path, err := tlog.ProveRecord(t.tree.N, int64(block.Height), t.hashes(ctx))
	if err != nil {
		return nil, err
	}
	proof := &checkpoint.Proof{Height: block.Height, Block: block.Hash}
	for _, hash := range path {
		proof.Path = append(proof.Path, hash)
	}
	has, err := t.Has(ctx, block.Height, block.Hash)
	if err == nil && !has {
		proof.Block, err = t.block(ctx, block.Height)
	}
	return proof, err
}
