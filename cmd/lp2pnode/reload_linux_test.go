package main

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
)

// TestClosedTerminalIsDetected matters because SIGHUP from a closed terminal stops a node, and
// SIGHUP from an operator reloads its configuration.
func TestClosedTerminalIsDetected(t *testing.T) {
	master, slave := termtest.Open(t)
	if _, ok := screen.Descriptor(slave); !ok {
		t.Error("an open terminal is not detected")
	}
	if err := master.Close(); err != nil {
		t.Fatal(err)
	}
	if _, ok := screen.Descriptor(slave); ok {
		t.Error("a closed terminal still counts as one")
	}
}
