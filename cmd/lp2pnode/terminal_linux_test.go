package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestRecordShowsOnlyItsResultOnATerminal(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	if got := d.onTerminal("record --text one"); !regexp.MustCompile(`^transaction .*\nfrom .*\nstate .*\n$`).MatchString(got) {
		t.Errorf("want the transaction, its sender and its state, got\n%s", got)
	}
	d.want("record --text two", exitSuccess, `fee +0\nnonce +1\ndata +two\nstate `)
}

func TestNewKeyGetsNoAdviceOnMiningOnATerminal(t *testing.T) {
	dir := t.TempDir()
	params := node.LANParams()
	write(t, filepath.Join(dir, node.GenesisFile), string(params.Canonical()))
	d := &desk{t: t, env: []string{"LP2P_DATA_DIR=" + dir}}
	if got := d.onTerminal("key new anna --no-passphrase"); strings.Contains(got, "--miner-address") || !strings.Contains(got, "key export") {
		t.Errorf("want only the advice to keep a copy, got\n%s", got)
	}
	d.want("key new ben --no-passphrase", exitSuccess, "--miner-address")
}
