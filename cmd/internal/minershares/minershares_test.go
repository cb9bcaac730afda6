package minershares

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// chainOf returns a node that has genesis and a block for each letter, which names its miner. It returns short pages.
func chainOf(miners string) Headers {
	return func(_ context.Context, from uint64, limit int) (page []*chain.Header, _ error) {
		if from == 0 || limit < 1 || limit > pageSize {
			return nil, fmt.Errorf("got a request for %d headers from %d", limit, from)
		}
		for height := from; height <= uint64(len(miners)) && len(page) < min(limit, 3); height++ {
			page = append(page, &chain.Header{Height: height, Timestamp: 1000 * height, Miner: chain.Address(miners[height-1 : height]), Data: fmt.Sprint("note ", height)})
		}
		return page, nil
	}
}

func describe(miners ...Miner) string {
	var parts []string
	for _, m := range miners {
		parts = append(parts, fmt.Sprintf("%s:%d=%.0f%%@%d", m.Address, m.Blocks, 100*m.Share, m.LastTimestamp/1000))
	}
	return strings.Join(parts, " ")
}

func TestOnlyTheLastBlocksAfterGenesisCount(t *testing.T) {
	for _, row := range []struct {
		name, miners string
		tip, blocks  uint64
		want         string
	}{
		{"genesis", "", 0, 100, "0 in 0-0 "},
		{"short chain", "abaa", 4, 100, "4 in 1-4 a:3=75%@4 b:1=25%@2"},
		{"long chain", "cccabbab", 8, 5, "5 in 4-8 b:3=60%@8 a:2=40%@7"},
		{"one block", "ab", 2, 1, "1 in 2-2 b:1=100%@2"},
		{"equal shares", "abba", 4, math.MaxUint64, "4 in 1-4 a:2=50%@4 b:2=50%@3"},
		{"equal shares, reversed", "abab", 4, 4, "4 in 1-4 b:2=50%@4 a:2=50%@3"},
		{"grown meanwhile", "aabb", 2, 100, "2 in 1-2 a:2=100%@2"},
		{"shortened meanwhile", "ab", 4, 100, "2 in 1-2 b:1=50%@2 a:1=50%@1"},
		{"more than a page", strings.Repeat("a", 2500), 2500, 2400, "2400 in 101-2500 a:2400=100%@2500"},
	} {
		s, err := Count(t.Context(), chainOf(row.miners), row.tip, row.blocks)
		got := fmt.Sprintf("%d in %d-%d %s", s.Blocks, s.FromHeight, s.ToHeight, describe(s.Miners...))
		if err != nil || got != row.want || s.Miners == nil {
			t.Errorf("%s: want %q, got %q, %v", row.name, row.want, got, err)
		}
	}
}

func TestMinerHasTheNoteOfItsLastBlock(t *testing.T) {
	if s, err := Count(t.Context(), chainOf("aab"), 3, 3); err != nil || s.Miners[0].LastData != "note 2" {
		t.Errorf("want the note of block 2, got %+v, %v", s.Miners, err)
	}
}

func TestFailedRequestGivesNoShares(t *testing.T) {
	failure := errors.New("the node has stopped")
	fail := func(context.Context, uint64, int) ([]*chain.Header, error) { return nil, failure }
	if _, err := Count(t.Context(), fail, 5, 5); !errors.Is(err, failure) {
		t.Errorf("want the error of the node, got %v", err)
	}
}

func TestLastRowSumsTheMinersThatDoNotFitButNeverTheOwnOne(t *testing.T) {
	for _, row := range []struct {
		rows int
		own  chain.Address
		want string
	}{
		{4, "", "a:4=40%@4 b:3=30%@7 c:2=20%@10 d:1=10%@8 :0=0%@0"},
		{3, "", "a:4=40%@4 b:3=30%@7 :3=30%@10"},
		{3, "a", "a:4=40%@4 b:3=30%@7 :3=30%@10"},
		{3, "d", "a:4=40%@4 d:1=10%@8 :5=50%@10"},
	} {
		s, err := Count(t.Context(), chainOf("aaaabbbdcc"), 10, 10)
		for i, m := range s.Miners {
			s.Miners[i].IsOwn = m.Address == row.own
		}
		listed, others := s.Fit(row.rows)
		if got := describe(listed...) + " " + describe(Sum(others)); err != nil || got != row.want {
			t.Errorf("%d rows, own %q: want %q, got %q, %v", row.rows, row.own, row.want, got, err)
		}
	}
}
