package main

import (
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

func TestARecorderRefusesHugeFilesBesideItsReceiptFile(t *testing.T) {
	d := newClerkDesk(t)
	d.startLedger("union")
	d.appendTo("app.log", "one\n")
	const record = "record @app.log --lines --receipt @app.jsonl"
	d.want(record, exitSuccess, "")
	for name, flags := range map[string]string{".app.jsonl.doubts": "", "app.jsonl.state": " --follow"} {
		write(t, d.path(name), "")
		if err := os.Truncate(d.path(name), receiptfile.MaxNotesBytes+1); err != nil {
			t.Fatal(err)
		}
		d.appendTo("app.log", "more\n")
		d.want(record+flags, exitFailure, name+` has more than \d+ bytes \(if it is damaged, remove it`)
		if err := os.Remove(d.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	d.want(record, exitSuccess, "")
}
