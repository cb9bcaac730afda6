package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// Transaction is a transaction in other JSON. It keeps its canonical bytes.
type Transaction struct{ *chain.Transaction }

// IsZero reports whether there is no transaction.
func (t Transaction) IsZero() bool { return t.Transaction == nil }

// MarshalJSON implements json.Marshaler.
func (t Transaction) MarshalJSON() ([]byte, error) {
	if t.IsZero() {
		return []byte("null"), nil
	}
	return t.Raw(), nil
}

// UnmarshalJSON implements json.Unmarshaler. It accepts only the canonical form, so the id is that
// of the received bytes.
func (t *Transaction) UnmarshalJSON(raw []byte) error {
	var fields chain.Transaction
	if err := json.Unmarshal(raw, &fields); err != nil {
		return fmt.Errorf("not a transaction: %w", err)
	}
	tx := chain.NewTransaction(fields)
	if !bytes.Equal(tx.Raw(), raw) {
		return fmt.Errorf("transaction %s is not canonical", tx.ID())
	}
	t.Transaction = tx
	return nil
}

// TxState is the state of a transaction on a node.
type TxState string

// The states of a transaction.
const (
	StatePending  TxState = "pending"  // it waits for a block
	StateIncluded TxState = "included" // in a block of the best chain
	StateReplaced TxState = "replaced" // by another with its sender and nonce
	StateExpired  TxState = "expired"  // it left the pool: too old, too cheap, or no longer valid
	StateUnknown  TxState = "unknown"  // never seen, or long ago
)

// Location is the position of a transaction on the best chain.
type Location struct {
	Height uint64     `json:"height" doc:"height of its block"`
	Index  uint64     `json:"index" doc:"position in the block, from 0"`
	Block  chain.Hash `json:"block" doc:"hash of its block"`
}

// TxStatus is the status of a transaction, GET /v1/transactions/{id}.
type TxStatus struct {
	ID          chain.Hash  `json:"id" doc:"SHA-256 of the canonical bytes"`
	State       TxState     `json:"state" enum:"pending,included,replaced,expired,unknown"`
	Pending     *TxPending  `json:"pending,omitempty" doc:"set if it is pending"`
	Included    *TxIncluded `json:"included,omitempty" doc:"set if it is included"`
	ReplacedBy  chain.Hash  `json:"replaced_by,omitzero" doc:"id of the transaction that replaced it, if known"`
	Detail      string      `json:"detail,omitempty" doc:"why it was replaced or has expired; if it is stranded, why, and what frees it"`
	Transaction Transaction `json:"transaction,omitzero" doc:"set if it is pending or included"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`
	CutOff       string `json:"cut_off,omitempty" doc:"why the node is cut off from its network; only its final blocks are certain then"`
	Rules        uint64 `json:"rules,omitempty" doc:"version of the rules of consensus, as in /v1/status; absent under rules 1. Under rules 2, confirmations count only in a final block"`

	Behind     string `json:"behind,omitempty" doc:"if it is neither pending nor included: why the node may lack a block that has it"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`
}

// TxPending is the position of a transaction in the pool.
type TxPending struct {
	Position int  `json:"position" doc:"number of transactions that would be mined before it"`
	Waiting  bool `json:"waiting" doc:"it cannot be mined yet: an earlier nonce of its sender is missing"`

	Dropped chain.Hash `json:"dropped,omitzero" doc:"if it is waiting: id of the dropped transaction with the first missing nonce, if the node remembers one that can be submitted again"`
}

// TxIncluded is the position of a transaction on the best chain.
type TxIncluded struct {
	Location
	Confirmations uint64 `json:"confirmations" doc:"number of blocks from its own to the tip, including both"`
	Final         bool   `json:"final,omitempty" doc:"validators made the block final: no node reverts it"`
}

// Submitted is the response of POST /v1/transactions.
type Submitted struct {
	ID    chain.Hash `json:"id" doc:"of the transaction"`
	Known bool       `json:"known,omitempty" doc:"the node had it before this request"`
}

// Submit submits a signed transaction made by chain.NewTransaction, and returns its id. You can
// repeat a call whose response was lost: it is no error if the node has the transaction.
func (c *Client) Submit(ctx context.Context, tx *chain.Transaction) (chain.Hash, error) {
	s, err := c.submit(ctx, tx)
	return s.ID, err
}

var errNilTransaction = errors.New("a transaction to submit is nil")

func (c *Client) submit(ctx context.Context, tx *chain.Transaction) (Submitted, error) {
	if tx == nil {
		return Submitted{}, errNilTransaction
	}
	s, err := c.call[Submitted](ctx, http.MethodPost, submitPath, tx.Raw())
	if err == nil && s.ID != tx.ID() {
		return s, fmt.Errorf("%s: submitted transaction %s, but the response is for %s", c.Redacted(), tx.ID(), s.ID)
	}
	return s, err
}

