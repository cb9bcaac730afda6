package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
)

type streamedRecord struct{ Text, Position string }

// stream returns the lines of records --follow --json, which must end by itself.
func (d *desk) stream(flags ...string) (records []streamedRecord) {
	d.t.Helper()
	var out, errs strings.Builder
	if status := run(d.t.Context(), append([]string{"records", "--follow", "--json"}, flags...), d.env, nil, &out, &errs); status != exitSuccess {
		d.t.Fatalf("%s: status %d, %s", flags, status, &errs)
	}
	for line := range strings.Lines(out.String()) {
		var r streamedRecord
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			d.t.Fatalf("%q: %v", line, err)
		}
		records = append(records, r)
	}
	return records
}

func TestStreamContinuesFromEachPosition(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine, cfg.Params.MaxDataBytes = true, 4096 })
	texts := []string{"a", "b", strings.Repeat("€", 700), "d"}
	for i, text := range texts {
		d.want("record --text "+text, exitSuccess, "pending")
		d.want("record --text "+record.Batch{Lines: uint64(i + 1), Root: chain.Hash{1}}.String(), exitSuccess, "pending")
		d.mine(i % 2)
	}
	d.mine(6)
	d.want("records --no-log-batches --limit 3", exitSuccess, `text "d"\n[^\n]*€[^\n]*\n[^\n]*text "b"\n.*--after`)
	after := ""
	for _, want := range texts {
		got := d.stream("--no-log-batches", "--limit", "1", "--after", after)
		if len(got) != 1 || got[0].Text != want {
			t.Fatalf("after %q: want %q, got %q", after, want, got)
		}
		after = got[0].Position
	}
	d.want("records --follow --limit 1 --receipts @receipts --after "+after, exitSuccess, `^2:3:[0-9a-f]{64}  .*4 lines of a log\n$`)
	if got := fmt.Sprint(d.noncesIn("receipts")); got != "[7]" {
		t.Errorf("want the receipt of the printed record, got the nonces %s", got)
	}

	d.want("records --follow --after 2:0:"+chain.Hash{1}.String(), exitFailure, "^lp2pnode: block 2 of position .* is not in the chain[^\n]*\n$")
	for flags, pattern := range map[string]string{
		"--after 2:0": "want HEIGHT:INDEX:HASH", "--after " + after[:40]: "the whole hash",
		"--reverse": "leave out --reverse", "--csv -": "leave out --csv", "--until 2030": "leave out --until", "--gapless": "leave out --gapless",
	} {
		d.want("records --follow "+flags, exitUsage, "^lp2pnode: [^\n]*"+pattern+"[^\n]*\n$")
	}
}
