package serve

import (
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// A recovery may give up final blocks, so the journal's record of a request key counts only while the
// chain has it. If Client.IsLost is certain that it is gone, the next repeat of the request records it again.
// The history that had the record may prevail after all, so the journal keeps each record that a key has had.

// errReturned keeps a transaction from leaving the machine, because the record that it should replace is back.
var errReturned = errors.New("a record that the node had lost is back")

// Signed implements sendhook.Journal. A node may be behind without knowing it. The transaction that
// stands in for a lost record then loses its nonce when the node catches up, and must not be signed again.
func (rec *recorder) Signed(batch []sendhook.Signed) error {
	for _, s := range batch {
		if back, err := rec.hasReturned(context.Background(), s.Request); err != nil {
			return errors.New(err.Error()) // Without its code it ends the calls at once, and retry holds back only this request.
		} else if back != (chain.Hash{}) {
			return errReturned
		}
	}
	return rec.journal.Signed(batch)
}

// lookupTimeout leaves the node the three seconds in which it confirms that it lacks a transaction.
const lookupTimeout = checkTimeout + 3*time.Second

// hasReturned returns the id of a request key's lost record if the node has one of them again, or else zero.
func (rec *recorder) hasReturned(ctx context.Context, key chain.Hash) (none chain.Hash, _ error) {
	lost, err := rec.journal.lostBy(key)
	if err != nil {
		return none, err
	}
	for _, id := range lost {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		isLost, err := rec.node.IsLost(ctx, id)
		cancel()
		if err != nil {
			return none, err
		}
		if !isLost {
			return id, nil
		}
	}
	return none, nil
}
