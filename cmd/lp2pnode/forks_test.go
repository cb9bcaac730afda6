package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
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
	report.Reorgs = []client.Reorg{{Fork: chain.Cursor{Height: 4}, Old: client.Branch{Length: 1}, New: client.Branch{Length: 2}}}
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
