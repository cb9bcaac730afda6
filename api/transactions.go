package api

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

type transactionInput struct {
	ID chain.Hash `path:"id" doc:"SHA-256 of the transaction's canonical bytes" example:"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"`
}

// transaction returns the state of a transaction. An unknown one is in state unknown.
func (h *handlers) transaction(ctx context.Context, in *transactionInput) (*output[client.TxStatus], error) {
	s, err := h.node.Ledger().Transactions().Status(in.ID)
	if err == nil && s.State == ledger.TxUnknown {
		err = cannotDeny(h.node)
	}
	if err != nil {
		return nil, err
	}
	out := client.TxStatus{
		ID: in.ID, State: client.TxState(s.State), ReplacedBy: s.By, Detail: s.Detail, CutOff: h.cutOff(),
		Transaction: client.Transaction{Transaction: s.Transaction},
	}
	if version := h.node.Ledger().RulesVersion(); version >= chain.PairRules {
		out.Rules = version
	}
	switch s.State {
	case ledger.TxPending:
		out.Pending = &client.TxPending{Position: s.Position, Waiting: s.Waiting}
		if s.Waiting {
			h.explainWaiting(&out)
		}
	case ledger.TxIncluded:
		out.Included = &client.TxIncluded{Location: client.Location(s.Location), Confirmations: s.Confirmations, Final: h.isFinal(s.Location.Height)}
	default:
		if lookup := lookupStateOf(ctx); lookup != nil && h.isRefusedForGood(in.ID) {
			lookup.response.SetHeader(chainview.RefusedHeader, "yes")
		}
		if err := h.explainEarlierGap(&out); err != nil {
			return nil, err
		}
	}
	out.Organisation, err = nameOf(h.node, s.Transaction)
	return ok(out), err
}

// isRefusedForGood reports whether the ledger has ended, or a rule other than that of the balance has taken a transaction
// out of the pool.
func (h *handlers) isRefusedForGood(id chain.Hash) bool {
	removal, _ := h.node.Ledger().Pool().Removal(id)
	return removal.Why != "" || ending.Holds(h.node.Ledger())
}

// isFinal reports whether validators made the block of the best chain at a height final.
func (h *handlers) isFinal(height uint64) bool { return height <= h.node.Ledger().Final().Height }

// submit adds a transaction to the pool. If the node has it already, that is no error: a client
// that lost the response can submit again.
func (h *handlers) submit(ctx context.Context, in *input[canonicalJSON[chain.Transaction]]) (*output[client.Submitted], error) {
	if err := reserve(ctx, transactionCost*int64(len(in.Body))); err != nil {
		return nil, err
	}
	tx, err := h.decode(in.Body)
	if err != nil {
		return nil, err
	}
	out := ok(client.Submitted{ID: tx.ID()})
	if err := h.submissions.add(ctx, tx); err != nil {
		return ok(client.Submitted{ID: tx.ID(), Known: cameBefore(err)}), h.unlessKnown(tx, err)
	}
	out.Status = http.StatusAccepted
	return out, nil
}

// decode reads a transaction in any JSON form. It does not check the signature.
func (h *handlers) decode(body []byte) (*chain.Transaction, error) {
	if tx, err := h.node.Rules().DecodeUnverified(body); err == nil {
		return tx, nil
	}
	if _, err := h.decodingCost(body, h.maxContent()); err != nil {
		return nil, err
	}
	raw, err := canonical.FromJSON(body, &chain.Transaction{})
	if err != nil {
		return nil, chain.Invalid(chain.RuleForm, "a transaction as /openapi.json describes it", err)
	}
	return h.node.Rules().DecodeUnverified(raw)
}

// unlessKnown returns why the node refused a transaction, or nil if it has the transaction.
func (h *handlers) unlessKnown(tx *chain.Transaction, err error) error {
	if errors.Is(err, chain.ErrKnown) {
		return nil
	}
	if errors.Is(err, chain.ErrInvalid) { // no block has it
		return err
	}
	h.lookingUp.Lock()
	defer h.lookingUp.Unlock()
	s, lookupErr := h.node.Ledger().Transactions().Status(tx.ID())
	if lookupErr != nil {
		return errors.Join(err, lookupErr)
	}
	if s.State == ledger.TxIncluded || s.State == ledger.TxPending {
		return nil
	}
	return err
}

