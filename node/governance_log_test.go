package node_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNodeThatHasNotVotedLogsANewOrganisation(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	cfg := endingtest.Config()
	cfg.Params.Reward = 0
	cfg.Params.Organisations = map[string]chain.Address{"north": chain.AddressOf(bytes.Repeat([]byte{7}, 32))}
	validator := nodetest.Start(t, cfg)
	cfg.NodeSigner = nil
	cfg.Mine = false
	cfg.Bootstrap = validator.Addrs()
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	follower := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, follower)

	rules := validator.Rules()
	request := rules.SignWriterRequest("east", bytes.Repeat([]byte{8}, 32))
	vote := rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: chain.AdministratorOrder(request)}, endingtest.Key.Seed())
	if err := validator.SubmitTransaction(t.Context(), vote); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the line in the follower's log", func() bool {
		text, _ := os.ReadFile(log.Name())
		return bytes.Contains(text, []byte(`changes="admitted the organisation east"`))
	})
}
