package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// TestMain lets the scripts run the program as a process.
func TestMain(m *testing.M) { testscript.Main(isolated{m}, map[string]func(){"lp2pnode": main}) }

// isolated removes the user's settings for the tests, but leaves the program those that a script gives it.
type isolated struct{ m *testing.M }

func (i isolated) Run() int {
	testenv.Isolate()
	return testenv.RunWithBallast(i.m)
}
