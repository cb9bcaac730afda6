package payments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// answers is a node whose answers need not fit each other, as when blocks arrive between the requests.
type answers struct {
	pool    client.Pool
	history []client.HistoryEntry
	status  client.Status
	failing string // the method that fails
	pages   int    // of the history that were asked for
	sent    int    // entries of the history

	// A nil answer is that of a node of the last release, which lacks the route.
	ofAccount *client.AccountPending
	reverted  *client.Reverted
	query     client.RevertedQuery // the last one
}

var errNoRoute = &client.Problem{Status: http.StatusNotFound}

func (a *answers) AccountPending(context.Context, chain.Address, int) (*client.AccountPending, error) {
	if a.ofAccount == nil {
		return nil, cmp.Or[error](a.result("AccountPending"), errNoRoute)
	}
	return a.ofAccount, nil
}

func (a *answers) Reverted(_ context.Context, q client.RevertedQuery) (*client.Reverted, error) {
	a.query = q
	if a.reverted == nil {
		return nil, cmp.Or[error](a.result("Reverted"), errNoRoute)
	}
	return a.reverted, nil
}

func (a *answers) Reorgs(context.Context, int) ([]client.Reorg, error) {
	return nil, a.result("Reorgs")
}

func (a *answers) Reorg(context.Context, uint64) (*client.Reorg, error) { return nil, errAway }

func (a *answers) Block(context.Context, string) (*chain.Block, error) { return nil, errAway }

var errAway = errors.New("the node is away")

func (a *answers) result(method string) error {
	if method == a.failing {
		return errAway
	}
	return nil
}

func (a *answers) Pool(context.Context, int, int) (*client.Pool, error) {
	return &a.pool, a.result("Pool")
}

func (a *answers) Status(context.Context) (*client.Status, error) {
	return &a.status, a.result("Status")
}

func (a *answers) History(_ context.Context, _ chain.Address, before string, limit int) (*client.History, error) {
	a.pages++
	from, _ := strconv.Atoi(before) // The first page has none.
	page := &client.History{Entries: a.history[from:min(from+limit, len(a.history))]}
	a.sent += len(page.Entries)
	if len(page.Entries) == limit {
		page.Next = strconv.Itoa(from + limit)
	}
	return page, a.result("History")
}

// pay returns a transaction whose id is its amount.
func pay(from, to chain.Address, amount byte) (chain.Hash, client.Transaction) {
	return chain.Hash{amount}, client.Transaction{Transaction: &chain.Transaction{From: from, To: to, Amount: uint64(amount), Fee: 1}}
}

func (a *answers) pending(second int64, from, to chain.Address, amount byte) {
	id, tx := pay(from, to, amount)
	a.pool.Transactions = append(a.pool.Transactions, client.PoolEntry{ID: id, Transaction: tx, Seen: time.Unix(second, 0)})
	a.pool.Count++
}

func (a *answers) included(height uint64, from, to chain.Address, amount byte) {
	id, tx := pay(from, to, amount)
	a.history = append(a.history, client.HistoryEntry{Height: height, ID: id, Transaction: tx})
}

func (a *answers) mined(latest, earliest uint64) {
	for height := latest; height >= earliest; height-- {
		a.history = append(a.history, client.HistoryEntry{Height: height, Kind: client.HistoryMined, Reward: 50})
	}
}

func (a *answers) require(t *testing.T, limit int, hasMore bool, want ...string) {
	t.Helper()
	a.requireWithin(t, Limits{Entries: limit}, hasMore, want...)
}

func (a *answers) requireWithin(t *testing.T, limits Limits, hasMore bool, want ...string) {
	t.Helper()
	h, err := List(t.Context(), a, "anna", limits)
	var got []string
	for _, e := range h.Entries {
		line := fmt.Sprintf("%s %s %d+%d, %d blocks, %d deep", e.Kind, e.Counterparty, e.Amount, e.Fee, e.Blocks, e.Confirmations)
		for word, applies := range map[string]bool{" pending": e.IsPending && !e.IsStranded, " stranded": e.IsStranded, " final": e.IsFinal} {
			if applies {
				line += word
			}
		}
		got = append(got, line)
	}
	if err != nil || h.HasMore != hasMore || h.Entries == nil || !slices.Equal(got, want) {
		t.Errorf("limits %+v: want %q and more %t, got %q and %t, %v", limits, want, hasMore, got, h.HasMore, err)
	}
}

