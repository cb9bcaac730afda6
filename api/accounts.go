package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

type accountInput struct {
	Address chain.Address `path:"address" doc:"an Ed25519 peer id" example:"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"`
}

// account returns an account. An address that was never used has an empty one.
func (h *handlers) account(_ context.Context, in *accountInput) (*output[client.Account], error) {
	if err := checkAddress(in.Address); err != nil {
		return nil, err
	}
	a, err := h.node.Ledger().Account(in.Address)
	return ok(client.Account{
		Address: in.Address, Balance: a.Balance, Nonce: a.Nonce, NextNonce: a.NextNonce, Pending: a.Pending, PendingDebit: a.Debit,
		Organisation: a.Writer().Name(), Writer: a.Writer(),
		StrandedAmount: h.node.Ledger().Pool().Gap(in.Address).Amount,
		Dropped:        h.node.Ledger().Pool().DroppedAt(in.Address, a.NextNonce),
	}), err
}

// checkAddress returns a problem if a path does not have a valid address.
func checkAddress(a chain.Address) error {
	if _, err := chain.ParseAddress(string(a)); err != nil {
		return newProblem(http.StatusUnprocessableEntity, "path.address: %v", err)
	}
	return nil
}

type historyInput struct {
	Address chain.Address `path:"address" doc:"an Ed25519 peer id"`
	Before  string        `query:"before" doc:"the field next of the page before"`
	Limit   int           `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"number of entries; a page also ends after 4 MiB of blocks"`
}

func (h *handlers) history(ctx context.Context, in *historyInput) (*output[client.History], error) {
	if err := checkAddress(in.Address); err != nil {
		return nil, err
	}
	before, err := parsePosition("before", in.Before)
	if err = cmp.Or(err, cannotDeny(h.node)); err != nil {
		return nil, err
	}
	found, err := h.node.Ledger().Store().History(in.Address, before, in.Limit)
	if err != nil {
		return nil, fmt.Errorf("read history of %s: %w", in.Address, err)
	}
	out := client.History{Entries: []client.HistoryEntry{}}
	reader := historyReader{store: h.node.Ledger().Store(), shared: &h.historyBlock, account: in.Address}
	for _, at := range found {
		e, err := h.historyEntry(ctx, &reader, at)
		if err != nil {
			return nil, err
		}
		if reader.bytes > maxPageBytes && len(out.Entries) > 0 { // a transaction keeps its block in memory
			break
		}
		out.Entries = append(out.Entries, e)
	}
	if len(out.Entries) == in.Limit || len(out.Entries) < len(found) {
		last := out.Entries[len(out.Entries)-1]
		out.Next = fmt.Sprintf("%d:%d", last.Height, last.Index)
	}
	return ok(out), nil
}

// parsePosition parses the next of a page, height:index, in a query parameter. It returns nil for "".
func parsePosition(name, s string) (*store.TxPos, error) {
	if s == "" {
		return nil, nil
	}
	height, index, _ := strings.Cut(s, ":")
	var p store.TxPos
	var err, indexErr error
	p.Height, err = strconv.ParseUint(height, 10, 53)
	p.Index, indexErr = strconv.ParseUint(index, 10, 32)
	if err != nil || indexErr != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, "query.%s: want height:index, the field next of another page; got %.80q", name, s)
	}
	return &p, nil
}

// historyReader reads the blocks of one page of an account's history.
type historyReader struct {
	blockReader
	account chain.Address
	bytes   int // of all blocks that moveTo has read

	block   chain.BlockSummary // the current one
	balance *uint64            // after that block; nil if it did not change the account, or has just left the best chain
}