// Outcome is the result of one line of POST /v1/transactions/batch.
type Outcome struct {
	ID      chain.Hash `json:"id,omitzero" doc:"of the transaction, if the line has one"`
	Problem *Problem   `json:"problem,omitempty" doc:"why the node refused it; absent if the node has it"`
	Known   bool       `json:"known,omitempty" doc:"the node had it before this line"`
}

// SubmitAll submits up to 10,000 transactions and 9 MB in one request, and returns the outcome
// of each. Like Submit, you can repeat it.
func (c *Client) SubmitAll(ctx context.Context, txs []*chain.Transaction) ([]Outcome, error) {
	var lines jsonLines
	for _, tx := range txs {
		if tx == nil {
			return nil, errNilTransaction
		}
		lines = append(append(lines, tx.Raw()...), '\n')
	}
	outcomes, err := c.call[[]Outcome](ctx, http.MethodPost, batchPath, lines)
	if err == nil && len(outcomes) != len(txs) {
		return nil, fmt.Errorf("%s: submitted %d transactions, got %d outcomes", c.Redacted(), len(txs), len(outcomes))
	}
	return outcomes, err
}

// Transaction returns the status of a transaction. An unknown one has StateUnknown, which means
// "not yet" if the status has a BehindCode.
func (c *Client) Transaction(ctx context.Context, id chain.Hash) (*TxStatus, error) {
	s, err := c.get[*TxStatus](ctx, "/v1/transactions/"+id.String())
	if err != nil {
		return nil, err
	}
	if s.ID != id || (!s.Transaction.IsZero() && s.Transaction.ID() != id) {
		return nil, fmt.Errorf("%s: asked for transaction %s, got another", c.Redacted(), id)
	}
	return s, nil
}

// poll is Transaction for a caller that waits. An unknown transaction may be on its way, so the node
// confirms only that it has dropped one.
func (c *Client) poll(ctx context.Context, id chain.Hash) (*TxStatus, error) {
	s, err := c.Transaction(unconfirmed(ctx), id)
	if err != nil || s.dropped() == nil {
		return s, err
	}
	return c.Transaction(ctx, id)
}

// DroppedError means that a transaction will not be included in a block. That is not certain if its
// Status has a BehindCode.
type DroppedError struct{ Status *TxStatus }

func (e *DroppedError) Error() string {
	s := e.Status
	text := "has left the mempool"
	if s.State == StateReplaced {
		text = "was replaced"
	}
	if s.ReplacedBy != (chain.Hash{}) {
		text += " by " + s.ReplacedBy.String()
	}
	if s.Behind != "" {
		text += " (but the node may lack a block that has it, because " + s.Behind + ")"
	}
	return fmt.Sprintf("transaction %s %s: %s", s.ID, text, s.Detail)
}

// Receipt returns the receipt of a transaction against a recent block. The client verifies its hashes
// and, if it has the field Finality, its certificate. Without that field, it is the node's word that
// Tip.Hash is on the right chain. A recovery passes with a warning: see [Client.OnWarning]. The error
// for a receipt that is not valid has [CodeBadProof]. Give others Receipt.Canonical.
func (c *Client) Receipt(ctx context.Context, id chain.Hash) (*chain.Receipt, error) {
	return c.receipt(ctx, id, nil)
}

// ReceiptAt is like Receipt, but the receipt leads to a block that you choose by its height or hash.
// The block must be on the best chain, after that of the transaction.
func (c *Client) ReceiptAt(ctx context.Context, id chain.Hash, block string) (*chain.Receipt, error) {
	r, err := c.receipt(ctx, id, url.Values{"at": {block}})
	if err != nil {
		return nil, err
	}
	if block != r.Tip.Hash.String() && block != strconv.FormatUint(r.Tip.Height, 10) {
		return nil, fmt.Errorf("the node at %s has sent a receipt that leads to block %d instead of %s: ask another node", c.Redacted(), r.Tip.Height, block)
	}
	return r, nil
}

