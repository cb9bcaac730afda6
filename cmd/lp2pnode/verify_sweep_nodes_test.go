package main

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// serveCopy returns the URL of a node without peers that has the validator's blocks as of now. Without
// final, it lacks the validator's decisions, so none of its blocks is final.
func (v *verifyTrial) serveCopy(t *testing.T, final bool) string {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	source := v.node.Ledger().Store()
	var last chain.Handover
	height := v.node.Ledger().Tip().Tip.Height
	nodetest.Await(t, "a final tip", func() bool {
		var err error
		last, err = source.Finality().LastDecision()
		return err == nil && last.Block().Height >= height
	})
	hashes, err := source.Hashes(1, int(last.Block().Height))
	check(err)
	var blocks bytes.Buffer
	for _, hash := range hashes {
		raw, err := source.RawBlock(hash)
		check(err)
		blocks.Write(append(raw, '\n'))
	}
	cfg := nodetest.Config()
	cfg.Params, cfg.FS = v.rules.Params, vfs.NewMem()
	n := nodetest.Open(t, cfg)
	_, err = n.Ledger().Import(t.Context(), &blocks, ledger.ImportOptions{})
	if err == nil && final {
		err = n.Ledger().Finality().Finalize(last)
	}
	check(errors.Join(err, n.Close())) // a node reads its final block when it opens
	server := httptest.NewServer(api.New(nodetest.Open(t, cfg), api.Config{}))
	t.Cleanup(server.Close)
	return server.URL
}
