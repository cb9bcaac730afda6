package main

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestNodeThatHasJustStartedIsNotSaidToMakeNoBlocks(t *testing.T) {
	if got := noBlocks(t.Context(), nil, &client.Status{MiningPaused: "looking for peers on the LAN"}); got != "" {
		t.Errorf("got %q", got)
	}
}
