package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/internal/reverted"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	maxPageBytes            = 4 << 20            // a page of blocks ends after this, but has at least one
	maxBranchBlocks         = reverted.MaxBlocks // shown of each branch of a reorg
	maxRevertedTransactions = reverted.MaxTransactions
)

// genesis returns the parameters that define the chain (protocol §3).
func (h *handlers) genesis(context.Context, *struct{}) (*output[canonicalJSON[chain.Params]], error) {
	return ok(canonicalJSON[chain.Params](h.genesisBytes())), nil
}

type blockInput struct {
	Ref         string `path:"ref" doc:"a height on the best chain, the hash of any known block, or latest" example:"latest"`
	IfNoneMatch string `header:"If-None-Match" doc:"the ETag of a block that the client has"`
}

func (h *handlers) block(_ context.Context, in *blockInput) (*cacheable[block], error) {
	hash, err := h.blockHash(in.Ref)
	if err != nil {
		return nil, err
	}
	raw, err := h.node.Ledger().RawBlock(hash)
	if errors.Is(err, store.ErrNotFound) {
		return nil, newProblem(http.StatusNotFound, "this node does not have block %s", hash)
	}
	if err != nil {
		return nil, fmt.Errorf("read block %s: %w", hash, err)
	}
	digits := hash.String()
	out := &cacheable[block]{Status: http.StatusOK, ETag: `"` + digits + `"`, CacheControl: "no-cache", Body: raw}
	if in.Ref == digits { // a height may get another block
		out.CacheControl = "public, max-age=31536000, immutable"
	}
	return out.unlessMatches(in.IfNoneMatch), nil
}

// unlessMatches returns 304 without a body if the client has these bytes (RFC 9110 §13.1.2).
func (c *cacheable[T]) unlessMatches(ifNoneMatch string) *cacheable[T] {
	if matches(ifNoneMatch, c.ETag) {
		c.Status, c.Body = http.StatusNotModified, nil
	}
	return c
}

func matches(ifNoneMatch, etag string) bool {
	for tag := range strings.SplitSeq(ifNoneMatch, ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == etag || tag == "*" {
			return true
		}
	}
	return false
}

// blockHash returns the hash of the block that ref means: a height, a hash or latest.
func (h *handlers) blockHash(ref string) (chain.Hash, error) {
	if strings.EqualFold(people.Trim(ref), client.Latest) {
		return h.node.Ledger().Tip().Tip.Hash, nil
	}
	if hash, err := people.Hash(ref); err == nil {
		return hash, nil
	}
	if height, err := people.Height(ref); err == nil {
		hash, err := h.node.Ledger().Store().HashAt(height)
		if errors.Is(err, store.ErrNotFound) {
			tip := h.node.Ledger().Tip().Tip
			err = newProblem(http.StatusNotFound, "there is no block of height %d; the tip is at %d", height, tip.Height)
		}
		return hash, err
	}
	if err := abbrev.RequireFull(abbrev.Block, people.Token(ref)); err != nil {
		return chain.Hash{}, newProblem(http.StatusUnprocessableEntity, "%v%s", err, seeLookup)
	}
	return chain.Hash{}, newProblem(http.StatusUnprocessableEntity, "want a height, a hash of 64 hex digits, or latest; got %.80q", ref)
}

type blocksInput struct {
	From  optional[uint64] `query:"from" maximum:"9007199254740991" doc:"height of the first block; if absent, the page ends at the tip"`
	Limit int              `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"number of blocks; a page also ends after 4 MiB"`
}

type headersInput struct {
	From  optional[uint64] `query:"from" maximum:"9007199254740991" doc:"height of the first header; if absent, the page ends at the tip"`
	Limit int              `query:"limit" minimum:"1" maximum:"2000" default:"100" doc:"number of headers"`
}

func (h *handlers) blocks(ctx context.Context, in *blocksInput) (*cacheable[[]block], error) {
	return h.page[block](ctx, "/v1/blocks", in.From, in.Limit, h.node.Ledger().Store().RawBlock)
}

func (h *handlers) headers(ctx context.Context, in *headersInput) (*cacheable[[]chain.Header], error) {
	return h.page[chain.Header](ctx, "/v1/headers", in.From, in.Limit, h.node.Ledger().Store().RawHeader)
}

// page joins canonical bytes of the best chain to one array. All of a page are from one branch.
// A reorg between two pages shows in prev_hash.
func (h *handlers) page[T any](ctx context.Context, path string, from optional[uint64], limit int, read func(chain.Hash) ([]byte, error)) (*cacheable[[]T], error) {
	tip := h.node.Ledger().Tip().Tip.Height
	first := from.or(tip + 1 - min(tip+1, uint64(limit)))
	hashes, err := h.node.Ledger().Store().Hashes(first, limit)
	if err != nil {
		return nil, fmt.Errorf("read heights from %d: %w", first, err)
	}
	body, count, err := joinPage(ctx, hashes, read)
	links := pageLinks(path, first, first+uint64(count), tip, uint64(limit))
	return &cacheable[[]T]{Status: http.StatusOK, Link: links, Body: body}, err
}

