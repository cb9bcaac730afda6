package node

import (
	"strings"
	"testing"
	"time"
)

func TestNodeIsFullOnlyWhileItKeepsRefusingConnections(t *testing.T) {
	for name, row := range map[string]struct {
		count    int
		every    time.Duration
		warnings int
	}{
		"a few":          {9, time.Second, 0},
		"one burst":      {100, time.Millisecond, 0},
		"now and then":   {100, 3 * time.Minute, 0},
		"a class":        {10, time.Second, 1},
		"ninety minutes": {360, 15 * time.Second, 2},
	} {
		var r refusals
		now := time.Unix(1_793_491_200, 0)
		warnings := 0
		for range row.count {
			now = now.Add(row.every)
			if r.add(now) {
				warnings++
			}
		}
		notes := r.notes(now.Add(time.Minute))
		hasNote := len(notes) == 1 && strings.Contains(notes[0].Fix, "--max-peers")
		if warnings != row.warnings || hasNote != (warnings > 0) {
			t.Errorf("%s: want %d warnings, got %d and the notes %v", name, row.warnings, warnings, notes)
		}
		if notes := r.notes(now.Add(refusalsLapse)); notes != nil {
			t.Errorf("%s: the note stays: %v", name, notes)
		}
	}
}
