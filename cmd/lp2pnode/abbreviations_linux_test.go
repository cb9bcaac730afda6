package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// onTerminal returns what a command line prints on a terminal that is wide enough for all columns.
func (d *desk) onTerminal(line string) string {
	d.t.Helper()
	master, slave := termtest.Open(d.t)
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 250}); err != nil {
		d.t.Fatal(err)
	}
	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(master) // it fails when the other end closes
		screen <- text
	}()
	var stderr strings.Builder
	status := run(d.t.Context(), strings.Fields(line), d.env, nil, slave, &stderr)
	_ = slave.Close()
	text := <-screen
	if status != exitSuccess {
		d.t.Fatalf("%s: status %d: %s", line, status, &stderr)
	}
	return string(text)
}

var displayedID = regexp.MustCompile(`[0-9a-f]*…\w*`)

// TestListedIdentifiersCanBeTypedBack takes every abbreviation from each list, and requires that the
// commands for its kind show the full value that the same list has with --wide.
func TestListedIdentifiersCanBeTypedBack(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Bootstrap = nodetest.Start(t, *cfg).Addrs() })
	nodetest.AwaitPeers(t, 1, nodetest.Run(t, d.node))
	write(t, filepath.Join(d.dir, "report"), "one")
	d.want("record @report --subject reports", exitSuccess, "pending")
	d.mine(6)
	d.fork()
	d.want("record --text waits", exitSuccess, "pending")
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte("one")))

	var (
		explain = "chain explain --api " + strings.TrimPrefix(d.env[0], "LP2P_API=")
		block   = []string{"block", explain}
		pending = []string{"tx", explain}
		mined   = []string{"tx", "receipt", "history", explain}
		account = []string{"account"}
		sender  = []string{"account", "records --from", "key show"}
		file    = []string{"find"}
	)
	for list, columns := range map[string][][]string{
		"blocks --from-height 1": {block}, // The miner is "this node".
		"block 1":                {mined, sender, file},
		"forks":                  {block, account},
		"pool":                   {pending, sender},
		"peers":                  {account},
		"records":                {sender, mined, file},
		"find " + sum:            {sender, mined, file},
		"history reports":        {sender, mined, file},
	} {
		screen := d.onTerminal(list)
		shown := displayedID.FindAllString(screen, -1)
		if len(shown) == 0 || len(shown)%len(columns) != 0 {
			t.Errorf("%s: want %d abbreviations in each row, got\n%s", list, len(columns), screen)
			continue
		}
		wide := d.onTerminal(list+" --wide") + sum // block cuts off the data even then
		for i, short := range shown {
			full := regexp.MustCompile(`\b` + strings.Replace(short, "…", `\w+`, 1) + `\b`).FindString(wide)
			for _, command := range columns[i%len(columns)] {
				_, want, _ := execute(t, d.env, strings.Fields(command+" "+full)...)
				status, got, stderr := execute(t, d.env, strings.Fields(command+" "+short)...)
				if full == "" || status != exitSuccess || got == "" || got != want {
					t.Errorf("%s %s, from %s: status %d, %s\nwant what %q shows:\n%s\ngot\n%s", command, short, list, status, stderr, full, want, got)
				}
			}
		}
	}
}

// fork adds a block beside the parent of the tip, which stays a side branch.
func (d *desk) fork() {
	d.t.Helper()
	hash, err := d.node.Store().HashAt(d.node.Ledger().Tip().Tip.Height - 2)
	if err != nil {
		d.t.Fatal(err)
	}
	parent, err := d.node.Store().StateAt(hash)
	if err != nil {
		d.t.Fatal(err)
	}
	h := parent.NextHeader(someAddress, "", parent.Tip.Timestamp+1000)
	for h.Hash = h.ComputeHash(); d.node.Rules().Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
		h.Nonce++
	}
	if _, err := d.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, nil)); err != nil {
		d.t.Fatal(err)
	}
}
