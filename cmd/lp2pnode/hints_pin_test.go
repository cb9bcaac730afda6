package main

import (
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

func TestRefusalOfANodeThatHasNotCaughtUpNamesThePin(t *testing.T) {
	dir := crashedDirectory(t, chainNamed("pinned"), "")
	write(t, filepath.Join(dir, datadir.CatchUpName), `{"height":1}`) // as a node leaves it that lacks its pin
	d := &desk{t: t, dir: t.TempDir(), env: []string{"LP2P_DATA_DIR=" + dir}}
	d.want("chain verify", exitFailure, "caught up.*--trust")
	d.want("backup @backup", exitFailure, "caught up.*--trust")
}
