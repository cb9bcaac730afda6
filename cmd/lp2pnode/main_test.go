package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestMain lets the scripts run the program as a process.
func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"lp2pnode": main}) }
