// Package minershares counts the latest blocks of a chain by their reward addresses. The web UI has the same rule.
package minershares

import (
	"cmp"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// pageSize is the greatest number of headers that a node returns at once.
const pageSize = 2000

// Miner is a reward address with its part of the counted blocks.
type Miner struct {
	Address       chain.Address `json:"address"`
	Name          string        `json:"name,omitempty"` // the caller sets it
	IsOwn         bool          `json:"own"`            // the caller sets it
	Blocks        uint64        `json:"blocks"`
	Share         float64       `json:"share"` // from 0 to 1
	LastHeight    uint64        `json:"last_height"`
	LastTimestamp uint64        `json:"last_timestamp"`      // Unix ms
	LastData      string        `json:"last_data,omitempty"` // the note of its last block
}

// Shares says who has made some consecutive blocks.
type Shares struct {
	Blocks     uint64  `json:"blocks"`
	FromHeight uint64  `json:"from_height,omitempty"`
	ToHeight   uint64  `json:"to_height,omitempty"`
	Miners     []Miner `json:"miners"` // the largest share first, and then the latest block
}

// Headers returns at most limit headers of the best chain, ascending from a height.
type Headers func(ctx context.Context, from uint64, limit int) ([]*chain.Header, error)

// Count counts the last blocks up to the height tip, or all if the chain has fewer. Genesis has no miner, and does not
// count. It keeps only one page of headers at a time.
func Count(ctx context.Context, list Headers, tip, blocks uint64) (Shares, error) {
	shares := Shares{Miners: []Miner{}}
	index := map[chain.Address]int{}
	for next := tip - min(blocks, tip) + 1; next <= tip; {
		page, err := list(ctx, next, int(min(tip-next+1, pageSize)))
		if err != nil {
			return Shares{}, err
		}
		if len(page) == 0 { // A reorg has made the chain shorter.
			break
		}
		for _, h := range page {
			if _, isListed := index[h.Miner]; !isListed {
				index[h.Miner] = len(shares.Miners)
				shares.Miners = append(shares.Miners, Miner{Address: h.Miner})
			}
			m := &shares.Miners[index[h.Miner]]
			m.Blocks++
			m.LastHeight = h.Height
			m.LastTimestamp = h.Timestamp
			m.LastData = h.Data
			shares.Blocks++
			shares.FromHeight = cmp.Or(shares.FromHeight, h.Height)
			shares.ToHeight = h.Height
		}
		next += uint64(len(page))
	}
	for i, m := range shares.Miners {
		shares.Miners[i].Share = float64(m.Blocks) / float64(shares.Blocks)
	}
	slices.SortFunc(shares.Miners, func(a, b Miner) int {
		return cmp.Or(cmp.Compare(b.Blocks, a.Blocks), cmp.Compare(b.LastHeight, a.LastHeight))
	})
	return shares, nil
}

// Fit divides the miners for a table of at most rows rows, in which the last one sums up the others if there are any.
// The node's own miners are always listed, however small their shares are.
func (s Shares) Fit(rows int) (listed, others []Miner) {
	if len(s.Miners) <= rows {
		return s.Miners, nil
	}
	free := rows - 1
	for _, m := range s.Miners {
		if m.IsOwn {
			free--
		}
	}
	for _, m := range s.Miners {
		switch {
		case m.IsOwn:
			listed = append(listed, m)
		case free > 0:
			listed = append(listed, m)
			free--
		default:
			others = append(others, m)
		}
	}
	return listed, others
}

// Sum returns the blocks and the share of some miners together, with the latest of their blocks.
func Sum(miners []Miner) (sum Miner) {
	for _, m := range miners {
		sum.Blocks += m.Blocks
		sum.Share += m.Share
		if m.LastHeight > sum.LastHeight {
			sum.LastHeight = m.LastHeight
			sum.LastTimestamp = m.LastTimestamp
		}
	}
	return sum
}
