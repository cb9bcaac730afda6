package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// The codes of a Diagnosis. It may also have CodeBehind, or that of an error. SendProgress.Delay has CodeLeftOut
// while transactions wait behind an unused nonce.
const (
	CodeNoBlocks    Code = "no_blocks"    // the node makes no blocks, and gets none
	CodeSlowMining  Code = "slow_mining"  // the node mines, but too slowly for the difficulty
	CodeNoFinality  Code = "no_finality"  // blocks do not become final
	CodeCheckFailed Code = "check_failed" // another check of the node's health fails
	CodeLeftOut     Code = "left_out"     // blocks leave out the transaction
)

const (
	// No blocks come if the tip is older than stalledAfter, and older than so many intervals of the chain.
	stalledAfter     = 2 * time.Minute
	stalledIntervals = 10
	// pausedFor is how long a miner may pause although a transaction waits. A new node looks for peers
	// for three seconds, and a miner that rests needs a moment to wake up.
	pausedFor = 4 * time.Second
	// stuckBlocks is how many blocks have to leave out a key's transactions until they count as stuck.
	stuckBlocks = 5
)

// Diagnosis is one reason why transactions do not get further on a node.
type Diagnosis struct {
	Code   Code
	Detail string // what is wrong, in one line
	Fix    string // what to do, or ""
	Stuck  *Stuck // set with CodeLeftOut
}

func (d Diagnosis) String() string {
	if d.Fix == "" {
		return d.Detail
	}
	return d.Detail + "; " + d.Fix
}

// Diagnose returns the status of the node, and the reasons why a wait there may take long. If id is
// not zero, it also finds what Stuck does. If the node does not answer, the status is nil, and the
// only reason has the code of that error.
func (c *Client) Diagnose(ctx context.Context, id chain.Hash, since uint64) (s *Status, found []Diagnosis) {
	ctx = KeepTrying(ctx, 0, nil)
	s, err := c.Status(ctx)
	if err != nil {
		return nil, []Diagnosis{{Code: cmp.Or(CodeOf(err), CodeNotANode), Detail: err.Error()}}
	}
	if why := c.noBlocks(ctx, s); why != "" {
		found = append(found, Diagnosis{Code: CodeNoBlocks, Detail: why})
	}
	lag := s.Lag()
	if lag == "" && s.Final != nil && len(found) == 0 {
		if why, _ := c.behind(ctx); why != "" { // the other reasons hold without this one
			lag = "the node may be cut off or out of date, because " + why
		}
	}
	if lag != "" {
		found = append(found, Diagnosis{Code: CodeBehind, Detail: lag, Fix: "wait, or use another node"})
	}
	for _, p := range s.Problems {
		if p.Code == problems.FetchingCertificates { // It delays no transaction.
			continue
		}
		d := Diagnosis{Code: CodeCheckFailed, Detail: p.Name + ": " + p.Detail, Fix: p.Fix}
		if p.Name == "finality" {
			d.Code = CodeNoFinality
		} else if p.Code == "no_blocks" && s.Mining && s.Consensus == "pow" {
			d.Code = CodeSlowMining
		}
		found = append(found, d)
	}
	if id == (chain.Hash{}) {
		return s, found
	}
	if stuck, _ := c.stuck(ctx, s, id, since); stuck != nil {
		found = append(found, Diagnosis{Code: CodeLeftOut, Detail: stuck.Reason, Stuck: stuck})
	}
	return s, found
}

// Lag says why the status shows that the node lacks blocks, or cannot know of them. Otherwise it returns "".
func (s *Status) Lag() string {
	lacksBlocks := !s.Synced && !s.FetchingCertificates
	switch {
	case lacksBlocks && s.SyncWaiting != "":
		return "the node is not synced: " + s.SyncWaiting
	case lacksBlocks && s.SyncTarget > 0:
		return fmt.Sprintf("the node is not synced: it has block %d of %d", s.Height, s.SyncTarget)
	case lacksBlocks:
		return "the node is not synced"
	case !s.hasNodes() && s.fails("peers"), s.CutOffCode == "no_peers" && s.expectsPeers():
		return "the node has no peers"
	}
	return ""
}

// expectsPeers reports whether a node that is cut off is likely to get peers. An offline copy of a
// chain, which produces no blocks and remembers nobody, is not. Neither is the first validator of a
// new ledger, because a program may start the others only once that one is ready.
func (s *Status) expectsPeers() bool {
	isFirst := s.Final != nil && s.Final.Height == 0
	return s.Miner != "" && !isFirst || slices.ContainsFunc(s.Warnings, func(c Check) bool { return c.Code == "remembered_unreachable" })
}

// hasNodes reports whether one of the node's peers has a chain.
func (s *Status) hasNodes() bool { return s.Peers > s.Readers }

// fails reports whether the check with a name fails.
func (s *Status) fails(name string) bool {
	return slices.ContainsFunc(s.Problems, func(c Check) bool { return c.Name == name })
}

// behind returns why the node says that it may lack the latest records, or "".
func (c *Client) behind(ctx context.Context) (string, error) {
	page, err := c.FindRecords(ctx, RecordQuery{Limit: 1})
	if err != nil {
		return "", err
	}
	return page.Lag(), nil
}

