package app

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/url"

	"github.com/lp2pnode/lp2pnode/chain"
)

// sealTrusted is an engine that leaves seals to the node. Hashes and roots are still checked.
type sealTrusted struct{ chain.Engine }

func (sealTrusted) VerifySeal(*chain.Header) error { return nil }

// blocks is like client.Blocks, with the node's own decoder, which needs no reflection.
func (a *App) blocks(ctx context.Context, from, limit uint64) ([]*chain.Block, error) {
	raw, err := a.node.Raw(ctx, "/v1/blocks", url.Values{"from": {fmt.Sprint(from)}, "limit": {fmt.Sprint(limit)}})
	if err != nil {
		return nil, err
	}
	var values []jsontext.Value
	if err := json.Unmarshal(raw, &values, jsontext.AllowDuplicateNames(true)); err != nil { // DecodeBlock rejects them
		return nil, fmt.Errorf("blocks from %s: %w", a.node.Redacted(), err)
	}
	blocks := make([]*chain.Block, min(uint64(len(values)), limit))
	for i := range blocks {
		if blocks[i], err = a.rules.DecodeBlock(values[i]); err != nil {
			return nil, fmt.Errorf("block %d from %s: %w", from+uint64(i), a.node.Redacted(), err)
		}
	}
	return blocks, nil
}
