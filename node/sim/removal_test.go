package sim

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestExpelledNodeStatesItsRemovalAndDoesNotGuess(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(1)
		cfg.Nodes = 0
		foundOrganisations(&cfg.Chain)
		s := New(t, cfg)
		north, south := s.addNode(), s.addNode()
		north.configure = func(cfg *node.Config) {
			makeQuiet(cfg)
			membersOnly(cfg)
		}
		var log strings.Builder
		var stopped doctor.Config
		south.entries = []string{north.Addr()}
		south.configure = func(cfg *node.Config) {
			north.configure(cfg)
			cfg.Agent = "lp2pnode/1 south"
			cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			cfg.DataDir = dataDir // doctor reads no directory without a name
			stopped.Node = *cfg
		}
		s.start(north)
		must(0, north.Node.Admission().Members().Add(south.address()))
		s.start(south)
		time.Sleep(10 * time.Second)
		order := chain.Transaction{To: chain.SystemAddress, Data: chain.RemoveOrganisationOrder("south")}
		must(0, north.Node.SubmitTransaction(t.Context(), s.rules.Sign(order, north.seed())))
		time.Sleep(10 * time.Second)
		must(north.Node.Admission().RemoveMember(south.address()))
		time.Sleep(3 * time.Minute)
		s.Leave(south)

		const cause = "this node's organisation south was removed by the validators"
		if got := log.String(); strings.Count(got, "WARN") != 1 || !strings.Contains(got, cause) {
			t.Errorf("want only a warning of the removal, got\n%s", got)
		}
		examine := func(entries ...string) {
			t.Helper()
			stopped.Node.Bootstrap = entries
			var report string
			must(0, doctor.Run(t.Context(), stopped, func(r doctor.Result) { report += r.Code + ": " + r.Found + "; " + r.Fix + "\n" }))
			isStatedOnce := strings.Count(report, cause) == 1 && strings.Contains(report, problems.Removed+": "+cause)
			if !isStatedOnce || strings.Contains(report, "invitation") || strings.Contains(report, "stop this node") {
				t.Errorf("want the removal with advice for a stopped node, got\n%s", report)
			}
		}
		examine()
		examine(south.entries...)
		s.Leave(north)
		examine()
		examine(south.entries...)
	})
}
