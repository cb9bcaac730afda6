package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/node"
)

// Blocks b and c are a side branch, and d branches off it:
//
//	a ── A ── B
//	 ╰── b ── c
//	      ╰── d
func TestForksAreDescribed(t *testing.T) {
	hash := func(name string) (h chain.Hash) { copy(h[:], name); return h }
	block := func(height uint64, name, parent string, best bool) client.BlockInfo {
		return client.BlockInfo{Height: height, Hash: hash(name), Parent: hash(parent), Best: best, Seen: time.Now().Add(-time.Hour), Miner: "ann"}
	}
	report := &forkReport{Blocks: []client.BlockInfo{
		block(4, "a", "", true), block(5, "A", "a", true), block(5, "b", "a", false),
		block(6, "B", "A", true), block(6, "c", "b", false), block(6, "d", "b", false),
	}}
	report.Reorgs = []payments.Reorg{{Fork: chain.Cursor{Height: 4}, Old: client.Branch{Length: 1}, New: client.Branch{Length: 2}}}
	var b strings.Builder
	if err := printTo(&b, printForks, report); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"2 side branches between blocks 4 and 6.", "\nblock 4       2 blocks  ", "\nblock 5       1 block   ",
		"Both branches start after block 4. The node reverted 1 block and added 2.",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("want %q in\n%s", want, b.String())
		}
	}
	b.Reset()
	if err := printTo(&b, printForks, &forkReport{Blocks: report.Blocks[:2]}); err != nil {
		t.Fatal(err)
	}
	if want := "No side branches: blocks 4 to 5 are one line.\n\nNo reorgs: this node has never reverted a block.\n"; b.String() != want {
		t.Errorf("want %q, got %q", want, b.String())
	}
}

func TestForksSaysWhatHasDecidedAndWhereABranchBegins(t *testing.T) {
	block := func(height uint64, name, parent byte, work uint64) client.BlockInfo {
		isBest := name < 'a'
		return client.BlockInfo{Height: height, Hash: chain.Hash{name}, Parent: chain.Hash{parent}, Work: chain.Work{}.Add(work), Best: isBest, Miner: "M", Data: "anna"}
	}
	first, tip := block(5, 'B', 'A', 50), block(6, 'C', 'B', 60)
	for name, row := range map[string]struct {
		blocks []client.BlockInfo
		final  uint64
		want   string
	}{
		"less work":  {[]client.BlockInfo{first, tip, block(6, 'c', 'B', 59)}, 5, `6\. The best chain has more work\.\n`},
		"equal work": {[]client.BlockInfo{first, tip, block(6, 'c', 'B', 60)}, 0, `6\. The work is equal, [^.]*\.\n`},
		"finality":   {[]client.BlockInfo{first, tip, block(6, 'c', 'B', 99)}, 6, `6\. The validators have finalized [^.]*\.\n`},
		"both": {
			[]client.BlockInfo{first, block(5, 'b', 'A', 99), tip, block(6, 'c', 'B', 59)},
			5,
			`6\. Finality has ruled out 1 of them\. The best chain has more work than 1 of them\.\n`,
		},
		"nested": {
			[]client.BlockInfo{first, block(5, 'b', 'A', 50), tip, block(6, 'c', 'b', 60), block(6, 'd', 'b', 60)},
			5,
			`6\. The validators have finalized [^.]*\.\n`,
		},
		"neither":          {[]client.BlockInfo{first, tip, block(6, 'c', 'B', 99)}, 5, `and 6\.\n`},
		"at the edge":      {[]client.BlockInfo{first, block(5, 'b', 'A', 50), tip}, 0, `\nblock 4 +1 block .* M "anna"\n`},
		"beyond the edge":  {[]client.BlockInfo{first, block(5, 'b', 'a', 50), tip}, 0, `\nblock 4 or earlier +at least 1 block `},
		"within the range": {[]client.BlockInfo{first, tip, block(6, 'c', 'B', 59)}, 0, `\nblock 5 +1 block `},
	} {
		var b strings.Builder
		err := printTo(&b, printForks, &forkReport{Blocks: row.blocks, final: chain.Cursor{Height: row.final}})
		if err != nil || !regexp.MustCompile(row.want).MatchString(b.String()) {
			t.Errorf("%s: want %s, got %v and\n%s", name, row.want, err, &b)
		}
	}
}

