package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// noncesIn returns the sorted nonces of the receipts in a directory of the desk.
func (d *desk) noncesIn(dir string) (nonces []uint64) {
	d.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(d.dir, dir, "*"))
	for _, path := range paths {
		raw, _ := os.ReadFile(path)
		r, err := chain.DecodeReceipt(raw)
		if err != nil {
			d.t.Fatalf("%s: %v", path, err)
		}
		nonces = append(nonces, r.Transaction.Nonce)
	}
	slices.Sort(nonces)
	return nonces
}

// tipTime returns the time of the last block, as --since and --until read it.
func (d *desk) tipTime() string {
	return time.UnixMilli(int64(d.node.Ledger().Tip().Tip.Timestamp)).UTC().Format("2006-01-02T15:04:05.000Z")
}

func TestGaplessExportHasOneMoreTransactionOnEachSide(t *testing.T) {
	clerk, other := keys.Generate(), keys.Generate()
	d := newDesk(t, func(cfg *node.Config) {
		cfg.Mine, cfg.Params.Allocations = true, map[chain.Address]uint64{clerk.Address(): 100, other.Address(): 100}
	})
	d.sender("clerk", clerk)
	d.sender("other", other)
	d.want("records --gapless --from clerk --receipts @none", exitFailure, "has no transaction of .* nothing to export")
	var times []string // of the blocks with the nonces 0 to 5
	for i, line := range []string{"record --text a", "record --text b", "record --text c", "send other 1", "send other 2", "record --text d"} {
		d.want(line+" --key clerk", exitSuccess, "pending")
		d.want(fmt.Sprint("send clerk ", i+1, " --key other"), exitSuccess, "pending")
		d.mine(1)
		times = append(times, d.tipTime())
	}
	d.mine(6)
	for i, c := range []struct {
		flags, says string
		status      int
		nonces      []uint64
	}{
		{"", `nonces 0 to 5\.\nThe export proves nothing about the time after.*:\n\n    lp2pnode verify`, exitSuccess, []uint64{0, 1, 2, 3, 4, 5}},
		{"--since " + times[2] + " --until " + times[3], "The period has 2 of them.*verify .* --gapless --from .* --since", exitSuccess, []uint64{1, 2, 3, 4}},
		{"--until " + times[0] + " --json", `"in_period": ?1,.*"closed": ?true`, exitSuccess, []uint64{0, 1}},
		{"--since 2020 --until 2020", `The period has 0 of them.* --since 2020-01-01T00:00:00\S+ --until 2020-12-31T23:59:59.999\S`, exitSuccess, []uint64{0}},
		{"--since " + times[5] + " --until " + times[5], "no later transaction.*lp2pnode record --text ['\"]end of", exitFailure, []uint64{4, 5}},
		{"--since 2998 --until 2998", "the period lasts until", exitFailure, []uint64{5}},
	} {
		for range 2 { // a repeat keeps the receipts
			d.want(fmt.Sprintf("records --gapless --from clerk --receipts @%d %s", i, c.flags), c.status, c.says)
		}
		if got := d.noncesIn(fmt.Sprint(i)); !slices.Equal(got, c.nonces) {
			t.Errorf("%s: want the nonces %d, got %d", c.flags, c.nonces, got)
		}
	}
	for _, flag := range []string{"--prefix a", "--no-log-batches", "--limit 3", "--after 1:0", "--reverse", "--csv -"} {
		d.want("records --gapless --from clerk --receipts @refused "+flag, exitUsage, "^lp2pnode: --gapless exports every .* leave out --[a-z-]+\n$")
	}
	d.want("records --gapless --receipts @refused", exitUsage, "name it with --from")
	d.want("records --gapless --from clerk", exitUsage, "with --receipts DIR")
}

func TestExportKeepsNoReceiptOfAnotherBranch(t *testing.T) {
	first := newDesk(t, func(cfg *node.Config) { cfg.Mine = true })
	first.want("record --text a", exitSuccess, "pending")
	first.mine(7)
	first.want("records --receipts @kept", exitSuccess, "1 record")
	api, _ := first.sender("unused", keys.Generate())
	block, err := api.Block(t.Context(), "1")
	if err != nil {
		t.Fatal(err)
	}

	second := newDesk(t, func(cfg *node.Config) { cfg.Mine, cfg.Params = true, first.node.Rules().Params })
	api, _ = second.sender("unused", keys.Generate())
	if _, err := api.Submit(t.Context(), block.Transactions[0]); err != nil {
		t.Fatal(err)
	}
	second.mine(7)
	second.want("records --receipts "+filepath.Join(first.dir, "kept"), exitUsage, "is not in the node's chain: remove it")
	second.want("records --prefix other --receipts "+filepath.Join(first.dir, "kept"), exitUsage, "also has 1 receipt that .* remove .*json")
}
