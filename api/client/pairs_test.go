package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

func TestUnderRules2ConfirmationsCountOnlyInAFinalBlock(t *testing.T) {
	for _, c := range []struct {
		rules, confirmations uint64
		final, want          bool
	}{{0, 2, false, true}, {2, 2, false, false}, {2, 2, true, true}, {2, 1, true, false}} {
		s := TxStatus{State: StateIncluded, Rules: c.rules, Included: &TxIncluded{Confirmations: c.confirmations, Final: c.final}}
		if got := s.Confirmed(2); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestUnderRules2ANodeIsFarBehindOnlyIfItsTipIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			rules, lacks uint64
			age          time.Duration
			want         bool
		}{{1, 7, 0, true}, {2, 100, time.Second, false}, {2, 7, time.Minute, true}, {2, 2, time.Hour, false}} {
			s := Status{Rules: c.rules, Height: 10, SyncTarget: 10 + c.lacks, TipTimestamp: uint64(time.Now().Add(-c.age).UnixMilli())}
			if got := s.isFarBehind(time.Second); got != c.want {
				t.Errorf("%+v: got %t", c, got)
			}
		}
	})
}

func TestWaitDoesNotAskTheNodeForEveryBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lasts = 5 * time.Second
		id, asked := chain.Hash{1}, 0
		c := clientOf(func(r *http.Request) (*http.Response, error) {
			if r.URL.Path != "/v1/events" {
				asked++
				return answer(200, jsonType, fmt.Sprintf(`{"id":%q,"state":"pending","pending":{},"rules":2}`, id))
			}
			if kinds := r.URL.Query().Get("kinds"); kinds != string(EventFinal) {
				t.Errorf("it asks for the events %s", kinds)
			}
			stream, events := io.Pipe()
			go func() {
				defer events.Close()
				for waits.Sleep(r.Context(), 5*time.Millisecond) {
					_, _ = io.WriteString(events, "event: final\ndata: {}\n\n")
				}
			}()
			return response(200, "text/event-stream", stream), nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), lasts)
		defer cancel()
		_, _ = c.WaitFor(ctx, id, UntilFinal, nil)
		if steady := int(lasts / eventInterval); asked < steady || asked > steady+eventBurst+2 {
			t.Errorf("want about %d requests during 1,000 pairs of blocks, got %d", steady, asked)
		}
	})
}

func TestUnderRules2ABurstOfBlocksLeavesNoTransactionStuck(t *testing.T) {
	const tip, slot = 1_000_000, 200 // ms
	tx := chain.NewTransaction(chain.Transaction{From: testAddress})
	for _, c := range []struct {
		firstBlock, lastOwn uint64
		want                bool
	}{{tip - slot, 1, false}, {tip - 9*slot, tip - slot, false}, {tip - 9*slot, 1, true}} {
		first := chain.Header{Height: 11, Timestamp: c.firstBlock, Miner: testAddress}
		first.Hash = first.ComputeHash()
		node := clientOf(func(r *http.Request) (*http.Response, error) {
			account := "/v1/accounts/" + string(testAddress)
			raw, err := json.Marshal(map[string]any{
				"/v1/status":                           Status{Rules: chain.PairRules, Height: 100, TipTimestamp: tip},
				"/v1/genesis":                          map[string]any{"block_interval_ms": slot},
				"/v1/headers":                          []json.RawMessage{first.Canonical()},
				"/v1/pool":                             Pool{},
				"/v1/transactions/" + tx.ID().String(): TxStatus{ID: tx.ID(), Pending: &TxPending{}, Transaction: Transaction{tx}},
				account:                                Account{},
				account + "/history":                   History{Entries: []HistoryEntry{{Kind: HistorySent, Timestamp: c.lastOwn}}},
			}[r.URL.Path])
			if err != nil {
				t.Fatal(err)
			}
			return answer(200, jsonType, string(raw))
		})
		if stuck, err := node.Stuck(t.Context(), tx.ID(), 10); (stuck != nil) != c.want || err != nil {
			t.Errorf("%+v: got %+v, %v", c, stuck, err)
		}
	}
}
