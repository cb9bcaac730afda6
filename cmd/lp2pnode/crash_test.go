package main

import (
	"strings"
	"testing"
)

func TestPanicOfACommandHasAStatusOfItsOwn(t *testing.T) {
	var stderr strings.Builder
	if status := catchPanic(&stderr, func() int { return exitUsage }); status != exitUsage || stderr.Len() > 0 {
		t.Errorf("without a panic: status %d, output %q", status, &stderr)
	}
	status := catchPanic(&stderr, func() int { panic("a bug") })
	if status != 70 || !strings.Contains(stderr.String(), "panic: a bug") || !strings.Contains(stderr.String(), "crash_test.go") {
		t.Errorf("want status 70 and the place of the panic, got %d and\n%s", status, &stderr)
	}
}