func TestPendingPaymentsComeFirstAndEachAppearsOnce(t *testing.T) {
	a := &answers{status: client.Status{Height: 9, Final: &chain.Cursor{Height: 7}}}
	a.require(t, 1, false)
	a.pending(30, "ben", "anna", 6)
	a.pending(10, "anna", "ben", 3) // It is mined before the next request.
	a.pending(20, "anna", "ben", 4)
	a.pending(20, "anna", "cleo", 5)
	a.pool.Transactions[3].Waiting = true
	a.pending(40, "ben", "cleo", 7)
	a.included(9, "anna", "ben", 3)
	a.included(8, "anna", "anna", 2)
	a.included(7, "cleo", "anna", 1)
	all := []string{
		"received ben 6+1, 0 blocks, 0 deep pending",
		"sent cleo 5+1, 0 blocks, 0 deep stranded",
		"sent ben 4+1, 0 blocks, 0 deep pending",
		"sent ben 3+1, 0 blocks, 1 deep",
		"self anna 2+1, 0 blocks, 2 deep",
		"received cleo 1+1, 0 blocks, 3 deep final",
	}
	for limit := 1; limit <= len(all)+1; limit++ {
		a.require(t, limit, limit < len(all), all[:min(limit, len(all))]...)
	}
}

func TestRewardsDoNotDisplacePayments(t *testing.T) {
	a := &answers{status: client.Status{Height: 50_000}}
	a.mined(50_000, 49_751)
	a.included(49_750, "anna", "ben", 1)
	a.mined(49_749, 1)
	a.require(t, 3, true, "mined  12500+0, 250 blocks, 1 deep", "sent ben 1+1, 0 blocks, 251 deep", "mined  50000+0, 1000 blocks, 252 deep")
	if a.sent > 1251+historyPage || a.pages > 18 {
		t.Errorf("want only the pages with those 1251 entries, of which the first five are short, got %d entries on %d", a.sent, a.pages)
	}
}

func TestLimitOfRewardsCountsThoseOfAllEntries(t *testing.T) {
	a := &answers{status: client.Status{Height: 50_000}}
	a.mined(50_000, 49_751)
	a.included(49_750, "anna", "ben", 1)
	a.mined(49_749, 1)
	a.requireWithin(t, Limits{Entries: 14, Rewards: 1000}, true, "mined  12500+0, 250 blocks, 1 deep", "sent ben 1+1, 0 blocks, 251 deep", "mined  37500+0, 750 blocks, 252 deep")
	if a.sent > 1001+historyPage || a.pages > 13 {
		t.Errorf("want only the pages with those 1001 entries, of which the first three are short, got %d entries on %d", a.sent, a.pages)
	}
}

func TestListEndsOnlyAtARewardBeyondTheLimit(t *testing.T) {
	a := &answers{status: client.Status{Height: 9}}
	a.mined(9, 7)
	a.included(6, "ben", "anna", 1)
	limits := Limits{Entries: 14, Rewards: 3}
	want := []string{"mined  150+0, 3 blocks, 1 deep", "received ben 1+1, 0 blocks, 4 deep"}
	a.requireWithin(t, limits, false, want...)
	a.mined(5, 5)
	a.requireWithin(t, limits, true, want...)
}

func TestUnlistedPartOfTheMempoolIsCounted(t *testing.T) {
	a := &answers{}
	a.pending(1, "ben", "cleo", 1)
	a.pool.Count = 5
	if h, err := List(t.Context(), a, "anna", Limits{Entries: 1}); err != nil || h.Unsearched != 4 {
		t.Errorf("want 4 unsearched transactions, got %+v, %v", h, err)
	}
}

