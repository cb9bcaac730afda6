package logchain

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
	// Overtaking is how many entries of a key's history a batch may come before the one that it
	// follows. Several batches are on their way at a time, so honest ones do that too, also those
	// of several logs of one key. A batch that is further ahead could hide from a later branch.
	Overtaking = 1000
)

var errRepeated = errors.New("a batch is on record twice")

// trace follows a log from one batch back to its first, and looks for earlier branches (protocol §9.7).
// One page of the key's history shows many batches. What is not plain there takes a request of its own.
type trace struct {
	node  *client.Client
	key   chain.Address
	exact bool // it reads no history
	limit int  // Overtaking, or less in a test

	at   Entry // the batch that it has reached
	fork Entry // the earlier branch that is nearest to the start of the log, or zero

	earlier []Entry // the entries of the key's history before at that were read, the latest first
	cursor  string  // of the entries before those, or "" if there are none
}

// Trace returns the first batch of a log, and a branch that came before that of last, or zero.
func Trace(ctx context.Context, node *client.Client, key chain.Address, last Entry, limit int) (first, fork Entry, err error) {
	t := &trace{node: node, key: key, at: last, limit: limit}
	if err = t.run(ctx); errors.Is(err, errRepeated) { // a branch may lie between the two records
		t = &trace{node: node, key: key, at: last, limit: limit, exact: true}
		err = t.run(ctx)
	}
	return t.at, t.fork, err
}

func (t *trace) run(ctx context.Context) (err error) {
	t.moveTo(t.at)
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
	first, err := FirstRecord(ctx, t.node, t.key, t.at.Hash)
	if err == nil && first.ID != t.at.ID {
		return errRepeated
	}
	return err
}

// moveTo sets t.at, and keeps what was read of the history before it.
func (t *trace) moveTo(b Entry) {
	if i := slices.IndexFunc(t.earlier, func(e Entry) bool { return e.ID == b.ID }); i >= 0 {
		t.at, t.earlier = b, t.earlier[i+1:]
	} else {
		t.at, t.earlier, t.cursor = b, nil, fmt.Sprintf("%d:%d", b.Location.Height, b.Location.Index)
	}
}

// find returns the index of the first entry that fits among the n before t.at, or -1.
func (t *trace) find(ctx context.Context, n int, fits func(*Entry) bool) (int, error) {
	for i := range n {
		for i == len(t.earlier) {
			if t.cursor == "" {
				return -1, nil
			} else if err := t.readPage(ctx); err != nil {
				return -1, err
			}
		}
		if fits(&t.earlier[i]) {
			return i, nil
		}
	}
	return -1, nil
}

func (t *trace) readPage(ctx context.Context) error {
	page, err := t.node.History(ctx, t.key, t.cursor, historyPage)
	if err != nil {
		return err
	}
	for _, e := range page.Entries {
		var b Entry
		if tx := e.Transaction.Transaction; tx != nil && tx.From == t.key {
			b, _ = NewEntry(tx.Data, e.ID, e.Location, e.Organisation) // any other data has no Previous
		}
		t.earlier = append(t.earlier, b)
	}
	t.cursor = page.Next
	return nil
}

// readHistory goes back as long as the batch before is near, and no other one continues it.
func (t *trace) readHistory(ctx context.Context) error {
	for previous := t.at.Previous; previous != (chain.Hash{}); previous = t.at.Previous {
		i, err := t.find(ctx, historyPage, func(b *Entry) bool { return b.Hash == previous && b.Lines > 0 })
		if i < 0 {
			return err
		}
		if rival, err := t.find(ctx, i+1+t.limit, func(b *Entry) bool { return b.Previous == previous }); rival >= 0 || err != nil {
			return err
		}
		t.moveTo(t.earlier[i])
	}
	return nil
}

// stepBack asks for the batch before, and for the first that continues it.
func (t *trace) stepBack(ctx context.Context) error {
	var before, next Entry
	var overtook bool
	for b, err := range around(ctx, t.node, t.key, t.at.Previous) {
		switch {
		case err != nil:
			return err
		case b.Hash != t.at.Previous && next.Lines == 0:
			next, overtook = b, before.Lines == 0
		case b.Hash == t.at.Previous && before.Lines == 0:
			before = b
		}
		if next.Lines > 0 && before.Lines > 0 {
			break
		}
	}
	switch {
	case before.Lines == 0 || next.Lines == 0:
		return fmt.Errorf("the node does not have the batch that ends with line %d", t.at.After)
	case next.Hash != t.at.Hash:
		t.fork, overtook = next, false
	case next.ID != t.at.ID && !t.exact:
		return errRepeated
	}
	if t.moveTo(before); !overtook {
		return nil
	}
	i, err := t.find(ctx, t.limit, func(b *Entry) bool { return b.ID == next.ID })
	if i < 0 && err == nil {
		err = fmt.Errorf("the key has recorded line %d long before the lines that it follows, so it can replace it unnoticed", next.After+1)
	}
	return err
}