func TestForksSaysWhatHasBecomeOfRevertedTransactions(t *testing.T) {
	reorg := func(length, txCount uint64, states ...client.TxState) payments.Reorg {
		e := payments.Reorg{Old: client.Branch{Length: length, Blocks: []client.BlockInfo{{}, {TxCount: txCount}}}}
		for i, state := range states {
			e.Transactions = append(e.Transactions, payments.Reverted{ID: chain.Hash{0xa0 + byte(i)}, State: state})
		}
		return e
	}
	const replaced = client.StateReplaced
	mixed := reorg(2, 5, client.StateUnknown, client.StateExpired, replaced, client.StatePending, client.StateIncluded)
	many := reorg(2, 4, replaced, replaced, replaced, replaced)
	paid := reorg(2, 1, replaced)
	paid.Transactions[0].Payment = &payments.Payment{From: someAddress, To: someAddress, Amount: 37, Data: "\n" + strings.Repeat("x", 99)}
	for name, row := range map[string]struct {
		reorg payments.Reorg
		width int
		want  string
	}{
		"empty blocks":  {reorg(2, 0), 80, `added 0\.$`},
		"a long branch": {reorg(3, 0), 80, `The last 2 reverted blocks had no transactions\.$`},
		"a full branch": {reorg(2, 9, client.StatePending), 80, `had 9 transactions\. Of the first 1: 1 waiting in the mempool\.$`},
		"each fate": {mixed, 80, `blocks had 5 transactions: 1 on the best chain again, 1 waiting in the mempool, 1 replaced by another transaction, ` +
			`1 dropped from the mempool, 1 no longer known\. a20000…0+ is replaced by another transaction\. a1\S+ is dropped [^.]+\. a0\S+ is no longer known\.$`},
		"many on a terminal":      {many, 80, `a1\S+ is replaced by another transaction\. --wide lists the other 2 that are lost\.$`},
		"a payment on a terminal": {paid, 80, `It had paid 37 coins from …\w+ to …\w+\. Its text was "\\nx{39}… \(100 bytes\)"\.$`},
		"a payment in a pipe":     {paid, 0, `It had paid 37 coins from \w{52} to \w{52}\. Its text was "\\nx{99}"\.$`},
		"many in a pipe":          {many, 0, `a30{62} is replaced by another transaction\.$`},
	} {
		got := printedAt(row.width, func(out *printer) {
			printForks(out, &forkReport{Blocks: []client.BlockInfo{{Best: true}}, Reorgs: []payments.Reorg{row.reorg}, hasValidators: true})
		})
		if !regexp.MustCompile(row.want).MatchString(strings.Join(strings.Fields(got), " ")) {
			t.Errorf("%s: want %s, got\n%s", name, row.want, got)
		}
	}
}

func TestForksAsksForTheTransactionsOfAReorg(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	other := newDesk(t, func(cfg *node.Config) { cfg.Params = d.node.Rules().Params })
	d.want("record --text tea --wait=false", exitSuccess, "")
	id := d.last
	d.mine(1)
	other.mine(2)
	blocks, err := other.node.Ledger().ExportSource().Blocks(t.Context(), 1, 2)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
		t.Fatal(err)
	}
	d.want("forks", exitSuccess, "had 1 transaction: 1 waiting in the mempool")
	d.want("forks --json", exitSuccess, id+`.*"state": "pending"`)
}

func TestAReorgIsCreditedToWhatHasDecidedIt(t *testing.T) {
	for _, row := range []struct {
		origin       chain.Origin
		length, work uint64 // of the new branch; the old one has a work of 10
		want         string
	}{
		{chain.FromGossip, 2, 11, "with more work"},
		{chain.FromSync, 2, 10, "finalized"},
		{chain.FromFinality, 2, 11, "finalized"},
		{chain.FromFinality, 0, 5, "recovery"},
	} {
		got := whySwitched(client.Reorg{
			Source: chain.Source{Origin: row.origin},
			Old:    client.Branch{Length: 1, Work: chain.Work{}.Add(10)},
			New:    client.Branch{Length: row.length, Work: chain.Work{}.Add(row.work)},
		})
		if !strings.Contains(got, row.want) {
			t.Errorf("%+v: got %q", row, got)
		}
	}
}
