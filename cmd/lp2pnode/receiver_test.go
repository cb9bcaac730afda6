package main

import (
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestCoinsGoToNoAddressThatCannotHaveAKey(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	keyless := string(ending.Address)
	for _, line := range []string{
		"send " + keyless + " 1",
		"genesis new @genesis.json --allocate " + keyless + "=1",
		"chain mine --miner-address " + keyless,
	} {
		d.want(line, exitUsage, "^lp2pnode: [^\n]*no key can have the address "+keyless)
	}
	if left, err := os.ReadDir(d.dir); err != nil || len(left) > 0 {
		t.Errorf("the refusals have left %v, %v", left, err)
	}
	d.want("genesis new @genesis.json --allocate "+keyless+"=0", exitSuccess, "genesis")
}
