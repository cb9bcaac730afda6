package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// check returns the verdict, with what a node says became of the record. It asks no node that the
// proof does not need, unless the command line has --current or --api.
func (v *verifier) check(ctx context.Context, raw []byte, o record.Options) (record.Verdict, error) {
	found, err := v.prove(ctx, raw, &o)
	if err != nil || found.Result != record.Valid {
		return found, err
	}
	if o.Node == nil && !v.current && (o.Trust == nil || !v.apiFlag) {
		found.Notice += " To ask one, pass --current."
		return found, nil
	}
	v.askedNode = true
	var unknown error
	o.Standing, unknown = v.askAboutStanding(ctx, found)
	o.Current = v.current
	if found = record.Verify(raw, o); unknown != nil {
		found.Notice += " Here " + oneLine(unknown) + "."
	}
	return found, ctx.Err()
}

// askAboutStanding returns the node's word on a valid receipt's record, or why there is none.
func (v *verifier) askAboutStanding(ctx context.Context, found record.Verdict) (*record.Standing, error) {
	node, err := v.client()
	if err != nil {
		return nil, err
	} else if node == nil {
		return nil, errors.New("the API is off: name a node with --api")
	}
	page, err := node.FindRecords(ctx, client.RecordQuery{ID: found.Receipt.Transaction.ID()})
	switch {
	case err != nil:
		return nil, err
	case len(page.Records) == 0 || page.Records[0].Block != found.Receipt.Header.Hash:
		return nil, fmt.Errorf("the node at %s does not have the record's block", node.URL())
	case page.Standing() == nil:
		return nil, fmt.Errorf("the node at %s may lack the latest records, because %s", node.URL(), page.Behind)
	}
	return page.Standing(), nil
}
