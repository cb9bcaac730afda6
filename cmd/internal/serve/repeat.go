package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// A recovery may give up final blocks, so the journal's record of a request key counts only while the
// node has it. If a node that is up to date lacks it, the next repeat of the request records it again.

// isLost reports whether the chain has given up a record that was settled. It returns an error while
// the node is behind, because to record again could then make a second record.
func (rec *recorder) isLost(ctx context.Context, id chain.Hash) (bool, error) {
	var behind string
	if page, err := rec.node.FindRecords(ctx, client.RecordQuery{Limit: 1}); err == nil {
		behind = page.Lag()
	} else if !errors.Is(err, client.ErrNoLookup) { // such a release cannot say
		return false, err
	}
	switch held, err := rec.isHeld(ctx, id); {
	case err != nil || held:
		return false, err
	case behind != "":
		return false, fmt.Errorf("the node lacks the record %s, and cannot tell whether the chain has it, because %s", id, behind)
	}
	return true, nil
}

// isHeld reports whether the node has a transaction in its chain or its pool.
func (rec *recorder) isHeld(ctx context.Context, id chain.Hash) (bool, error) {
	s, err := rec.node.Transaction(ctx, id)
	return err == nil && (s.Included != nil || s.Pending != nil), err
}

// errReturned keeps a transaction from leaving the machine, because the record that it should replace is back.
var errReturned = errors.New("a record that the node had lost is back")

// Signed implements sendhook.Journal. A node may be behind without knowing it. The transaction that
// stands in for a lost record then loses its nonce when the node catches up, and must not be signed again.
func (rec *recorder) Signed(batch []sendhook.Signed) error {
	for _, s := range batch {
		if back, err := rec.hasReturned(context.Background(), s.Request); err != nil {
			return err
		} else if back != (chain.Hash{}) {
			return errReturned
		}
	}
	return rec.journal.Signed(batch)
}

// lookupTimeout leaves the node the three seconds in which it confirms that it lacks a transaction.
const lookupTimeout = checkTimeout + 3*time.Second

// hasReturned returns the id of a request key's lost record if the node has that again, or else zero.
func (rec *recorder) hasReturned(ctx context.Context, key chain.Hash) (id chain.Hash, _ error) {
	lost := rec.journal.lostBy(key)
	if lost == id {
		return id, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if held, err := rec.isHeld(ctx, lost); err != nil || !held {
		return id, err
	}
	return lost, nil
}
