package app

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// proxy passes requests to the node of a world, or fails if it has none.
type proxy struct {
	to       atomic.Pointer[world]
	requests atomic.Int64
}

func (p *proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	w := p.to.Load()
	if p.requests.Add(1); w == nil {
		return nil, errors.New("offline")
	}
	return w.client.HTTP.Transport.RoundTrip(r)
}

func (p *proxy) start(w *world, poll time.Duration) *instance {
	p.to.Store(w)
	return w.start(vfs.NewMem(), count, func(a *App) {
		a.node, a.poll = client.New("localhost"), poll
		a.node.HTTP.Transport = p
	})
}

// copyBlock adds a block of another world, and makes it final.
func (w *world) copyBlock(from *world, height string) {
	w.t.Helper()
	b, err := from.client.Block(w.t.Context(), height)
	check(w.t, err)
	_, err = w.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, b)
	check(w.t, errors.Join(err, w.finalize()))
}

func TestReplayTakesManyBlocksWithEachRequest(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), &proxy{}
	w.block("a")
	for range pageBlocks {
		w.block()
	}
	w.final("a")
	p.start(w, time.Hour).want(pageBlocks+2, "a=2")
	if n := p.requests.Load(); n > 10 {
		t.Errorf("%d requests", n)
	}
}

func TestApplicationWaitsForANodeThatIsOfflineOrBehind(t *testing.T) {
	t.Parallel()
	w, behind, p := newWorld(t), newWorld(t), &proxy{}
	w.final("a")
	w.final("a")
	a := p.start(w, time.Millisecond)
	a.want(2, "a=2")
	p.to.Store(nil)
	nodetest.Await(t, "a warning", func() bool { return a.log.has("waiting for the node") })
	behind.copyBlock(w, "1")
	p.to.Store(behind)
	nodetest.Await(t, "an answer", func() bool { return a.log.has("answers again") })
	a.want(2, "a=2")
	behind.copyBlock(w, "2")
	behind.final("a")
	a.want(3, "a=3")
}

func TestApplicationStopsIfTheNodeHasAnotherChain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.final("a")
	equal, longer, foreign := newWorld(t), newWorld(t), newWorld(t, func(p *chain.Params) { p.ChainID = "foreign" })
	equal.final("b")
	longer.final("b")
	longer.final("b")
	for other, want := range map[*world]string{equal: "applied block 1", longer: "applied block 1", foreign: "want genesis"} {
		p := &proxy{}
		a := p.start(w, time.Millisecond)
		a.at(1)
		p.to.Store(other)
		wantError(t, a.ended(), "another chain", want)
		a.want(1, "a=1")
	}
}

func TestHalfAppliedBlockIsNotContinuedOnAnotherChain(t *testing.T) {
	t.Parallel()
	w, other, disk := newWorld(t), newWorld(t), vfs.NewMem()
	w.final("a", "")
	other.final()
	a := w.start(disk, func(_ State, tx Transaction) (string, error) { return tx.Data[:1], nil })
	wantError(t, a.ended(), "out of range")
	check(t, a.Close())
	wantError(t, other.start(disk, count).ended(), "another chain")
}

func TestApplicationContinuesAfterTheNodeRestartsWithARecovery(t *testing.T) {
	t.Parallel()
	w, p := newWorld(t), &proxy{}
	w.final("a")
	a := p.start(w, time.Millisecond)
	w.block("a")
	a.want(1, "a=1")
	tip := w.node.State().Tip
	p.to.Store(nil)
	w.node.Stop()
	dir, err := node.OpenDirectory(w.cfg, node.ReadWrite)
	check(t, err)
	check(t, errors.Join(dir.Recover(chain.Recovery{Block: tip, Height: 2, Seq: 2, Validators: chain.Validators{address("validator"): 2}}), dir.Close()))
	w = startWorld(t, w.cfg)
	p.to.Store(w)
	a.want(2, "a=2")
	w.final("a")
	a.want(3, "a=3")
}

// TestCallsFailOnANodeThatHasLostAppliedBlocks has a node whose chain went on from an older backup.
func TestCallsFailOnANodeThatHasLostAppliedBlocks(t *testing.T) {
	t.Parallel()
	w, restored, disk := newWorld(t), newWorld(t), vfs.NewMem()
	for range 3 {
		w.final("a")
	}
	a := w.start(disk, count)
	a.at(3)
	check(t, a.Close())
	restored.produce()
	a = restored.start(disk, count)
	o, err := a.Submit(t.Context(), key("bob"), "b")
	if wantError(t, err, "another chain", "block 1"); !errors.Is(err, client.ErrUndecided) {
		t.Errorf("got %v", err)
	}
	_, err = a.Outcome(t.Context(), o.ID)
	wantError(t, err, "another chain")
	if o := restored.start(vfs.NewMem(), count).outcome(o.ID); o.Result != "1" {
		t.Errorf("a new instance: got %+v", o)
	}
}

// silent is a node that gets requests and does not answer.
type silent chan struct{}

func (s silent) RoundTrip(r *http.Request) (*http.Response, error) {
	close(s)
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

func TestCloseEndsACallThatWaitsForTheNode(t *testing.T) {
	t.Parallel()
	a, err := Open(t.Context(), newWorld(t).client, Config{Name: "test", Apply: count})
	check(t, err)
	asked, ended := make(silent), make(chan error)
	a.node = client.New("localhost")
	a.node.HTTP.Transport = asked
	go func() {
		_, err := a.Outcome(t.Context(), chain.Hash{1})
		ended <- err
	}()
	<-asked
	check(t, a.Close())
	wantError(t, <-ended, "closed")
}

func TestRunReturnsNilIfCloseWasFaster(t *testing.T) {
	t.Parallel()
	a, err := Open(t.Context(), newWorld(t).client, Config{Name: "test", Apply: count})
	check(t, err)
	check(t, a.Close())
	check(t, a.Run(t.Context()))
}