// moveTo makes a block the current one, without decoding its transactions.
func (r *historyReader) moveTo(ctx context.Context, hash chain.Hash) error {
	if r.block.Header.Hash == hash {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	block, err := r.store.BlockSummary(hash)
	if err != nil {
		return fmt.Errorf("read block %s: %w", hash, err)
	}
	r.block = block
	r.bytes += block.Size
	change, err := r.store.AccountChange(hash, r.account)
	switch {
	case errors.Is(err, store.ErrNotFound):
		r.balance = nil
	case err != nil:
		return fmt.Errorf("read what block %s changed: %w", hash, err)
	default:
		r.balance = &change.New.Balance
	}
	return nil
}

func (h *handlers) historyEntry(ctx context.Context, reader *historyReader, at store.Location) (client.HistoryEntry, error) {
	if err := reader.moveTo(ctx, at.Block); err != nil {
		return client.HistoryEntry{}, err
	}
	header := &reader.block.Header
	e := client.HistoryEntry{Location: client.Location(at), Timestamp: header.Timestamp, Balance: reader.balance}
	if at.Index == header.TxCount { // the miner's reward comes after the transactions
		e.Kind = client.HistoryMined
		e.Reward = h.node.Rules().Params.RewardAt(header.Height) + reader.block.Fees
		return e, nil
	}
	_, tx, err := reader.transaction(ctx, at)
	if err != nil {
		return e, err
	}
	e.Kind, e.ID, e.Transaction = client.HistoryReceived, tx.ID(), client.Transaction{Transaction: tx}
	if tx.From == reader.account {
		e.Kind = client.HistorySent
	}
	e.Organisation, err = nameOf(h.node, tx)
	return e, err
}

type recordsInput struct {
	Hash  chain.Hash `path:"sha256" doc:"SHA-256 of a file or of a recorded text" example:"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"`
	Limit int        `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"number of records"`
	After string     `query:"after" doc:"height:index of the last record of the page before"`
	From  string     `query:"from" doc:"only the transactions that this address has sent"`
}

// maxRecordData is how much of a record's data the list shows, in bytes.
const maxRecordData = 1024

// mention is a client.Record as the route sends it. The Go client needs no mark, because it completes the data.
type mention struct {
	client.Record
	Truncated bool `json:"truncated,omitempty" doc:"the data is longer, and /v1/transactions/{id} has all of it"`
}

func (h *handlers) records(ctx context.Context, in *recordsInput) (*output[[]mention], error) {
	after, err := parsePosition("after", in.After)
	if err = cmp.Or(err, cannotDeny(h.node)); err != nil {
		return nil, err
	}
	if in.From != "" {
		return h.recordsFrom(ctx, in, after)
	}
	st := h.node.Ledger().Store()
	found, err := st.TransactionsWithHash(in.Hash, after, in.Limit)
	if err != nil {
		return nil, fmt.Errorf("read records of %s: %w", in.Hash, err)
	}
	reader := blockReader{store: st}
	list := make([]mention, len(found))
	for i, at := range found {
		b, tx, err := reader.transaction(ctx, at)
		if err != nil {
			return nil, err
		}
		list[i] = mentionOf(at, tx, b.Timestamp)
		if list[i].Organisation, err = nameOf(h.node, tx); err != nil {
			return nil, err
		}
	}
	return ok(h.withConfirmations(list)), nil
}

// recordsFrom is records for one sender.
func (h *handlers) recordsFrom(ctx context.Context, in *recordsInput, after *store.TxPos) (*output[[]mention], error) {
	sender, err := people.Address(in.From)
	if err != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, "query.from: %v", err)
	}
	list := []mention{}
	for r, err := range h.node.Ledger().Store().MentionsFrom(ctx, in.Hash, sender, after) {
		if err != nil {
			return nil, fmt.Errorf("read records of %s: %w", in.Hash, err)
		}
		m := mentionOf(r.Location, r.Transaction, r.Timestamp)
		m.Organisation = r.Organisation
		list = append(list, m)
		if len(list) == in.Limit {
			break
		}
	}
	return ok(h.withConfirmations(list)), nil
}

func mentionOf(at store.Location, tx *chain.Transaction, timestamp uint64) mention {
	r := client.Record{Location: client.Location(at), ID: tx.ID(), From: tx.From, Timestamp: timestamp, Data: startOf(tx.Data)}
	return mention{r, len(tx.Data) > maxRecordData}
}

// withConfirmations adds how deep in the chain each mention is.
func (h *handlers) withConfirmations(list []mention) []mention {
	tip := h.node.Ledger().Tip().Tip.Height
	for i, m := range list {
		list[i].Confirmations = tip - min(tip, m.Height) + 1
		list[i].Final = h.isFinal(m.Height)
	}
	return list
}

// blockReader reads blocks. Several reads in a row are often of the same one.
type blockReader struct {
	store *store.Store
	last  *chain.Block

	shared *atomic.Pointer[chain.Block] // the last block of other readers; may be nil
}

func (r *blockReader) read(ctx context.Context, hash chain.Hash) (*chain.Block, error) {
	if r.last != nil && r.last.Hash == hash {
		return r.last, nil
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b, err := r.decode(hash)
	if err != nil {
		return nil, fmt.Errorf("read block %s: %w", hash, err)
	}
	r.last = b
	return b, nil
}

func (r *blockReader) decode(hash chain.Hash) (*chain.Block, error) {
	if r.shared == nil {
		return r.store.Block(hash)
	}
	if b := r.shared.Load(); b != nil && b.Hash == hash {
		return b, nil
	}
	b, err := r.store.Block(hash)
	r.shared.Store(b)
	return b, err
}

// transaction returns a transaction at a location that an index of the store gave.
func (r *blockReader) transaction(ctx context.Context, at store.Location) (*chain.Block, *chain.Transaction, error) {
	b, err := r.read(ctx, at.Block)
	if err != nil {
		return nil, nil, err
	}
	if at.Index >= uint64(len(b.Transactions)) {
		return nil, nil, fmt.Errorf("%w: block %s has %d transactions, but an index names number %d", store.ErrWrongRow, b.Hash, len(b.Transactions), at.Index)
	}
	return b, b.Transactions[at.Index], nil
}
