package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

// newHomeAfterHandover is newHome with a trial that has handed over to a directory beside it, which is still empty.
func newHomeAfterHandover(t *testing.T) (d *desk, usual, ledger string) {
	useServiceDir(t)
	d, usual = newHome(t)
	ledger = usual + "-union"
	write(t, filepath.Join(usual, "default.txt"), ledger+"\n")
	return d, usual, ledger
}

func TestCommandsUseTheFirstChainWithoutANotice(t *testing.T) {
	d, usual, ledger := newHomeAfterHandover(t)
	writer := keys.Generate()
	addKey(t, usual, "default", keys.Generate())
	addKey(t, ledger, "default", writer)
	server := d.serveUnion(ledger, writer)
	d.want("account", exitSuccess, "^address +"+string(writer.Address()))
	d.want("config --api "+server.Listener.Addr().String(), exitSuccess, `data-dir +\S+union" +lp2pnode found or join`)
}

func TestHandoverEnds(t *testing.T) {
	for name, end := range map[string]func(d *desk, ledger string){
		"with the choice of the trial": func(d *desk, _ string) { d.want("chain use lan", exitSuccess, "chain lan") },
		"when the choice is undone":    func(d *desk, _ string) { d.want("chain use --none", exitSuccess, "^No chain") },
		"when the chain is forgotten":  func(d *desk, _ string) { d.want("chain forget union", exitSuccess, "It was your default") },
		"when the chain is removed": func(d *desk, ledger string) {
			if err := os.RemoveAll(ledger); err != nil {
				d.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, usual, ledger := newHomeAfterHandover(t)
			putChain(t, ledger, "union")
			putChain(t, usual+"-drill", "drill")
			d.want("chain forget drill", exitSuccess, `deleted\.\n$`)
			d.want("chain list", exitSuccess, `\nunion \* `)
			end(d, ledger)
			d.want("chain list", exitSuccess, `^CHAIN.*\nlan \* `)
		})
	}
}

// An earlier release leaves the file in place when it replaces the trial.
func TestHandoverToAnOpenChainHoldsOnlyForATrial(t *testing.T) {
	d, usual, ledger := newHomeAfterHandover(t)
	putChain(t, ledger, "union")
	putChain(t, usual, "lab")
	d.want("chain list", exitSuccess, `\nlab \* `)
}