// noBlocks returns why the node gets no blocks, or "" if they come or may come soon.
func (c *Client) noBlocks(ctx context.Context, s *Status) string {
	if s.Mining || s.MiningPaused != "" && !s.fails("peers") && (s.Pool == 0 || !c.poolWaits(ctx, pausedFor)) {
		return ""
	}
	others := "it has no peers"
	if s.hasNodes() {
		params, err := c.Genesis(ctx)
		if err != nil || s.tipAge() < max(stalledAfter, stalledIntervals*params.BlockInterval()) {
			return ""
		}
		if params.RetargetWindow == 0 && !s.fails("tip") {
			return "" // the chain may rest, so an old tip shows nothing
		}
		others = "its peers send none"
	}
	if s.Consensus == "authority" || s.Consensus == "stake" {
		return fmt.Sprintf("no new blocks: this node makes none (%s), and %s", cmp.Or(s.MiningPaused, "that is switched off"), others)
	}
	return "no new blocks: this node does not mine, and " + others
}

func (s *Status) tipAge() time.Duration { return time.Since(time.UnixMilli(int64(s.TipTimestamp))) }

// poolWaits reports whether the first transaction of the pool has waited for longer than a time.
func (c *Client) poolWaits(ctx context.Context, long time.Duration) bool {
	pool, err := c.Pool(ctx, 1, 0)
	return err == nil && len(pool.Transactions) > 0 && time.Since(pool.Transactions[0].Seen) > long
}

// Stuck says why blocks leave out a pending transaction.
type Stuck struct {
	Reason  string             // in one line
	Replace *chain.Transaction // it or an earlier one, for Sender.Replace; nil if no fee helps
	Fee     uint64             // to try; nodes do not publish their minimum to each other
	Pending int                // number of the key's transactions that wait
}

// Stuck returns why a transaction is still pending, if the last five blocks are above the height
// since and have none of its key. On a chain with a schedule, five turns without a block count too,
// because validators may make no empty blocks. Under rules 2, the blocks also have to span five
// slots. Otherwise it returns nil.
func (c *Client) Stuck(ctx context.Context, id chain.Hash, since uint64) (*Stuck, error) {
	status, err := c.Status(ctx)
	if err != nil {
		return nil, err
	}
	return c.stuck(ctx, status, id, since)
}

func (c *Client) stuck(ctx context.Context, status *Status, id chain.Hash, since uint64) (*Stuck, error) {
	idle := c.isIdle(ctx, status)
	if !idle && status.Height < since+stuckBlocks {
		return nil, nil
	}
	var span uint64 // ms
	if !idle && status.Rules >= chain.PairRules {
		params, err := c.Genesis(ctx)
		if err != nil {
			return nil, err
		}
		span = stuckBlocks * params.BlockIntervalMS
		first, err := c.Headers(ctx, since+1, 1)
		if err != nil || len(first) == 0 || first[0].Timestamp+span > status.TipTimestamp {
			return nil, err
		}
	}
	s, err := c.Transaction(ctx, id)
	if err != nil || s.Pending == nil || s.Transaction.IsZero() {
		return nil, err
	}
	tx := s.Transaction.Transaction
	recent := func(e HistoryEntry) bool {
		return e.Kind == HistorySent && (e.Height+stuckBlocks > status.Height || e.Timestamp+span > status.TipTimestamp)
	}
	if h, err := c.History(ctx, tx.From, "", 4*stuckBlocks); err != nil || !idle && slices.ContainsFunc(h.Entries, recent) {
		return nil, err
	}
	account, err := c.Account(ctx, tx.From)
	if err != nil {
		return nil, err
	}
	stuck := &Stuck{Reason: "blocks leave out transaction " + id.Short(), Pending: account.Pending}
	if s.Pending.Waiting {
		advice := sendhook.Commands(ctx, tx.From).Advise(account.NextNonce, account.Dropped)
		stuck.Reason += fmt.Sprintf(": the node has none with the earlier nonce %d; %s", account.NextNonce, advice)
		return stuck, nil
	}
	pending, err := c.pendingOf(ctx, tx.From)
	if err != nil {
		return nil, err
	}
	if len(pending) > 0 && pending[0].Nonce < tx.Nonce {
		stuck.Fee, tx = tx.Fee, pending[0]
		stuck.Reason += ", which waits for " + tx.ID().Short()
	}
	if account.Organisation != "" { // no fee helps
		stuck.Reason += ": they are full, the validators' record-rate is used up, or the block producers do not have it yet"
		stuck.Fee = 0
		return stuck, nil
	}
	stuck.Reason += fmt.Sprintf(": its fee of %d is probably too low for the block producers", tx.Fee)
	if tx.Fee == 0 {
		stuck.Reason += ", or their budget for free records is used up"
	}
	pool, err := c.Pool(ctx, 0, len(tx.Raw()))
	if err != nil {
		return nil, err
	}
	stuck.Replace, stuck.Fee = tx, max(stuck.Fee, 2*tx.Fee, pool.MinFee, uint64(len(tx.Raw())/1000+1))
	return stuck, nil
}

// isIdle reports whether a chain with a schedule makes no blocks although the pool is not empty.
func (c *Client) isIdle(ctx context.Context, s *Status) bool {
	if s.Consensus == "pow" || !s.hasNodes() || s.Final == nil || s.Final.Height != s.Height {
		return false
	}
	params, err := c.Genesis(ctx)
	if err != nil {
		return false
	}
	long := stuckBlocks * max(params.BlockInterval(), time.Second)
	return s.tipAge() > long && c.poolWaits(ctx, long)
}
