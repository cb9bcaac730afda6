package app

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestEqualCallsAllCountAndReadsSeeThem(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.produce()
	apps := []*instance{w.start(vfs.NewMem(), count), w.start(vfs.NewMem(), count)}
	var calls sync.WaitGroup
	var results sync.Map
	for i := range 12 {
		calls.Go(func() {
			a := apps[i%2]
			for range 2 {
				o, err := a.Submit(t.Context(), key(fmt.Sprint(i%2, i%3/2)), "n")
				var read int
				err = errors.Join(err, a.Read(func(v View) (err error) {
					value, _ := v.Get("n")
					read, err = strconv.Atoi(value)
					return err
				}))
				n, _ := strconv.Atoi(o.Result)
				if _, twice := results.LoadOrStore(n, true); err != nil || twice || n < 1 || read < n {
					t.Errorf("got %+v, %v, and then read %d", o, err, read)
				}
			}
		})
	}
	calls.Wait()
	apps[0].want(w.node.Ledger().Final().Height, "n=24")
	if o, err := apps[0].Submit(t.Context(), key("ann"), "refuse"); err != nil || o.Refusal != "as you wish" {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestRefusedTransactionHasAReceipt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.final("refuse")
	w.final()
	o := w.start(vfs.NewMem(), count).outcome(ids[0])
	if r, err := w.client.Receipt(t.Context(), o.ID); o.Refusal == "" || err != nil || r.Transaction.Data != "lp2p.app:test:refuse" {
		t.Errorf("got %+v, %+v, %v", o, r, err)
	}
}

func TestApplicationsShareAChain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.produce()
	a := w.start(vfs.NewMem(), count)
	other, err := Open(t.Context(), w.client, Config{Name: "other", Apply: count})
	check(t, err)
	defer other.Close()
	go func() { _ = other.Run(t.Context()) }()
	_, err = a.Submit(t.Context(), key("ann"), "a b")
	check(t, err)
	o, err := other.Submit(t.Context(), key("ann"), "a")
	if err != nil || o.Result != "1" {
		t.Fatalf("got %+v, %v", o, err)
	}
	a.want(o.Height, "a=1 b=1")
	_, err = a.Outcome(t.Context(), o.ID)
	wantError(t, err, "does not belong to application test")
}

func TestInterruptedCallHasAnIDWhoseOutcomeComesLater(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"context", "close"} {
		w, disk := newWorld(t), vfs.NewMem()
		a := w.start(disk, count)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var o Outcome
		ended := make(chan error)
		go func() {
			var err error
			o, err = a.Submit(ctx, key("ann"), "a")
			ended <- err
		}()
		nodetest.Await(t, "the transaction", func() bool { return w.pending() == 1 })
		if how == "context" {
			cancel()
		} else {
			check(t, a.Close())
		}
		if err := <-ended; !errors.Is(err, client.ErrUndecided) {
			t.Fatalf("%s: got %+v, %v", how, o, err)
		}
		check(t, a.Close())

		a = w.start(disk, count)
		if _, err := a.Outcome(t.Context(), chain.Hash{1}); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("an unknown transaction: got %v", err)
		}
		go func() {
			var err error
			o, err = a.Outcome(t.Context(), o.ID)
			ended <- err
		}()
		w.final()
		if err := <-ended; err != nil || o.Result != "1" || o.Height != 1 {
			t.Errorf("%s: got %+v, %v", how, o, err)
		}
	}
}

func TestBadCallsSendNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.start(vfs.NewMem(), count)
	const most = 32<<10 - len("lp2p.app:test:")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		key        []byte
		data, want string
	}{
		{nil, "a", "key of 64 bytes"},
		{key("ann"), "\xff", "UTF-8"},
		{key("ann"), strings.Repeat("a", most+1), fmt.Sprint("at most ", most)},
		{key("ann"), "a", "canceled"},
	} {
		o, err := a.Submit(ended, c.key, c.data)
		if wantError(t, err, c.want); errors.Is(err, client.ErrUndecided) || o != (Outcome{}) || w.pending() > 0 {
			t.Errorf("%s: got %+v, %v", c.want, o, err)
		}
	}
	w.produce()
	_, err := a.Submit(t.Context(), key("ann"), strings.Repeat(" ", most))
	check(t, err)
	wantError(t, a.Run(t.Context()), "called before")
	if err := a.Wait(ended, func(View) bool { return false }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
