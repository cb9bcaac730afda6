package client

import (
	"context"
	"math"
	"time"
)

// Budget is the space in blocks for transactions without a fee, GET /v1/budget. It is computed with
// the node's setting. The nodes that make blocks may have another. On a chain with organisations,
// it is the space for all records.
type Budget struct {
	Bytes        uint64 `json:"bytes" doc:"that are saved up, and can be used at once"`
	Rate         uint64 `json:"bytes_per_second" doc:"by which the budget grows: the setting free-rate, or with organisations record-rate (2^30 without a limit)"`
	Senders      int    `json:"senders" doc:"number of keys that have transactions without a fee in the mempool"`
	WaitingBytes uint64 `json:"waiting_bytes" doc:"sum of the canonical sizes of those transactions"`
}

// Budget returns the budget for transactions without a fee.
func (c *Client) Budget(ctx context.Context) (*Budget, error) {
	return c.get[*Budget](ctx, "/v1/budget")
}

// Wait estimates how long the budget delays the last of some transactions of one key, from the sum
// of their canonical sizes. Keys take turns, so each other one gets as many bytes meanwhile.
func (b *Budget) Wait(bytes uint64) time.Duration {
	others := min(float64(b.WaitingBytes), float64(b.Senders)*float64(bytes))
	seconds := max(0, float64(bytes)+others-float64(b.Bytes)) / float64(max(b.Rate, 1))
	return time.Duration(min(seconds, math.MaxInt32) * float64(time.Second))
}
