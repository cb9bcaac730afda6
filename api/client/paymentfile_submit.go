package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// resubmitAfter is the time between two rounds of SubmitFile while the chain does not change.
const resubmitAfter = 5 * time.Second

// SubmitFileOptions are the options of [Client.SubmitFile].
type SubmitFileOptions struct {
	// Wait submits the open payments again after each block. That feeds a mempool which takes only a part of them, and brings
	// back those that a reorg has dropped. The call then ends when each payment is settled or replaced, or when the first
	// one that the node lacks is refused or stranded, because no block helps against that.
	Wait bool
	// Progress, if not nil, is called before each pause of a call that waits. delay is why the last attempt has failed, or nil.
	Progress func(payments []FilePayment, delay error)
}

// SubmitFile submits the content of a file of [Sender.SignFile], and returns the state of each payment. Their nonces are
// fixed, so it is always safe to repeat the call, at any node of the chain. It submits nothing if any line is wrong, and
// returns a *PaymentFileError then. A payment that the node refuses is no error, so look at the states.
func (c *Client) SubmitFile(ctx context.Context, content []byte, opts SubmitFileOptions) ([]FilePayment, error) {
	ctx = guard.OnlyTrusted(ctx)
	params, err := c.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return nil, err
	}
	payments, err := parsePaymentFile(rules, content)
	if err != nil {
		return nil, err
	}
	s := &fileSubmission{client: c, rules: rules, from: payments[0].tx.From}
	for i := range payments {
		s.open = append(s.open, &payments[i])
	}
	if opts.Wait {
		err = s.wait(ctx, func(delay error) {
			if opts.Progress != nil {
				opts.Progress(payments, delay)
			}
		})
	} else {
		_, err = s.step(ctx)
	}
	if err != nil {
		return nil, err
	}
	return payments, nil
}

// fileSubmission is one call of SubmitFile. It learns the states from the node's answers to the submissions, so it needs no
// request for each payment, and a round costs no more than the mempool and the unsettled blocks hold.
type fileSubmission struct {
	client *Client
	rules  *chain.Rules
	from   chain.Address
	open   []*FilePayment // whose states may still change, in the order of the file

	status *Status   // before the last complete round, or nil
	ended  time.Time // when that round did
}

func (s *fileSubmission) wait(ctx context.Context, report func(delay error)) error {
	w := wait{client: s.client, answered: true}
	w.step = func(ctx context.Context) (bool, error) {
		done, err := s.step(ctx)
		if s.status != nil {
			w.rules = s.status.Rules
		}
		return done, unlessFault(err)
	}
	w.report = func(delay error) bool {
		report(delay)
		return false
	}
	return w.run(ctx)
}

// step runs a round if one is due, and reports whether waiting would change nothing more.
func (s *fileSubmission) step(ctx context.Context) (done bool, _ error) {
	status, err := s.client.Status(ctx)
	if err != nil {
		return false, err
	}
	if status.Genesis != s.rules.Genesis().Hash {
		return false, fmt.Errorf("the node at %s has changed to another chain, genesis %s", s.client.Redacted(), status.Genesis)
	}
	isUnchanged := s.status != nil && status.Tip == s.status.Tip && status.SettledHeight() == s.status.SettledHeight()
	if isUnchanged && time.Since(s.ended) < resubmitAfter {
		return false, nil
	}
	if err := s.round(ctx, status); err != nil {
		return false, err
	}
	s.status = status
	s.ended = time.Now()
	s.open = slices.DeleteFunc(s.open, (*FilePayment).isFinal)
	return len(s.open) == 0 || isStuck(s.open), nil
}

// isStuck reports whether the first payment that cannot get into a block needs more than room in the mempool.
func isStuck(open []*FilePayment) bool {
	for _, p := range open {
		switch p.State {
		case PaymentUnsent:
			return false
		case PaymentStranded, PaymentRefused:
			return true
		}
	}
	return false
}

// round first finds out which nonces are settled, because the node's later answers about those can no longer change.
func (s *fileSubmission) round(ctx context.Context, status *Status) error {
	account, err := s.client.Account(ctx, s.from)
	if err != nil {
		return err
	}
	var settled uint64
	if account.Nonce > s.open[0].Nonce {
		if settled, err = s.client.settledNonces(ctx, status, account); err != nil {
			return err
		}
	}
	rest := s.open
	for hasRoom := true; hasRoom && len(rest) > 0; {
		var answered int
		if answered, hasRoom, err = s.submitBatch(ctx, rest, settled); err != nil {
			return err
		}
		rest = rest[answered:]
	}
	for _, p := range rest {
		p.State = PaymentUnsent
		p.Detail = ""
	}
	return s.findReplacements(ctx, status, settled)
}

