package api

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
)

// maxGaps is how many gaps GET /v1/pool lists.
const maxGaps = 20

// describeGap adds to a gap which transaction had its nonce, and what to do.
func (h *handlers) describeGap(g mempool.Gap) client.Gap {
	dropped := h.node.Ledger().Pool().DroppedAt(g.From, g.Nonce)
	fix := ""
	commands := gapadvice.ForKey(g.From)
	if g.Amount > 0 {
		commands = commands.ForPayment()
		fix = fmt.Sprintf("closing the gap releases payments with a total amount of %d, which the key has to afford besides the transaction that closes it, so do not send them again; ", g.Amount)
	}
	if g.Missing > 1 {
		fix += fmt.Sprintf("%d nonces are missing in all, so ask again after each one; ", g.Missing)
	}
	fix += commands.Advise(g.Nonce, dropped)
	return client.Gap{From: g.From, Nonce: g.Nonce, Stranded: g.Stranded, Amount: g.Amount, Dropped: dropped, Fix: fix}
}

// explainWaiting says in the status of a pending transaction how to free it, if it is stranded behind a gap.
func (h *handlers) explainWaiting(status *client.TxStatus) {
	gap := h.node.Ledger().Pool().Gap(status.Transaction.From)
	if gap.Stranded == 0 || status.Transaction.Nonce < gap.Nonce {
		return
	}
	described := h.describeGap(gap)
	status.Detail = described.String()
	status.Pending.Dropped = described.Dropped
}

// explainEarlierGap says in the status of a dropped transaction if an earlier nonce is missing too, because resuming
// this transaction alone would only strand it.
func (h *handlers) explainEarlierGap(status *client.TxStatus) error {
	pool := h.node.Ledger().Pool()
	from, nonce, found := pool.DroppedNonce(status.ID)
	if !found {
		return nil
	}
	account, err := h.node.Ledger().Account(from)
	if err != nil || nonce <= account.NextNonce {
		return err
	}
	advice := gapadvice.ForKey(from).Advise(account.NextNonce, pool.DroppedAt(from, account.NextNonce))
	status.Detail += fmt.Sprintf("; the earlier nonce %d of its sender is missing too, and has to be filled first: %s", account.NextNonce, advice)
	return nil
}
