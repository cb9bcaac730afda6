package p2p

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/p2p/internal/guests"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestOutcomeOfAHandshakeNamesItsReason(t *testing.T) {
	for _, row := range []struct {
		peer        Peer
		handshaked  bool
		guest       *guests.Guest
		lacksStatus bool
		want        string
	}{
		{want: "false <nil>"},
		{handshaked: true, want: "true <nil>"},
		{handshaked: true, peer: Peer{Reason: reputation.ReasonClosed}, want: "true it has closed the connection"},
		{peer: Peer{Reason: "bad", Detail: "two lines"}, want: "true bad: two lines"},
		{peer: Peer{Reason: "bad"}, want: "true bad"},
		{guest: new(guests.Guest), want: "without /lp2p/status/1"},
		{lacksStatus: true, want: "false <nil>"},
		{peer: Peer{Reason: reputation.ReasonNoAnswer}, lacksStatus: true, want: "without /lp2p/status/1"},
		{peer: Peer{Reason: reputation.ReasonNoAnswer}, want: "true no answer"},
	} {
		r := &remote{Peer: row.peer, n: new(Network), guest: row.guest, handshaked: row.handshaked}
		isOver, err := r.handshakeOutcome(row.lacksStatus)
		if got := fmt.Sprint(isOver, err); !strings.HasSuffix(got, row.want) {
			t.Errorf("%+v: want %q, got %q", row.peer, row.want, got)
		}
	}
}
