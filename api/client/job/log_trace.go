package job

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	historyPage = 100
	// overtaking is how many entries of a key's history a batch may come before the one that it
	// follows. Several batches are on their way at a time, so honest ones do that too.
	overtaking = 25
)

var errRepeated = errors.New("a batch is on record twice")

// trace follows a log from one batch back to its first, and looks for earlier branches (protocol §9.7).
// One page of the key's history shows many batches. What is not plain there takes a request of its own.
type trace struct {
	node  *client.Client
	key   chain.Address
	exact bool // it reads no history

	at   placed // the batch that it has reached
	fork placed // the earlier branch that is nearest to the start of the log, or zero
}

// traceLog returns the first batch of a log, and a branch that came before that of last, or zero.
func traceLog(ctx context.Context, node *client.Client, key chain.Address, last placed) (first, fork placed, err error) {
	t := &trace{node: node, key: key, at: last}
	if err = t.run(ctx); errors.Is(err, errRepeated) { // a branch may lie between the two records
		t = &trace{node: node, key: key, at: last, exact: true}
		err = t.run(ctx)
	}
	return t.at, t.fork, err
}

func (t *trace) run(ctx context.Context) (err error) {
	for err == nil && t.at.Previous != (chain.Hash{}) {
		from := t.at
		if !t.exact {
			err = t.readHistory(ctx)
		}
		if err == nil && t.at == from {
			err = t.stepBack(ctx)
		}
	}
	if err != nil || t.exact {
		return err
	}
	first, err := firstRecord(ctx, t.node, t.key, t.at.hash)
	if err == nil && first.id != t.at.id {
		return errRepeated
	}
	return err
}

// readHistory goes back as long as a page shows the batch before, and no other that continues it.
func (t *trace) readHistory(ctx context.Context) error {
	page, err := t.node.History(ctx, t.key, fmt.Sprintf("%d:%d", t.at.at.Height, t.at.at.Index), historyPage)
	if err != nil {
		return err
	}
	earlier := make([]placed, len(page.Entries))
	for i, e := range page.Entries {
		if tx := e.Transaction.Transaction; tx != nil && tx.From == t.key {
			earlier[i], _ = place(tx.Data, e.ID, e.Location, e.Organisation) // any other data has no Previous
		}
	}
	for previous := t.at.Previous; previous != (chain.Hash{}); previous = t.at.Previous {
		i := slices.IndexFunc(earlier, func(b placed) bool { return b.hash == previous && b.Lines > 0 })
		if i < 0 || page.Next != "" && i+overtaking >= len(earlier) || slices.ContainsFunc(earlier, func(b placed) bool { return b.Previous == previous }) {
			break
		}
		t.at, earlier = earlier[i], earlier[i+1:]
	}
	return nil
}

// stepBack asks for the batch before, and for all that continue it.
func (t *trace) stepBack(ctx context.Context) error {
	var before, next placed
	var overtook, others bool
	for b, err := range around(ctx, t.node, t.key, t.at.Previous) {
		switch {
		case err != nil:
			return err
		case b.hash != t.at.Previous && next.Lines > 0:
			others = true
		case b.hash != t.at.Previous:
			next, overtook = b, before.Lines == 0
		case before.Lines == 0:
			before = b
		}
		if next.Lines > 0 && !overtook {
			break
		}
	}
	switch {
	case before.Lines == 0 || next.Lines == 0:
		return fmt.Errorf("the node does not have the batch that ends with line %d", t.at.After)
	case next.hash != t.at.hash:
		t.fork = next
	case overtook && others: // the history of the other branch may not reach this one
		return fmt.Errorf("the key has continued the log twice at line %d, first ahead of the lines before", t.at.After+1)
	case next.id != t.at.id && !t.exact:
		return errRepeated
	}
	t.at = before
	return nil
}
