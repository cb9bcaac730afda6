package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Latest refers to the tip, as an argument of Block.
const Latest = "latest"

// Genesis returns the parameters of the node's chain (protocol §3).
func (c *Client) Genesis(ctx context.Context) (*chain.Params, error) {
	return c.get[*chain.Params](ctx, "/v1/genesis")
}

// Block returns a block by its height on the best chain, its hash (side branches too) or Latest.
// The client verifies the block's hash and that it is the one asked for, but not the other rules
// of the chain.
func (c *Client) Block(ctx context.Context, ref string) (*chain.Block, error) {
	raw, err := c.fetch(ctx, http.MethodGet, "/v1/blocks/"+url.PathEscape(ref), nil)
	if err != nil {
		return nil, err
	}
	b, err := parseBlock(raw)
	if err != nil {
		return nil, fmt.Errorf("block %s from %s: %w", ref, c.Redacted(), err)
	}
	if ref != Latest && ref != b.Hash.String() && ref != strconv.FormatUint(b.Height, 10) {
		return nil, fmt.Errorf("block %s from %s: got block %d, %s", ref, c.Redacted(), b.Height, b.Hash)
	}
	return b, nil
}

// Blocks returns blocks of the best chain from a height, ascending: at most limit, and fewer if
// they are large or the chain ends. If the PrevHash of a page does not match the page before, there
// was a reorg in between.
func (c *Client) Blocks(ctx context.Context, from uint64, limit int) ([]*chain.Block, error) {
	return c.page(ctx, "/v1/blocks", from, limit, parseBlock)
}

// Headers is like Blocks, without transactions.
func (c *Client) Headers(ctx context.Context, from uint64, limit int) ([]*chain.Header, error) {
	return c.page(ctx, "/v1/headers", from, limit, parseHeader)
}

// page fetches blocks or headers, and verifies that they have the requested heights.
func (c *Client) page[T interface{ Cursor() chain.Cursor }](ctx context.Context, path string, from uint64, limit int, parse func([]byte) (T, error)) ([]T, error) {
	raws, err := c.get[[]json.RawMessage](ctx, fmt.Sprintf("%s?from=%d&limit=%d", path, from, limit))
	if err != nil {
		return nil, err
	}
	if len(raws) > limit {
		return nil, fmt.Errorf("%s%s: asked for %d, got %d", c.Redacted(), path, limit, len(raws))
	}
	out := make([]T, len(raws))
	for i, raw := range raws {
		want := from + uint64(i)
		if out[i], err = parse(raw); err != nil {
			return nil, fmt.Errorf("height %d from %s: %w", want, c.Redacted(), err)
		}
		if got := out[i].Cursor().Height; got != want {
			return nil, fmt.Errorf("height %d from %s: got height %d", want, c.Redacted(), got)
		}
	}
	return out, nil
}

// parseBlock parses a block and verifies its hash (protocol §4).
func parseBlock(raw []byte) (*chain.Block, error) {
	b, err := parseUnsealedBlock(raw)
	if err != nil {
		return nil, err
	}
	return b, checkHash(&b.Header)
}

// parseUnsealedBlock parses a block and verifies that its header matches its transactions.
func parseUnsealedBlock(raw []byte) (*chain.Block, error) {
	var wire struct {
		chain.Header
		Transactions []chain.Transaction `json:"transactions"`
	}
	if err := json.Unmarshal(raw, &wire); err != nil {
		return nil, fmt.Errorf("not a block: %w", err)
	}
	txs := make([]*chain.Transaction, len(wire.Transactions))
	for i, t := range wire.Transactions {
		txs[i] = chain.NewTransaction(t)
	}
	b := chain.NewBlock(wire.Header, txs)
	if !bytes.Equal(b.Raw(), raw) {
		return nil, fmt.Errorf("block %s is not canonical", b.Hash)
	}
	if count, root := chain.TxSummary(txs); count != b.TxCount || root != b.TxRoot {
		return nil, fmt.Errorf("the transactions of block %s do not match its tx_root", b.Hash)
	}
	return b, nil
}

