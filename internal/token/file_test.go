package token

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestTokenFileIsMadeOnceAndReadAsPeopleSaveIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	made, created, err := LoadFile(path)
	if info, _ := os.Stat(path); err != nil || !created || len(made) != 64 || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Fatalf("got %q, %t, %v", made, created, err)
	}
	for text, fits := range map[string]bool{made: true, "\ufeff" + made + " \r\n": true, "": false, "s3cret\n": false, made + "\n" + made: false} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, created, err := LoadFile(path)
		if created || fits != (err == nil) || fits != (got == made) || err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: got %q, %t, %v", text, got, created, err)
		}
	}
}

func TestTokenHas32To256Characters(t *testing.T) {
	for length, want := range map[int]bool{31: false, 32: true, 256: true, 257: false} {
		if got := isWellFormed(strings.Repeat("a", length)); got != want {
			t.Errorf("%d characters: want %t, got %t", length, want, got)
		}
	}
}