// joinPage returns a JSON array of what read returns for the hashes, and its length: at least
// one, and no more than fit in maxPageBytes.
func joinPage(ctx context.Context, hashes []chain.Hash, read func(chain.Hash) ([]byte, error)) ([]byte, int, error) {
	var entries [][]byte
	size := len("[")
	for i, hash := range hashes {
		if err := ctx.Err(); err != nil {
			return nil, 0, err
		}
		raw, err := read(hash)
		if err != nil {
			return nil, 0, fmt.Errorf("read block %s: %w", hash, err)
		}
		if i > 0 && size+len(raw)+1 > maxPageBytes {
			break
		}
		entries = append(entries, raw)
		size += len(raw) + 1
	}
	body := append(make([]byte, 0, size+1), '[')
	for i, raw := range entries {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, raw...)
	}
	return append(body, ']'), len(entries), nil
}

// pageLinks returns the Link header of a page with the heights from first to next-1.
func pageLinks(path string, first, next, tip, limit uint64) string {
	var links []string
	if next <= tip && next > first {
		links = append(links, fmt.Sprintf(`<%s?from=%d&limit=%d>; rel="next"`, path, next, limit))
	}
	if first > 0 && first <= tip {
		size := min(first, limit)
		links = append(links, fmt.Sprintf(`<%s?from=%d&limit=%d>; rel="prev"`, path, first-size, size))
	}
	return strings.Join(links, ", ")
}

type forksInput struct {
	Depth uint64           `query:"depth" minimum:"1" maximum:"1000" default:"20" doc:"number of heights below the highest"`
	To    optional[uint64] `query:"to" maximum:"9007199254740991" doc:"the highest height; if absent, the tip and up to 1000 heights above it"`
}

// forks returns all known blocks of some heights. A branch above the tip has less work, or lacks the pinned block, in which
// case it can have any length.
func (h *handlers) forks(ctx context.Context, in *forksInput) (*output[[]client.BlockInfo], error) {
	st := h.node.Ledger().Store()
	tip := h.node.Ledger().Tip().Tip.Height
	high := in.To.or(tip)
	low := high - min(high, in.Depth)
	best, err := st.Hashes(low, int(high-low)+1)
	if err != nil {
		return nil, fmt.Errorf("read heights from %d: %w", low, err)
	}
	blocks := []client.BlockInfo{}
	for height := low; height <= high || !in.To.Set && height <= tip+client.MaxForksAboveTip; height++ {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		found, err := st.At(height)
		if err != nil {
			return nil, fmt.Errorf("read blocks of height %d: %w", height, err)
		}
		if len(found) == 0 && height > tip {
			break
		}
		if height-low == uint64(len(best)) { // the best chain may have grown meanwhile
			more, err := st.Hashes(height, 1)
			if err != nil {
				return nil, fmt.Errorf("read height %d: %w", height, err)
			}
			best = append(best, more...)
		}
		slices.SortStableFunc(found, func(a, b store.BlockInfo) int { return a.Seen.Compare(b.Seen) })
		first := len(blocks)
		for _, b := range found {
			if i := height - low; i < uint64(len(best)) && best[i] == b.Header.Hash {
				blocks = slices.Insert(blocks, first, BlockInfo(b, true))
			} else {
				blocks = append(blocks, BlockInfo(b, false))
			}
		}
	}
	return ok(blocks), nil
}

// BlockInfo describes a stored block as /v1/forks does.
func BlockInfo(b store.BlockInfo, best bool) client.BlockInfo {
	h := b.Header
	return client.BlockInfo{
		Height: h.Height, Hash: h.Hash, Parent: h.PrevHash, Work: b.Work, Difficulty: h.Difficulty, Timestamp: h.Timestamp,
		Miner: h.Miner, Data: h.Data, TxCount: h.TxCount, Seen: b.Seen, Source: b.Source, Best: best,
	}
}

type reorgsInput struct {
	Before optional[uint64] `query:"before" maximum:"9007199254740991" doc:"a number; only earlier ones are returned"`
	Limit  int              `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"number of reorgs"`
}

func (h *handlers) reorgs(_ context.Context, in *reorgsInput) (*output[[]client.Reorg], error) {
	found, err := h.node.Ledger().Store().Reorgs(new(in.Before.or(math.MaxUint64)), in.Limit)
	if err != nil {
		return nil, fmt.Errorf("read reorgs: %w", err)
	}
	list := make([]client.Reorg, len(found))
	for i, r := range found {
		if list[i], err = h.reorgInfo(r); err != nil {
			return nil, err
		}
	}
	return ok(list), nil
}