// ReceiptCheck is the response of POST /v1/receipts/verify for a receipt that is consistent.
type ReceiptCheck struct {
	Transaction chain.Hash `json:"transaction" doc:"id of the transaction"`
	Location
	Tip    chain.Cursor `json:"tip" doc:"the tip when the receipt was made"`
	Proved bool         `json:"proved" doc:"the result is VALID"`
	Detail string       `json:"detail" doc:"the result in words"`
	Result string       `json:"result" enum:"VALID,NOT VALID,NOT PROVED YET" doc:"the verdict of lp2pnode verify with this node"`
	Basis  string       `json:"basis" doc:"what the result depends on, or what to do"`
	Final  bool         `json:"final" doc:"the receipt is valid, and proves that validators made its tip final"`
	Date   time.Time    `json:"date,omitzero" doc:"by which the record existed; absent if that is not proved"`

	Code record.Code `json:"code" doc:"why it has this result; valid only if there is no warning"`

	// Findings is a pointer, which keeps the type comparable.
	Findings *[]record.Finding `json:"findings,omitempty" doc:"all that limits or contradicts the proof, the deciding one first"`

	// Recoveries is nil if there are none. A pointer keeps the type comparable.
	Recoveries *[]chain.Hash `json:"recoveries,omitempty" doc:"the node's recoveries that the request has not named, so that the result is at best NOT PROVED YET"`

	Organisation string `json:"organisation,omitempty" doc:"for which the sender wrote; absent if that is not proved"`

	Status record.Status `json:"status,omitempty" enum:"current,replaced,withdrawn,stolen,unknown" doc:"whether the record of a valid receipt still holds"`
	Notice string        `json:"notice,omitempty" doc:"the status in words"`
	CutOff string        `json:"cut_off,omitempty" doc:"why the node is cut off from its network; only its final blocks are certain then"`

	Behind     string `json:"behind,omitempty" doc:"if the node cannot confirm the receipt's last block: why it may not have that yet"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`
}

// VerifyReceipt asks the node whether a receipt, in any JSON form, is consistent, and whether the
// node's best chain proves it, which needs each recovery of the node in [Client.TrustRecoveries]. An inconsistent one is a *Problem.
func (c *Client) VerifyReceipt(ctx context.Context, raw []byte) (*ReceiptCheck, error) {
	path := verifyPath
	if trusted := c.TrustedRecoveries(); len(trusted) > 0 {
		path += "?recovery=" + strings.ReplaceAll(string(chainview.JoinRecoveries(trusted)), " ", ",")
	}
	return c.call[*ReceiptCheck](ctx, http.MethodPost, path, raw)
}

// Explain checks every rule on the JSON of a block or transaction, in any layout, which the node need
// not have. It returns the results in the order of the checks.
func (c *Client) Explain(ctx context.Context, raw []byte) ([]chain.RuleResult, error) {
	return c.call[[]chain.RuleResult](ctx, http.MethodPost, explainPath, raw)
}

// Pool is the pool of waiting transactions, GET /v1/pool.
type Pool struct {
	Count        int         `json:"count" doc:"number of all waiting transactions"`
	Bytes        uint64      `json:"bytes" doc:"sum of their canonical sizes"`
	MinFee       uint64      `json:"min_fee" doc:"lowest accepted fee for a transaction of the given size, in coins"`
	Transactions []PoolEntry `json:"transactions" doc:"the first ones, in the order in which they would be mined"`
	Gaps         []Gap       `json:"gaps,omitempty" doc:"senders whose transactions are stranded, at most 20; absent if limit is 0"`
}

// Gap is a missing nonce of a sender, behind which transactions are stranded in the pool.
type Gap struct {
	From     chain.Address `json:"from"`
	Nonce    uint64        `json:"nonce" doc:"the first one that is missing"`
	Dropped  chain.Hash    `json:"dropped,omitzero" doc:"id of the dropped transaction with that nonce, if the node remembers one that can be submitted again"`
	Stranded int           `json:"stranded" doc:"number of the transactions that wait for it"`
	Amount   uint64        `json:"amount" doc:"sum of what they pay"`
	Fix      string        `json:"fix" doc:"names the command that frees them"`
}

func (g Gap) String() string {
	return fmt.Sprintf("the transaction of %s with nonce %d is missing, which holds up %d more; %s", g.From, g.Nonce, g.Stranded, g.Fix)
}

// PoolEntry is a waiting transaction.
type PoolEntry struct {
	ID          chain.Hash   `json:"id" doc:"SHA-256 of the canonical bytes"`
	Seen        time.Time    `json:"seen" doc:"when this node received it"`
	Source      chain.Source `json:"source" doc:"how this node received it, and from which peer"`
	Waiting     bool         `json:"waiting" doc:"it cannot be mined yet: an earlier nonce of its sender is missing"`
	Transaction Transaction  `json:"transaction"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`
}

// Pool returns the pool with its first limit transactions, at most 1000. MinFee is for a
// transaction of size bytes; size 0 uses the node's default.
func (c *Client) Pool(ctx context.Context, limit, size int) (*Pool, error) {
	q := url.Values{"limit": {strconv.Itoa(limit)}}
	if size > 0 {
		q.Set("size", strconv.Itoa(size))
	}
	p, err := c.get[*Pool](ctx, "/v1/pool?"+q.Encode())
	if err != nil {
		return nil, err
	}
	for _, e := range p.Transactions {
		if e.Transaction.IsZero() || e.Transaction.ID() != e.ID {
			return nil, fmt.Errorf("%s/v1/pool: transaction %s has another id", c.Redacted(), e.ID)
		}
	}
	return p, nil
}