// submitBatch submits the first of some payments, and returns how many of them have got their states. It stops after one for
// which the node has no room, because the node refuses the later ones for their nonces.
func (s *fileSubmission) submitBatch(ctx context.Context, payments []*FilePayment, settled uint64) (answered int, hasRoom bool, _ error) {
	var txs []*chain.Transaction
	for _, p := range payments[:min(len(payments), maxBatch)] {
		txs = append(txs, p.tx)
	}
	outcomes, err := s.client.SubmitAll(ctx, txs[:batchLength(txs)])
	if err != nil {
		return 0, false, err
	}
	account, err := s.client.Account(ctx, s.from)
	if err != nil {
		return 0, false, err
	}
	for i, outcome := range outcomes {
		p, problem := payments[i], outcome.Problem
		p.State = paymentState(p.Nonce, problem, settled, account)
		p.Detail = ""
		switch p.State {
		case PaymentStranded:
			p.Detail = fmt.Sprintf("the node lacks nonce %d", account.NextNonce)
		case PaymentUnsent, PaymentRefused:
			p.Detail = problem.Error()
		}
		if problem != nil && (p.State == PaymentUnsent || p.State == PaymentStranded) {
			return i + 1, false, nil
		}
	}
	return len(outcomes), true, nil
}

// paymentState derives a state from the answer to a submission, which is nil if the node has the payment, and from the account
// after it. It leaves PaymentReplaced to findReplacements.
func paymentState(nonce uint64, problem *Problem, settled uint64, account *Account) PaymentState {
	isKnown := problem == nil
	switch {
	case isKnown && nonce < min(settled, account.Nonce):
		return PaymentSettled
	case isKnown && nonce < account.Nonce:
		return PaymentConfirming
	case isKnown && nonce < account.NextNonce:
		return PaymentPending
	case isKnown:
		return PaymentStranded
	case problem.RetryAfter > 0 || problem.Status >= http.StatusInternalServerError: // A 429 without it needs a change, such as a fee.
		return PaymentUnsent
	case nonce < account.NextNonce:
		return PaymentContested
	case problem.Rule == string(chain.RuleNonce):
		return PaymentStranded
	}
	return PaymentRefused
}

// findReplacements looks up the transactions that have the settled nonces of contested payments. A replaced payment may be
// signed again, so that takes the transaction itself, from a node that does not say that it is behind.
func (s *fileSubmission) findReplacements(ctx context.Context, status *Status, settled uint64) error {
	contested := map[uint64]*FilePayment{}
	lowest := settled
	for _, p := range s.open {
		if p.State == PaymentContested && p.Nonce < settled {
			contested[p.Nonce] = p
			lowest = min(lowest, p.Nonce)
		}
	}
	if len(contested) == 0 {
		return nil
	}
	if lag := status.Lag(); lag != "" {
		contested[lowest].Detail = lag
		return nil
	}
	reader := &driver{Sender: newSender(s.client, s.from, SenderConfig{}), rules: s.rules}
	return reader.historyFromNonce(ctx, lowest, func(winner *chain.Transaction, at Location) {
		p := contested[winner.Nonce]
		if p == nil || winner.ID() == p.ID || at.Height > status.SettledHeight() {
			return
		}
		p.State = PaymentReplaced
		p.ReplacedBy = winner.ID()
		p.PaidByReplacement = hasSameContent(winner, p.tx)
		p.Detail = fmt.Sprintf("transaction %s has its nonce, and %s", winner.ID(), describeContent(winner))
	})
}

// settledNonces returns how many transactions of an account are in settled blocks. That is the nonce of its first one in a
// newer block, or else the nonce of the account, which has to be newer than the status. After a reorg between the requests,
// the result may be 0.
func (c *Client) settledNonces(ctx context.Context, status *Status, account *Account) (uint64, error) {
	now, err := c.Status(ctx) // Its tip is not older than the account.
	if err != nil {
		return 0, err
	}
	var last *chain.Block
	for height := status.SettledHeight() + 1; height <= now.Height; height++ {
		blocks, err := c.Blocks(ctx, height, 1) // The first usually has the answer, and may be large.
		if err != nil {
			return 0, err
		}
		if len(blocks) == 0 || last != nil && blocks[0].PrevHash != last.Hash {
			return 0, nil
		}
		last = blocks[0]
		if i := slices.IndexFunc(last.Transactions, func(tx *chain.Transaction) bool { return tx.From == account.Address }); i >= 0 {
			return min(account.Nonce, last.Transactions[i].Nonce), nil
		}
	}
	again, err := c.Account(ctx, account.Address)
	if err != nil || again.Nonce < account.Nonce {
		return 0, err
	}
	return account.Nonce, nil
}
