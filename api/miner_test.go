package api

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// startServed runs a node, and returns it with a client that has its token.
func startServed(t *testing.T, cfg node.Config) (*nodetest.Node, *client.Client) {
	t.Helper()
	n := nodetest.Start(t, cfg)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	return n, c
}

func requireProblem(t *testing.T, err error, status int, detail string) {
	t.Helper()
	if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != status || !strings.Contains(p.Detail, detail) {
		t.Errorf("want status %d with %q, got %v", status, detail, err)
	}
}

// awaitStatus returns the first status for which a condition holds.
func awaitStatus(t *testing.T, c *client.Client, what string, ok func(*client.Status) bool) (s *client.Status) {
	t.Helper()
	nodetest.Await(t, what, func() bool {
		var err error
		if s, err = c.Status(t.Context()); err != nil {
			t.Fatal(err)
		}
		return ok(s)
	})
	return s
}

func isPausedByUser(s *client.Status) bool {
	return s.PausedByUser && !s.Mining && strings.Contains(s.MiningPaused, "miner resume")
}

func TestPausedNodeMinesNothingButServesOtherMiners(t *testing.T) {
	ctx, cfg := t.Context(), nodetest.Config()
	cfg.Mine, cfg.MineAlone, cfg.MaxHashrate, cfg.Params.InitialDifficulty = true, true, 1000, 50
	n, c := startServed(t, cfg)
	nodetest.AwaitHeight(t, 1, n)
	for _, changed := range []bool{true, false} {
		if got, err := c.PauseMiner(ctx); err != nil || *got != (client.MinerPause{PausedByUser: true, Changed: changed}) {
			t.Fatalf("want a pause with changed %t, got %+v, %v", changed, got, err)
		}
	}
	paused := awaitStatus(t, c, "the pause", isPausedByUser)
	mined := n.Miner().State().Blocks
	if len(paused.Problems)+len(paused.Warnings) > 0 {
		t.Errorf("want no finding, got %+v and %+v", paused.Problems, paused.Warnings)
	}
	if _, err := c.Template(ctx, testAddress, ""); err != nil {
		t.Errorf("an outside miner gets no template: %v", err)
	}

	cfg.Bootstrap = n.Addrs()[:1]
	other := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, paused.Height+5, n)
	other.Stop()
	if got := n.Miner().State().Blocks; got != mined {
		t.Errorf("the paused miner has gone from %d blocks to %d", mined, got)
	}

	for _, changed := range []bool{true, false} {
		if got, err := c.ResumeMiner(ctx); err != nil || *got != (client.MinerPause{Changed: changed}) {
			t.Fatalf("want no pause with changed %t, got %+v, %v", changed, got, err)
		}
	}
	awaitStatus(t, c, "a block of its own", func(s *client.Status) bool { return !s.PausedByUser && n.Miner().State().Blocks > mined })
}

func TestPauseHidesAnotherReasonAndEndsWithTheRun(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Mine, cfg.Bootstrap, cfg.DataDir, cfg.FS = true, []string{"127.0.0.1:1"}, t.TempDir(), nil
	n, c := startServed(t, cfg)
	awaitsPeer := func(s *client.Status) bool { return !s.PausedByUser && strings.Contains(s.MiningPaused, "known peer") }
	pause := func() {
		if _, err := c.PauseMiner(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, c, "the pause", isPausedByUser)
	}
	pause()
	if _, err := c.ResumeMiner(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, c, "the other reason", awaitsPeer)
	pause()
	n.Stop()
	_, c = startServed(t, cfg)
	awaitStatus(t, c, "the end of the pause", awaitsPeer)
}

func TestPauseIsRefusedWithItsReason(t *testing.T) {
	ctx := t.Context()
	_, c := serve(t, newNode(t))
	_, err := c.PauseMiner(ctx)
	requireProblem(t, err, http.StatusConflict, "--mine=false")
	_, err = c.ResumeMiner(ctx)
	requireProblem(t, err, http.StatusConflict, "--mine=false")

	cfg := nodetest.Config()
	cfg.Mine, cfg.Params.Validators = true, chain.Validators{testAddress: 1}
	_, c = serve(t, openNode(t, cfg))
	_, err = c.PauseMiner(ctx)
	requireProblem(t, err, http.StatusConflict, "has validators")
	if got, err := c.ResumeMiner(ctx); err != nil || got.Changed {
		t.Errorf("want no pause to end, got %+v, %v", got, err)
	}
}

func TestSteeringNeedsTheToken(t *testing.T) {
	url, _ := serve(t, newMiner(t))
	for _, route := range []string{"miner/pause", "miner/resume", "peers"} {
		if resp, body := postJSON(t, url+adminPath+route, []byte(`{"address":"127.0.0.1:1"}`)); resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s: want status 401, got %s: %s", route, resp.Status, body)
		}
	}
}
