package paymentfile

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

const (
	// batchSize keeps a request below the node's limit even if all texts have the usual maximum of 32 KiB.
	batchSize = 250
	// longestPause is the time between two rounds if no block arrives.
	longestPause = 5 * time.Second
)

// State is how far a payment is.
type State string

// States lists the states, from the best to the worst.
var States = []State{Settled, Confirming, Pending, Unsent, Stranded, Refused, Contested, Replaced}

// Only Settled and Replaced are final. In every other state, the payment may still be made, so it must not be signed again.
const (
	Settled    State = "settled"    // its block is final, or has six confirmations
	Confirming State = "confirming" // it is in a newer block
	Pending    State = "pending"    // it waits in the mempool
	Unsent     State = "unsent"     // the mempool has no room for it yet
	Stranded   State = "stranded"   // it waits in the mempool behind a missing nonce
	Refused    State = "refused"    // the node does not take it at present, for example for lack of coins
	Contested  State = "contested"  // another transaction has its nonce, but is not settled
	Replaced   State = "replaced"   // a settled transaction has its nonce
)

// Payment is a line of a file.
type Payment struct {
	Line   int           `json:"line"`
	ID     chain.Hash    `json:"id"`
	Nonce  uint64        `json:"nonce"`
	To     chain.Address `json:"to"`
	Amount uint64        `json:"amount"`
	Data   string        `json:"data"`
	State  State         `json:"state"`
	Detail string        `json:"detail,omitempty"`

	tx *chain.Transaction
}

func (p *Payment) isFinal() bool { return p.State == Settled || p.State == Replaced }

// Read returns the payments of a file, which have to be signed for this chain by one key, in the order of their nonces.
func Read(rules *chain.Rules, lines [][]byte) (payments []*Payment, _ error) {
	var txs []*chain.Transaction
	for i, line := range lines {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		var fields chain.Transaction
		if _, err := canonical.FromJSON(line, &fields); err != nil {
			return nil, fmt.Errorf("line %d is no transaction: %w", i+1, err)
		}
		tx := chain.NewTransaction(fields)
		if n := len(txs); n > 0 && (tx.From != txs[0].From || tx.Nonce <= txs[n-1].Nonce) {
			return nil, fmt.Errorf("line %d: want the transactions of one key in the order of their nonces, got nonce %d of %s", i+1, tx.Nonce, tx.From)
		}
		txs = append(txs, tx)
		payments = append(payments, &Payment{Line: i + 1, ID: tx.ID(), Nonce: tx.Nonce, To: tx.To, Amount: tx.Amount, Data: tx.Data, State: Unsent, tx: tx})
	}
	if err := rules.VerifyTransactions(txs); err != nil {
		return nil, fmt.Errorf("it was changed, or signed for another chain than this node's: %w", err)
	}
	return payments, nil
}

// Submit submits payments, and sets their states. If it waits, it repeats that after each block, which feeds a mempool that
// takes only a part of them, and brings back those that a reorg has dropped. It then ends when all states are final, or
// when the next payment needs the user's help. It calls progress after each round.
func Submit(ctx context.Context, node *client.Client, payments []*Payment, waits bool, progress func()) error {
	for open := slices.Clone(payments); ; {
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		if err := submitOnce(ctx, node, status, open); err != nil {
			return err
		}
		progress()
		open = slices.DeleteFunc(open, (*Payment).isFinal)
		if !waits || len(open) == 0 || isStuck(open) {
			return nil
		}
		pause, cancel := context.WithTimeout(ctx, longestPause)
		for _, err := range node.Events(pause, chain.Cursor{Height: status.Height, Hash: status.Tip}, client.EventBlock) {
			if err != nil { // The next round reports what is wrong with the node.
				<-pause.Done()
			}
			break
		}
		cancel()
	}
}

// isStuck reports whether the first payment that the node lacks cannot be helped by further blocks.
func isStuck(payments []*Payment) bool {
	i := slices.IndexFunc(payments, func(p *Payment) bool { return p.State == Unsent || p.State == Stranded || p.State == Refused })
	return i >= 0 && payments[i].State != Unsent
}

// submitOnce learns the states from the node's answers to the submissions, and needs no request for each payment. It first
// finds out which nonces are settled, because the answers about those can no longer change.
func submitOnce(ctx context.Context, node *client.Client, status *client.Status, payments []*Payment) error {
	from := payments[0].tx.From
	settled, err := settledNonces(ctx, node, status, from)
	if err != nil {
		return err
	}
	for _, p := range payments {
		p.State, p.Detail = Unsent, ""
	}
	for batch := range slices.Chunk(payments, batchSize) {
		var txs []*chain.Transaction
		for _, p := range batch {
			txs = append(txs, p.tx)
		}
		outcomes, err := node.SubmitAll(ctx, txs)
		if err != nil {
			return err
		}
		account, err := node.Account(ctx, from)
		if err != nil {
			return err
		}
		for i, p := range batch {
			problem := outcomes[i].Problem
			p.State = stateOf(p.Nonce, problem, settled, account)
			if p.State == Unsent || p.State == Refused {
				p.Detail = problem.Error()
			}
			if p.State == Unsent { // The node would refuse the others for their nonces.
				return nil
			}
			if p.State == Replaced {
				if isLost, _ := node.IsLost(ctx, p.ID); !isLost { // A node that is behind cannot be certain.
					p.State = Contested
				}
			}
		}
	}
	return nil
}

func stateOf(nonce uint64, problem *client.Problem, settled uint64, account *client.Account) State {
	switch {
	case problem == nil && nonce < settled:
		return Settled
	case problem == nil && nonce < account.Nonce:
		return Confirming
	case problem == nil && nonce < account.NextNonce:
		return Pending
	case problem == nil:
		return Stranded
	case client.MayPass(problem):
		return Unsent
	case nonce < settled:
		return Replaced
	case nonce < account.NextNonce:
		return Contested
	}
	return Refused
}

// settledNonces returns how many transactions of an account are in settled blocks. That is the nonce of its first one in a
// newer block, or else the nonce of the account. If a reorg comes between the requests, the result is 0.
func settledNonces(ctx context.Context, node *client.Client, status *client.Status, from chain.Address) (uint64, error) {
	account, err := node.Account(ctx, from)
	if err != nil {
		return 0, err
	}
	height := status.Height - min(status.Height, client.SettledConfirmations-1)
	if status.Final != nil {
		height = status.Final.Height
	}
	for {
		blocks, err := node.Blocks(ctx, height+1, 2*client.SettledConfirmations)
		if err != nil {
			return 0, err
		}
		for _, b := range blocks {
			if i := slices.IndexFunc(b.Transactions, func(t *chain.Transaction) bool { return t.From == from }); i >= 0 {
				return min(account.Nonce, b.Transactions[i].Nonce), nil
			}
			height = b.Height
		}
		if len(blocks) == 0 {
			break
		}
	}
	if again, err := node.Account(ctx, from); err != nil || again.Nonce < account.Nonce {
		return 0, err
	}
	return account.Nonce, nil
}
