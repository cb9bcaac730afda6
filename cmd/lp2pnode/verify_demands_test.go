package main

import (
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestVerifyDropsNoDemand(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true })
	d.want("record --text yes", exitSuccess, "pending")
	d.mine(7)
	d.want("records --receipts @kept", exitSuccess, "1 record")
	paths, _ := filepath.Glob(filepath.Join(d.dir, "kept", "*"))
	verify := "verify " + paths[0]
	d.want(verify+" --text yes --text yes", exitSuccess, "^VALID")
	d.want(verify+" --text no --text yes", exitUsage, `--text.* already given as "no"`)
	for _, flag := range []string{"--file", "--name", "--subject", "--from", "--trust", "--genesis", "--policy"} {
		d.want(verify+" "+flag+" one "+flag+" two", exitUsage, flag+".* already given")
	}
	d.want(verify+" --current --current=false", exitUsage, "--current.*")
	d.want(verify+" --since 2020", exitUsage, "add --gapless")
	d.want("verify @kept --gapless --text yes", exitUsage, "cannot check --text")
	d.want(verify+" --series --trust one", exitUsage, "cannot be combined with --trust")
	d.want(verify+" --series --gapless", exitUsage, "cannot be combined with --gapless")
	d.want(verify+" --numbering ascending", exitUsage, "add --series")
	d.want(verify+" --series --numbering up", exitUsage, "want ascending or descending")
	d.want(verify+" --series", exitUsage, "not the receipt file of a log")
}
