package outbox

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDepartedRecordsOutliveACutRowAndAFullFile(t *testing.T) {
	rules, txs := signed(t)
	for name, before := range map[string]int{"new": 0, "cut": rowBytes + 5, "full": maxDepartedBytes} {
		dir := t.TempDir()
		box := New(dir, rules)
		box.RememberDepartures()
		err := errors.Join(os.WriteFile(filepath.Join(dir, departedName), bytes.Repeat([]byte{1}, before), 0o600), box.Lock(t.Context(), 0))
		_, errAdd := box.Add(txs)
		if err := errors.Join(err, errAdd, box.Prune(Mark{Nonce: 2})); err != nil {
			t.Fatal(err)
		}
		want := func(nonce int) {
			t.Helper()
			departed, err := New(dir, rules).Departed()
			if id, _ := departed.ID(txs[0].Data); err != nil || id != txs[nonce].ID() || len(departed) != 1+min(before, 1) {
				t.Errorf("%s: want the record with nonce %d, got %v and %v", name, nonce, departed, err)
			}
		}
		want(1)
		if err := box.Clear(); err != nil || box.Mark() != (Mark{GivenUp: 3}) {
			t.Errorf("%s: got %+v and %v", name, box.Mark(), err)
		}
		want(2)
		box.Unlock()
		if info, err := os.Stat(filepath.Join(dir, departedName)); err != nil || info.Size() > 4*rowBytes {
			t.Errorf("%s: want a short file, got %v and %v", name, info, err)
		}
	}
}
