package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestExportIsWhatItsNameSays(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	d.env = d.env[:1]                                           // The directory has only keys, so the export has to ask the node.
	for _, line := range []string{"chain export @a.xz", "chain export @a.jsonl --finality @a.zip", "records --csv @a.bz2"} {
		d.want(line, exitUsage, `add \.zst or \.gz`)
	}
	if left, err := os.ReadDir(d.dir); err != nil || len(left) > 0 {
		t.Errorf("the refusals have left %v, %v", left, err)
	}
	d.want("chain export @a.jsonl.gz", exitSuccess, "has blocks 0 to 0")
	d.want("records --csv @a.csv.gz", exitSuccess, "0 records")
	for _, name := range []string{"a.jsonl.gz", "a.csv.gz"} {
		if raw, err := os.ReadFile(filepath.Join(d.dir, name)); err != nil || packed.Format(raw) != "gzip" {
			t.Errorf("%s: want gzip, got %.20q and %v", name, raw, err)
		}
	}
}
