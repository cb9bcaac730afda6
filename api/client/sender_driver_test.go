package client

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

func TestOnlyACallOfAServerEndsBeforeTheMarkIsSaved(t *testing.T) {
	deferred := new(sendhook.Deferred)
	for name, c := range map[string]struct {
		hook *sendhook.Hook
		then func() // what gets a late mark saved
	}{
		"a command":          {},
		"a server that runs": {&sendhook.Hook{Deferred: deferred}, func() { time.Sleep(time.Second); synctest.Wait() }},
		"a server that ends": {&sendhook.Hook{Deferred: deferred}, deferred.Finish},
	} {
		synctest.Test(t, func(t *testing.T) {
			tx := chain.NewTransaction(chain.Transaction{Data: "x"})
			j := &job{done: make(chan error, 1)}
			j.items = []*item{{State: SendPending, Transaction: tx, job: j, hook: c.hook}}
			dir := t.TempDir()
			isSaved := func() bool {
				_, err := os.Stat(filepath.Join(dir, "settled.json"))
				return err == nil
			}
			d := &newSender(New("localhost"), "", SenderConfig{}).driver
			d.items = j.items
			d.box = outbox.New(dir, nil)
			d.status = &Status{}
			d.expecting = &expectation{done: make(chan struct{}), receipt: &chain.Receipt{Transaction: *tx}, cancel: func() {}}
			close(d.expecting.done)

			err := d.round(t.Context())
			d.update([]*job{j}, nil)
			if err != nil || len(j.done) != 1 || d.box.Mark().Nonce != 1 || isSaved() != (c.hook == nil) {
				t.Errorf("%s: got %d results and the mark %+v, saved: %t, %v", name, len(j.done), d.box.Mark(), isSaved(), err)
			}
			if c.then != nil {
				c.then()
			}
			if !isSaved() {
				t.Errorf("%s: the mark is never saved", name)
			}
		})
	}
}

// A recovery that gives up only the last second leaves the account above the saved mark, so the outbox shows no loss.
func TestOnlyAfterARecoveryDoesAJournalShowAGap(t *testing.T) {
	journalled := &sendhook.Hook{Journal: struct{ sendhook.Journal }{}}
	recovered := chainview.JoinRecoveries([]chain.Hash{{1}})
	for name, c := range map[string]struct {
		hook    *sendhook.Hook
		adopted chainview.Recoveries
		want    uint64
	}{
		"a journal after a recovery": {journalled, recovered, 3},
		"no recovery":                {journalled, "", 0},
		"no journal":                 {nil, recovered, 0},
	} {
		d := &newSender(New("localhost"), "", SenderConfig{}).driver
		d.client.adopted.Store(&c.adopted)
		d.rules = &chain.Rules{Params: chain.Params{Validators: chain.Validators{"a": 1}}}
		d.box = outbox.New("", nil)
		d.account = new(Account)
		d.account.NextNonce = 2
		d.items = []*item{{State: SendPending, Transaction: chain.NewTransaction(chain.Transaction{Nonce: 5}), hook: c.hook}}
		if got := d.missingNonces(); got != c.want {
			t.Errorf("%s: want %d missing nonces, got %d", name, c.want, got)
		}
	}
}
