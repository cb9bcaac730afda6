package client_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// Another program, with no common outbox, has sent the record before or after the caller saw the account.
func TestOnceFindsARecordWhicheverNonceTheCallerHasSeen(t *testing.T) {
	n := newTestNode(t)
	send(t, n.sender(client.SenderConfig{}), noWait, "x")
	for _, state := range []client.SendState{client.SendPending, client.SendRecorded} {
		for seen := range uint64(2) {
			s := n.sender(client.SenderConfig{Rules: n.Rules()})
			if sent, err := s.Send(sendhook.WithNonce(t.Context(), seen), once, records("x")...); !sent[0].Reused || sent[0].State != state {
				t.Errorf("nonce %d: want it reused and %s, got %+v, %v", seen, state, sent[0], err)
			}
		}
		n.mine(6)
	}
	n.want("x")
}
