package testenv

import (
	"os"
	"testing"
)

func TestIsolateRemovesOnlyTheSettingsOfTheUser(t *testing.T) {
	t.Setenv(isolated, "")
	isKept := map[string]bool{"LP2P_API": false, "GOGC": false, "LP2P_TEST": true, "LP2P_BENCH_SIZE": true, "GOFLAGS": true}
	for name := range isKept {
		t.Setenv(name, "1")
	}
	Isolate("LP2P_BENCH_")
	for name, want := range isKept {
		if _, got := os.LookupEnv(name); got != want {
			t.Errorf("whether %s is kept: want %v, got %v", name, want, got)
		}
	}
}