// Account is an account at the tip, GET /v1/accounts/{address}.
type Account struct {
	Address   chain.Address `json:"address"`
	Balance   uint64        `json:"balance" doc:"coins at the tip"`
	Nonce     uint64        `json:"nonce" doc:"number of its transactions in the chain"`
	NextNonce uint64        `json:"next_nonce" doc:"nonce for its next transaction, after the waiting ones"`
	Pending   int           `json:"pending" doc:"number of its waiting transactions"`

	PendingDebit uint64 `json:"pending_debit,omitempty" doc:"coins that its waiting transactions will take from the balance, including their fees"`

	Organisation string       `json:"organisation,omitempty" doc:"in whose name the key writes or wrote"`
	Writer       chain.Writer `json:"writer,omitzero" doc:"set for a key of an organisation, also for one that is only proposed"`

	StrandedAmount uint64     `json:"stranded_amount,omitempty" doc:"sum of its payments that wait behind the missing nonce next_nonce; its next transaction can release them"`
	Dropped        chain.Hash `json:"dropped,omitzero" doc:"id of its dropped transaction with the nonce next_nonce, if the node remembers one that can be submitted again; any other with that nonce forfeits it"`
}

// Account returns an account at the node's tip. An address that was never used has an empty one.
func (c *Client) Account(ctx context.Context, a chain.Address) (*Account, error) {
	return c.get[*Account](ctx, "/v1/accounts/"+url.PathEscape(string(a)))
}

// History is a page of an account's history, GET /v1/accounts/{address}/history.
type History struct {
	Entries []HistoryEntry `json:"entries"`
	Next    string         `json:"next,omitempty" doc:"send it as before to get the next page; absent on the last one"`
}

// HistoryKind is the kind of a HistoryEntry.
type HistoryKind string

// The kinds of entries.
const (
	HistorySent     HistoryKind = "sent"     // the account signed the transaction
	HistoryReceived HistoryKind = "received" // the transaction paid the account
	HistoryMined    HistoryKind = "mined"    // the account mined the block
)

// HistoryEntry is a transaction of an account, or a block that it mined.
type HistoryEntry struct {
	Location
	Kind        HistoryKind `json:"kind" enum:"sent,received,mined"`
	Timestamp   uint64      `json:"timestamp" doc:"of the block, Unix ms"`
	Balance     *uint64     `json:"balance,omitempty" doc:"coins of the account after the block; absent if the block did not change the account"`
	Reward      uint64      `json:"reward,omitempty" doc:"new coins and fees of a mined block"`
	ID          chain.Hash  `json:"id,omitzero" doc:"of the transaction"`
	Transaction Transaction `json:"transaction,omitzero" doc:"set if sent or received"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`
}

// History returns at most limit entries of an account's history, the latest first. To get the next
// page, give its History.Next as before; the first page has "".
func (c *Client) History(ctx context.Context, a chain.Address, before string, limit int) (*History, error) {
	q := url.Values{"before": {before}, "limit": {strconv.Itoa(limit)}}
	return c.get[*History](ctx, "/v1/accounts/"+url.PathEscape(string(a))+"/history?"+q.Encode())
}

// Record is a transaction whose data has a SHA-256 in hex, or hashes to it, GET
// /v1/records/{sha256}.
type Record struct {
	Location
	ID            chain.Hash    `json:"id" doc:"of the transaction"`
	From          chain.Address `json:"from" doc:"account that signed it"`
	Data          string        `json:"data" doc:"of the transaction; the route truncates it to 1024 bytes, and the Go client completes it"`
	Timestamp     uint64        `json:"timestamp" doc:"of the block, Unix ms"`
	Confirmations uint64        `json:"confirmations" doc:"number of blocks from its own to the tip, including both"`
	Final         bool          `json:"final,omitempty" doc:"validators made the block final: no node reverts it"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`
}

// Records returns at most limit transactions that record or mention a SHA-256, the earliest first.
// Each has its whole data, so use Mentions to hold only one at a time. FindRecords leaves out the
// mentions, and has pages.
func (c *Client) Records(ctx context.Context, sha256 chain.Hash, limit int) ([]Record, error) {
	records, err := c.listMentions(ctx, sha256, limit, "")
	if err != nil {
		return nil, err
	}
	for i := range records {
		if err := c.completeMention(ctx, &records[i]); err != nil {
			return nil, err
		}
	}
	return records, nil
}
