package client

import (
	"context"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

func TestOnlyACallWithAHookEndsBeforeTheOutboxIsTidy(t *testing.T) {
	for _, hook := range []*sendhook.Hook{nil, {}} {
		tx := chain.NewTransaction(chain.Transaction{Data: "x"})
		j := &job{done: make(chan error, 1)}
		j.items = []*item{{Sent: Sent{State: SendPending, Transaction: tx}, job: j, hook: hook}}
		ended, cancel := context.WithCancel(t.Context())
		cancel() // as it is when the last call has left
		d := &newSender(New("localhost"), "", SenderConfig{}).driver
		d.items = j.items
		d.box = outbox.New("", nil)
		d.status = &Status{}
		d.expecting = &expectation{done: make(chan struct{}), receipt: &chain.Receipt{Transaction: *tx}, cancel: cancel}
		close(d.expecting.done)

		err := d.round(t.Context())
		if isTidy := d.box.Mark().Nonce == 1; err != nil || isTidy != (hook == nil) {
			t.Errorf("hook %v: the round has left the mark %+v, %v", hook, d.box.Mark(), err)
		}
		d.report(ended, []*job{j}, nil)
		if len(j.done) != 1 || d.box.Mark().Nonce != 1 {
			t.Errorf("hook %v: want a result and a tidy outbox, got %d and %+v", hook, len(j.done), d.box.Mark())
		}
	}
}
