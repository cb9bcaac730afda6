package serve

import (
	"bytes"
	"context"
	"errors"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// interruptMigration opens a journal, and stops that as soon as the migration has reported so often.
func interruptMigration(t *testing.T, path string, disk vfs.FS, reports int) (isDone bool) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg := smallJournal(disk)
	cfg.report = func(string) {
		reports--
		if reports == 0 {
			cancel()
		}
	}
	j, err := openJournal(ctx, path, cfg)
	if errors.Is(err, context.Canceled) {
		return false
	}
	check(t, err)
	check(t, j.close())
	return true
}

func TestInterruptedMigrationGoesOnWhereItWas(t *testing.T) {
	path, disk := journalPath(t), vfs.NewMem()
	lines := bytes.SplitAfter(history(), []byte("\n"))
	opened := lines[len(lines)-4] // the last entry of key 2, which moves to the front, so that each start has to restore it
	var raw []byte
	for i, line := range lines {
		switch {
		case i == 2*2+2: // its record
			raw = append(raw, opened...)
		case i != len(lines)-4:
			raw = append(raw, line...)
		}
	}
	check(t, os.WriteFile(path, raw, 0o600))
	starts := 1
	for ; !interruptMigration(t, path, disk, 3); starts++ {
		if starts > historyKeys {
			t.Fatal("the migration never ends")
		}
	}
	if starts < 3 {
		t.Errorf("want several interruptions, got %d starts", starts)
	}
	wantHistory(t, path, disk)
}

func TestMigrationBeginsAgainIfAnEarlierReleaseHasRewrittenTheJournal(t *testing.T) {
	path, disk := journalPath(t), vfs.NewMem()
	other := []byte(firstHeader)
	for n := range historyKeys {
		other = entry{Request: hashOf("other", n), Digest: hashOf("digest"), ID: hashOf("other id", n), Time: sampleTime}.appendTo(other)
	}
	check(t, os.WriteFile(path, other, 0o600))
	if interruptMigration(t, path, disk, 3) {
		t.Fatal("want an interruption")
	}
	check(t, os.WriteFile(path, history(), 0o600))
	wantHistory(t, path, disk)
}
