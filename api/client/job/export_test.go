package job

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// TraceLog returns the fork of the log that ends with a record, under another limit of overtaking.
func TraceLog(ctx context.Context, node *client.Client, id chain.Hash, limit int) (chain.Hash, error) {
	page, err := node.FindRecords(ctx, client.RecordQuery{ID: id})
	if err != nil {
		return chain.Hash{}, err
	}
	r := page.Records[0]
	last, _ := place(r.Text, r.ID, r.Location, "")
	_, fork, err := traceLog(ctx, node, r.From, last, limit)
	return fork.id, err
}
