package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/node"
)

// putLedger is putChain for a chain whose genesis file makes it permissioned.
func putLedger(t *testing.T, dir, id string) {
	t.Helper()
	putChain(t, dir, id)
	params := node.LANParams()
	params.ChainID = id
	params.Allocations = map[chain.Address]uint64{defaults.ClosedMark: 0}
	write(t, filepath.Join(dir, node.GenesisFile), string(params.Canonical()))
}

// putMemberNetwork is putChain for a chain whose member list makes it permissioned.
func putMemberNetwork(t *testing.T, dir, id string) {
	t.Helper()
	putChain(t, dir, id)
	write(t, filepath.Join(dir, "members.json"), "{}")
}

// create does to the data directories what found and join do, with put in place of the ceremony, and returns the messages.
func (d *desk) create(id string, put func(*testing.T, string, string), isAttended bool) string {
	d.t.Helper()
	var said strings.Builder
	c := newCLI(d.env, nil, &said, &said)
	if isAttended {
		_, terminal := termtest.Open(d.t)
		c = newCLI(d.env, terminal, terminal, &said)
	}
	c.options = new(options)
	if err := c.locateChain(d.t.Context(), id, func(dir string) bool { return describeChain(dir).ID == id }); err != nil {
		d.t.Fatal(err)
	}
	put(d.t, c.options.node.DataDir, id)
	if err := c.handOverDefault(d.t.Context()); err != nil {
		d.t.Fatal(err)
	}
	return said.String()
}

func TestNewLedgerReplacesAnOpenDefault(t *testing.T) {
	visit := func(d *desk, _ string) { d.create("miners", putChain, true) }
	const returnToMiners = `^Your default is now chain union in .* To return to chain miners, type lp2pnode chain use miners\.\n$`
	for name, c := range map[string]struct {
		before       func(d *desk, usual string)
		put          func(*testing.T, string, string) // putLedger if nil
		isUnattended bool
		said, want   string
	}{
		"after a visit":         {before: visit, said: returnToMiners, want: "union"},
		"through a member list": {before: visit, put: putMemberNetwork, said: returnToMiners, want: "union"},
		"in the default directory": {
			before: func(d *desk, usual string) { putChain(d.t, usual, "miners") },
			said:   returnToMiners, want: "union",
		},
		"beside an experiment": {
			before: func(d *desk, usual string) { putChain(d.t, usual+"-plain", "sensors") },
			said:   `To return to the trial, type lp2pnode chain use lan\.\n$`, want: "union",
		},
		"whose name is ambiguous": {
			before: func(d *desk, usual string) { putChain(d.t, usual+"-second", "lan") },
			said:   `To return to the trial, type lp2pnode chain use \S+/lp2pnode'?\.\n$`, want: "union",
		},
		"but not unattended": {
			before: visit, isUnattended: true,
			said: `^Your default is still chain miners\. To make chain union the default, type: lp2pnode chain use \S+-union'?\n$`, want: "miners",
		},
		"but not if it is open too": {before: visit, put: putChain, said: "^$", want: "miners"},
		"but not a chosen one": {
			before: func(d *desk, usual string) {
				visit(d, usual)
				d.want("chain use miners", exitSuccess, "miners")
			},
			said: "^$", want: "miners",
		},
		"but not another ledger": {
			before: func(d *desk, _ string) { d.create("first", putLedger, true) },
			said:   "^$", want: "first",
		},
		"but not a network with a member list": {
			before: func(d *desk, usual string) { putMemberNetwork(d.t, usual, "lab") },
			said:   "^$", want: "lab",
		},
		"but not a chain whose genesis file is damaged": {
			before: func(d *desk, usual string) { write(d.t, filepath.Join(usual, node.GenesisFile), "{") },
			said:   "^$", want: `\?`,
		},
		"but not while the default directory is in use": {
			before: func(d *desk, usual string) {
				putChain(d.t, usual, "miners")
				write(d.t, filepath.Join(usual, "node.json"), "{}")
				lock, err := store.LockDir(usual, vfs.Default)
				if err != nil {
					d.t.Fatal(err)
				}
				d.t.Cleanup(func() { _ = lock.Close() })
			},
			said: "^$", want: "miners",
		},
	} {
		t.Run(name, func(t *testing.T) {
			useServiceDir(t)
			d, usual := newHome(t)
			c.before(d, usual)
			if c.put == nil {
				c.put = putLedger
			}
			if said := d.create("union", c.put, !c.isUnattended); !regexp.MustCompile(c.said).MatchString(said) {
				t.Errorf("want %s, got %q", c.said, said)
			}
			d.want("chain list", exitSuccess, `\n`+c.want+` \* `)
		})
	}
}