// parseHeader parses a header and verifies its hash.
func parseHeader(raw []byte) (*chain.Header, error) {
	h := &chain.Header{}
	if err := json.Unmarshal(raw, h); err != nil {
		return nil, fmt.Errorf("not a header: %w", err)
	}
	if !bytes.Equal(h.Canonical(), raw) {
		return nil, fmt.Errorf("header %s is not canonical", h.Hash)
	}
	return h, checkHash(h)
}

func checkHash(h *chain.Header) error {
	if want := h.ComputeHash(); h.Hash != want {
		return fmt.Errorf("block %d has hash %s, but hashes to %s", h.Height, h.Hash, want)
	}
	return nil
}

// BlockInfo is a known block, with when and from where it first came, GET /v1/forks.
type BlockInfo struct {
	Height     uint64        `json:"height"`
	Hash       chain.Hash    `json:"hash"`
	Parent     chain.Hash    `json:"parent" doc:"hash of the block before it"`
	Work       chain.Work    `json:"work" doc:"of the chain that ends in this block, a decimal"`
	Difficulty uint64        `json:"difficulty"`
	Timestamp  uint64        `json:"timestamp" doc:"Unix ms, by the miner's clock"`
	Miner      chain.Address `json:"miner"`
	Data       string        `json:"data,omitempty" doc:"the miner's note, by default the name of its node"`
	TxCount    uint64        `json:"tx_count"`
	Seen       time.Time     `json:"seen" doc:"when this node received it"`
	Source     chain.Source  `json:"source" doc:"how this node received it, and from which peer"`
	Best       bool          `json:"best" doc:"on the best chain"`
}

// MaxForksAboveTip is the number of heights above the tip at which the result of [Client.Forks] ends.
const MaxForksAboveTip = 1000

// Forks returns all known blocks, including side branches, from depth heights below the tip. They
// are ordered by height; the best chain's comes first. Depth 0 uses the node's default.
func (c *Client) Forks(ctx context.Context, depth uint64) ([]BlockInfo, error) {
	q := url.Values{}
	if depth > 0 {
		q.Set("depth", strconv.FormatUint(depth, 10))
	}
	return c.get[[]BlockInfo](ctx, "/v1/forks?"+q.Encode())
}

// Reorg is a change of the best chain that reverted blocks, GET /v1/reorgs. The blocks of
// both branches and the transactions are only in GET /v1/reorgs/{number}.
type Reorg struct {
	Number       uint64                `json:"number" doc:"from 0"`
	At           time.Time             `json:"at" doc:"when this node switched branches"`
	Source       chain.Source          `json:"source" doc:"where the block came from that caused the reorg"`
	Fork         chain.Cursor          `json:"fork" doc:"the last common block of both branches"`
	ForkWork     chain.Work            `json:"fork_work" doc:"of the chain up to that block, a decimal"`
	Old          Branch                `json:"old" doc:"the reverted branch"`
	New          Branch                `json:"new" doc:"the branch that became the best chain"`
	Transactions []RevertedTransaction `json:"transactions,omitempty" doc:"the first 1000 of those in the listed blocks of the reverted branch, which are its last 200"`
}

// Branch is one side of a fork.
type Branch struct {
	Tip    chain.Cursor `json:"tip" doc:"its last block at that time"`
	Length uint64       `json:"length" doc:"number of blocks after the fork"`
	Work   chain.Work   `json:"work" doc:"of the chain up to its tip, a decimal"`
	Blocks []BlockInfo  `json:"blocks,omitempty" doc:"its last 200 blocks, ascending"`
}

// RevertedTransaction is a transaction of a reverted block, and where it is now.
type RevertedTransaction struct {
	ID    chain.Hash `json:"id"`
	Was   Location   `json:"was" doc:"in the reverted branch"`
	State TxState    `json:"state" enum:"pending,included,replaced,expired,unknown" doc:"now"`
	Now   *Location  `json:"now,omitempty" doc:"set if it is included"`
}

// Reorgs returns the latest reorgs, at most limit.
func (c *Client) Reorgs(ctx context.Context, limit int) ([]Reorg, error) {
	return c.get[[]Reorg](ctx, "/v1/reorgs?limit="+strconv.Itoa(limit))
}

// Reorg returns one reorg, with blocks and transactions.
func (c *Client) Reorg(ctx context.Context, number uint64) (*Reorg, error) {
	return c.get[*Reorg](ctx, "/v1/reorgs/"+strconv.FormatUint(number, 10))
}