func TestFailedRequestGivesNoPartialList(t *testing.T) {
	for _, method := range []string{"AccountPending", "Pool", "History", "Reverted", "Reorgs", "Status"} {
		if _, err := List(t.Context(), &answers{failing: method}, "anna", Limits{Entries: 1}); !errors.Is(err, errAway) {
			t.Errorf("%s: got %v", method, err)
		}
	}
}

func (a *answers) revertedAt(height uint64, state client.TxState, amount byte) {
	id, tx := pay("ben", "anna", amount)
	a.reverted.Transactions = append(a.reverted.Transactions, client.RevertedEntry{ID: id, State: state, Was: client.Location{Height: height}, Transaction: tx})
}

func TestLostPaymentsStandApartAndAreMergedByHeight(t *testing.T) {
	a := &answers{status: client.Status{Height: 9}, reverted: &client.Reverted{Complete: true}}
	a.pending(1, "ben", "anna", 1)
	a.included(8, "ben", "anna", 2)
	a.included(5, "ben", "anna", 3)
	a.revertedAt(9, client.StatePending, 1)
	a.revertedAt(5, client.StateReplaced, 4)
	a.revertedAt(9, client.StateUnknown, 5)
	a.revertedAt(9, client.StatePending, 6) // Its reorg has come after the list of the mempool.
	a.revertedAt(7, client.StateExpired, 7)
	h, err := List(t.Context(), a, "anna", Limits{Entries: 14})
	var got []string
	for _, e := range h.Merged() {
		got = append(got, fmt.Sprintf("%d %t %t", e.Amount, e.IsPending, e.IsReverted))
	}
	want := []string{"1 true false", "6 true false", "5 false true", "2 false false", "7 false true", "3 false false", "4 false true"}
	if err != nil || !slices.Equal(got, want) || len(h.Entries) != 4 || h.HasMore || h.MayLackReverted {
		t.Errorf("want %q, got %q in %+v, %v", want, got, h, err)
	}
}

func TestListSaysWhetherALimitOrTheSearchHasLeftOutLostPayments(t *testing.T) {
	a := &answers{reverted: &client.Reverted{}}
	a.revertedAt(5, client.StateReplaced, 1)
	a.revertedAt(5, client.StateReplaced, 2)
	for limit, isCut := range map[int]bool{1: true, 2: false} {
		h, err := List(t.Context(), a, "anna", Limits{Entries: limit})
		if err != nil || len(h.Reverted) != limit || h.HasMore != isCut || h.MayLackReverted == isCut {
			t.Errorf("limit %d: got %+v, %v", limit, h, err)
		}
	}
}

func TestPayersHistoryAsksForOneEntryMoreThanItShows(t *testing.T) {
	a := &answers{}
	for height := uint64(200); height > 0; height-- {
		a.included(height, "anna", "ben", byte(height))
	}
	_, err := List(t.Context(), a, "anna", Limits{Entries: 14})
	if want := (client.RevertedQuery{Account: "anna", Above: 186, Limit: 15}); err != nil || a.sent != 15 || a.query != want {
		t.Errorf("want 15 entries and the query %+v, got %d and %+v, %v", want, a.sent, a.query, err)
	}
}

func TestPendingPaymentsBeyondAFullPageAreCounted(t *testing.T) {
	a := &answers{}
	a.pending(1, "anna", "ben", 1)
	a.pending(2, "anna", "ben", 2)
	a.ofAccount = &client.AccountPending{Transactions: a.pool.Transactions, Count: 7, Unsearched: 10}
	for limit, want := range map[int]int{1: 10, 2: 15} {
		if h, err := List(t.Context(), a, "anna", Limits{Entries: limit}); err != nil || h.Unsearched != want {
			t.Errorf("limit %d: want %d unsearched transactions, got %+v, %v", limit, want, h, err)
		}
	}
}
