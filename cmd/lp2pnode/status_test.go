package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestStatusSaysIfThePaceHasNoEffect(t *testing.T) {
	for want, status := range map[string]client.Status{
		" 1s\n": {Consensus: "authority", Rules: 2},
		" 1s, which has no effect until the validators adopt rules 2\n": {Consensus: "authority", Rules: 1},
		" 1s, which has no effect under proof of work\n":                {Consensus: "pow", Rules: 1},
	} {
		status.PaceMS = 1000
		var text strings.Builder
		out := newPrinter(&text)
		printStatus(out, &status)
		if err := out.flush(); err != nil || !strings.Contains(text.String(), want) {
			t.Errorf("want %q, got %v\n%s", want, err, &text)
		}
	}
}