// cameBefore reports whether the error for a transaction that the node has shows that it had it
// before. After another error, such as that of a failed write, this request may have added it.
func cameBefore(err error) bool {
	unread := errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrFailed)
	return unread || errors.Is(err, chain.ErrKnown) || errors.Is(err, chain.ErrInvalidState) || errors.Is(err, chain.ErrWritesPaused)
}

const (
	// maxBatchLines bounds the memory for outcomes, since even a line of one byte has one.
	maxBatchLines = 10_000
	// submittedBytes is how much of a batch is decoded, verified and written at a time.
	submittedBytes = 1 << 20
)

type submitAllInput struct {
	RawBody []byte `contentType:"application/x-ndjson" required:"true" doc:"a transaction in any JSON form on each line, at most 10,000; a blank line has no outcome"`
}

// submitAll is submit for many transactions. For each submittedBytes of them, the signatures are
// checked in one batch, and the disk is synced once.
func (h *handlers) submitAll(ctx context.Context, in *submitAllInput) (*output[[]client.Outcome], error) {
	lines, err := batchLines(in.RawBody)
	if err != nil {
		return nil, err
	}
	cost := transactionCost*int64(len(in.RawBody)) + outcomeCost*int64(len(lines))
	if err := reserve(ctx, cost); err != nil {
		return nil, err
	}
	outcomes := make([]client.Outcome, len(lines))
	partBytes := submittedBytes
	if h.node.Ledger().Transactions().NeedsWholeBatch() {
		partBytes = math.MaxInt
	}
	for first := 0; first < len(lines); {
		end := first
		for size := 0; end < len(lines) && size < partBytes; end++ {
			size += len(lines[end])
		}
		h.submitLines(ctx, lines[first:end], outcomes[first:end])
		first = end
	}
	return ok(outcomes), nil
}

// submitLines submits the transactions of some lines together, and fills in their outcomes.
func (h *handlers) submitLines(ctx context.Context, lines [][]byte, outcomes []client.Outcome) {
	refuse := func(i int, err error) {
		if err != nil {
			outcomes[i].Problem = (*client.Problem)(problemOf(ctx, h.log, "submitAll", err))
		}
	}
	var txs []*chain.Transaction
	var from []int // indexes of txs in lines
	for i, line := range lines {
		tx, err := h.decode(bytes.Clone(line)) // the pool keeps each one for a different time
		if err != nil {
			refuse(i, err)
			continue
		}
		outcomes[i].ID = tx.ID()
		txs, from = append(txs, tx), append(from, i)
	}
	for n, err := range h.verifyAndSubmit(ctx, txs) {
		if err != nil {
			refuse(from[n], h.unlessKnown(txs[n], err))
			outcomes[from[n]].Known = outcomes[from[n]].Problem == nil && cameBefore(err)
		}
	}
}

// verifyAndSubmit checks the signatures in one batch, and submits the valid transactions with one
// sync of the disk. It returns an error or nil for each.
func (h *handlers) verifyAndSubmit(ctx context.Context, txs []*chain.Transaction) []error {
	awaitLastBlock(ctx, h.node.Ledger())
	if h.node.Rules().VerifyTransactions(txs) == nil {
		return h.node.SubmitTransactions(ctx, txs...)
	}
	errs := make([]error, len(txs))
	var valid []*chain.Transaction
	var from []int // indexes of valid in txs
	for i, tx := range txs {
		if errs[i] = h.node.Rules().VerifyTransactions([]*chain.Transaction{tx}); errs[i] == nil {
			valid, from = append(valid, tx), append(from, i)
		}
	}
	for n, err := range h.node.SubmitTransactions(ctx, valid...) {
		errs[from[n]] = err
	}
	return errs
}

// batchLines returns the lines of a batch that are not blank.
func batchLines(body []byte) (lines [][]byte, err error) {
	for line := range bytes.Lines(people.Text(body)) {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if lines = append(lines, line); len(lines) > maxBatchLines {
			return nil, newProblem(http.StatusRequestEntityTooLarge, "the batch has more than %d lines; send it in several requests", maxBatchLines)
		}
	}
	return lines, nil
}
