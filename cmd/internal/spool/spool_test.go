package spool

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestLinesComeBackWithOrWithoutATemporaryDirectory(t *testing.T) {
	dir := t.TempDir()
	for temp, spills := range map[string]bool{dir: true, filepath.Join(dir, "missing"): false} {
		t.Setenv("TMPDIR", temp)
		t.Setenv("TMP", temp)
		l := New(100)
		var want, got []string
		for i := range 1000 {
			want = append(want, fmt.Sprint("line\t", i))
			l.Add(want[i])
		}
		for line, err := range l.All() {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, line)
		}
		if !slices.Equal(got, want) || (l.recent.Len() <= 100) != spills {
			t.Errorf("%s: got %d lines, and %d bytes in memory", temp, len(got), l.recent.Len())
		}
		l.Close()
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s is left", left[0].Name())
		}
	}
}
