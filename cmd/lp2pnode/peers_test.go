package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestPeersNamesAnInvalidBlockOnce(t *testing.T) {
	penalty := client.PeerEvent{Event: "penalized", Reason: "bad block", Detail: "rule hash"}
	left := []client.PeerEvent{penalty, {Event: "disconnected", Reason: "closed"}}
	for _, p := range []client.Peer{
		{Events: []client.PeerEvent{penalty}},
		{Events: left, Reason: "closed"},
		{Events: left, Reason: "banned", Detail: "bad block: rule hash"},
	} {
		if got := peerReason(p); strings.Count(got, "bad block") != 1 || !strings.Contains(got, "rule hash") {
			t.Errorf("with the reason %q, want the block and its rule once, got %q", p.Reason, got)
		}
	}
}