type reorgInput struct {
	Number uint64 `path:"number" maximum:"9007199254740991" doc:"the reorg's number, from 0"`
}

func (h *handlers) reorg(ctx context.Context, in *reorgInput) (*output[client.Reorg], error) {
	found, err := h.node.Ledger().Store().Reorgs(new(in.Number+1), 1)
	if err != nil {
		return nil, fmt.Errorf("read reorg %d: %w", in.Number, err)
	}
	if len(found) == 0 || found[0].Number != in.Number {
		return nil, newProblem(http.StatusNotFound, "there is no reorg %d on this node", in.Number)
	}
	r, err := h.reorgInfo(found[0])
	if err != nil {
		return nil, err
	}
	for _, branch := range []*client.Branch{&r.Old, &r.New} {
		if branch.Blocks, err = h.branchBlocks(branch.Tip, branch.Length); err != nil {
			return nil, err
		}
	}
	r.Transactions, err = h.revertedTransactions(ctx, r.Old.Blocks)
	return ok(r), err
}

func (h *handlers) reorgInfo(r store.Reorg) (client.Reorg, error) {
	out := client.Reorg{
		Number: r.Number, At: r.At, Source: r.Source, Fork: r.Fork,
		Old: client.Branch{Tip: r.Old, Length: r.Old.Height - min(r.Old.Height, r.Fork.Height)},
		New: client.Branch{Tip: r.New, Length: r.New.Height - min(r.New.Height, r.Fork.Height)},
	}
	for work, tip := range map[*chain.Work]chain.Cursor{&out.ForkWork: r.Fork, &out.Old.Work: r.Old, &out.New.Work: r.New} {
		b, err := h.node.Ledger().Store().BlockInfo(tip.Hash)
		if err != nil {
			return out, fmt.Errorf("read header of %s: %w", tip.Hash, err)
		}
		*work = b.Work
	}
	return out, nil
}

// branchBlocks returns the last blocks of a branch, ascending.
func (h *handlers) branchBlocks(tip chain.Cursor, length uint64) ([]client.BlockInfo, error) {
	st := h.node.Ledger().Store()
	blocks := []client.BlockInfo{}
	for hash := tip.Hash; uint64(len(blocks)) < min(length, maxBranchBlocks); {
		b, err := st.BlockInfo(hash)
		if err != nil {
			return nil, fmt.Errorf("read header of %s: %w", hash, err)
		}
		best, err := st.OnBestChain(b.Header.Cursor())
		if err != nil {
			return nil, fmt.Errorf("read height %d: %w", b.Header.Height, err)
		}
		blocks = append(blocks, BlockInfo(b, best))
		hash = b.Header.PrevHash
	}
	slices.Reverse(blocks)
	return blocks, nil
}

// revertedStatus returns the status of a reverted transaction. The mempool forgets a replacement at a restart, but the
// best chain still shows that another transaction has used the nonce.
func (h *handlers) revertedStatus(tx *chain.Transaction) (ledger.TxStatus, error) {
	sender, err := h.node.Ledger().Store().Account(tx.From) // This comes first, because a new block may include tx itself.
	if err != nil {
		return ledger.TxStatus{}, fmt.Errorf("read account %s: %w", tx.From, err)
	}
	s, err := h.node.Ledger().Transactions().Status(tx.ID())
	if s.State == ledger.TxUnknown && sender.Nonce > tx.Nonce {
		s.State = ledger.TxReplaced
	}
	return s, err
}

// revertedTransactions returns where the transactions of reverted blocks are now.
func (h *handlers) revertedTransactions(ctx context.Context, blocks []client.BlockInfo) ([]client.RevertedTransaction, error) {
	reader := blockReader{store: h.node.Ledger().Store()}
	var list []client.RevertedTransaction
	for _, info := range blocks {
		if info.TxCount == 0 {
			continue
		}
		b, err := reader.read(ctx, info.Hash)
		if err != nil {
			return nil, err
		}
		for i, tx := range b.Transactions {
			if len(list) == maxRevertedTransactions {
				return list, nil
			}
			s, err := h.revertedStatus(tx)
			if err != nil {
				return nil, err
			}
			t := client.RevertedTransaction{ID: tx.ID(), Was: client.Location{Height: info.Height, Index: uint64(i), Block: info.Hash}, State: client.TxState(s.State)}
			if s.State == ledger.TxIncluded {
				t.Now = new(client.Location(s.Location))
			}
			list = append(list, t)
		}
	}
	return list, nil
}
