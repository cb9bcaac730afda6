package app

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// endingWhen returns a context that ends as soon as a condition holds.
func endingWhen(t *testing.T, holds func() bool) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for ctx.Err() == nil && !holds() {
			time.Sleep(time.Millisecond)
		}
	}()
	return ctx
}

func wantStall(t *testing.T, err error, undecided bool, parts ...string) {
	t.Helper()
	if wantError(t, err, parts...); !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrUndecided) != undecided {
		t.Fatalf("it matches the wrong errors: %v", err)
	}
}

func TestSyncWaitsForAllThatIsFinal(t *testing.T) {
	t.Parallel()
	w, entered, proceed := newWorld(t), make(chan struct{}, 2), make(chan struct{})
	w.final("a")
	w.final("a")
	w.block("a")
	a := w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
		entered <- struct{}{}
		select {
		case <-proceed:
		case <-t.Context().Done():
		}
		return count(s, tx)
	})
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	wantError(t, a.Sync(ctx), "deadline exceeded", "applied 0 of 2")
	close(proceed)
	check(t, a.Sync(t.Context()))
	a.want(0, "a=2")
}

func TestSyncWaitsForANodeThatIsOfflineOrBehind(t *testing.T) {
	t.Parallel()
	w, behind, p := newWorld(t), newWorld(t), &proxy{}
	w.final("a")
	a := p.start(w, time.Hour)
	check(t, a.Sync(t.Context()))
	for to, want := range map[*world]string{nil: "node is offline", behind: "node is behind the state"} {
		p.to.Store(to)
		before := p.requests.Load()
		wantStall(t, a.Sync(endingWhen(t, func() bool { return p.requests.Load() > before })), false, want)
	}
	p.to.Store(nil)
	ended := make(chan error)
	go func() { ended <- a.Sync(t.Context()) }()
	check(t, a.Close())
	wantError(t, <-ended, "closed")
}

func TestNodeThatMayLackBlocksIsNotReady(t *testing.T) {
	t.Parallel()
	a := newWorld(t).start(vfs.NewMem(), count)
	for want, s := range map[string]client.Status{
		"block 3 of 9": {Height: 3, SyncTarget: 9},
		"a slow peer":  {SyncWaiting: "a slow peer"},
		"no peers":     {Synced: true, Problems: []client.Check{{Name: "peers"}}},
		"too few":      {Synced: true, Peers: 1, CutOffCode: "no_quorum", CutOff: "it is connected to too few validators"},
		"stores no":    {Synced: true, Peers: 3, BehindCode: "writes_paused", Behind: "it stores no new blocks"},
	} {
		s.Genesis, s.Final = a.rules.Genesis().Hash, &chain.Cursor{}
		if got := a.notReady(&s, 0); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOfflineCopyAndFirstValidatorAreReadyWithoutPeers(t *testing.T) {
	t.Parallel()
	a := newWorld(t).start(vfs.NewMem(), count)
	for miner, final := range map[chain.Address]uint64{"": 9, "first": 0} {
		s := client.Status{Genesis: a.rules.Genesis().Hash, Final: &chain.Cursor{Height: final}, Miner: miner, Synced: true}
		s.CutOffCode, s.BehindCode, s.Behind = "no_peers", "no_peers", "it has no peers"
		if got := a.notReady(&s, 0); got != "" {
			t.Errorf("with the miner %q: want a ready node, got %q", miner, got)
		}
	}
}

func TestRunLogsOnceThatTheNodeIsBehind(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), &proxy{}
	w.final("a")
	a := p.start(w, time.Millisecond)
	a.at(1)
	p.to.Store(newWorld(t))
	before := p.requests.Load()
	nodetest.Await(t, "more requests", func() bool { return a.log.has("behind") && p.requests.Load() > before+5 })
	check(t, a.Close())
	if log := a.log.text.String(); strings.Count(log, "behind the state") != 1 {
		t.Errorf("got %s", log)
	}
}

func TestEndedContextSaysWhatTheCallWaitedFor(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a, err := Open(t.Context(), w.client, Config{Name: "test", Apply: count})
	check(t, err)
	defer a.Close()
	a.poll = time.Hour
	ended := endingWhen(t, func() bool { return w.pending() == 1 })
	o, err := a.Submit(ended, key("ann"), "a")
	wantStall(t, err, true, "Run was not called", "in no block")
	w.block()
	_, err = a.Outcome(ended, o.ID)
	wantStall(t, err, true, "block 1, which is not final")
	w.final()
	wantStall(t, a.Sync(ended), false, "Run was not called", "applied 0 of 2")
}

func TestGoexitStopsLikeAPanic(t *testing.T) {
	t.Parallel()
	w, disk := newWorld(t), vfs.NewMem()
	ids := w.final("a", "b")
	a := w.start(disk, func(s State, tx Transaction) (string, error) {
		result, err := count(s, tx)
		if tx.Data == "b" {
			runtime.Goexit()
		}
		return result, err
	})
	wantError(t, a.ended(), ids[1].String(), "block 1", "Goexit")
	if a.want(0, "a=1"); !a.log.has("sync_test.go") {
		t.Error("the log has no stack")
	}
	check(t, a.Close())
	w.start(disk, count).want(1, "a=1 b=1")
}

func TestKeyWithoutUnitsGetsAdvice(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.node.Ledger().Pool().SetMinFee(1)
	_, err := w.start(vfs.NewMem(), count).Submit(t.Context(), key("ann"), "a")
	if wantError(t, err, "--min-fee", "lp2pnode send "+string(address("ann"))); !errors.Is(err, chain.ErrInvalidState) {
		t.Errorf("it has lost its cause: %v", err)
	}
}

func TestOpenAdvisesNoFlag(t *testing.T) {
	t.Parallel()
	c := client.New("localhost")
	c.HTTP.Transport = &proxy{}
	_, err := Open(t.Context(), c, Config{Name: "test", Apply: count})
	var unreachable *client.UnreachableError
	if wantError(t, err, "http://localhost", "client.New"); strings.Contains(err.Error(), "--api") || !errors.As(err, &unreachable) {
		t.Errorf("got %v", err)
	}
}
