package main

import (
	"crypto/ed25519"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/cmd/internal/publisher"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// missDecisions adds three blocks with a record each to the chain of a validator with some key, and gives its ledger only
// the last of their certificates.
func missDecisions(t *testing.T, l *ledger.Ledger, seed []byte) {
	t.Helper()
	rules := l.Rules()
	var h chain.Header
	for nonce := range uint64(3) {
		records := []*chain.Transaction{rules.Sign(chain.Transaction{Data: "a record", Nonce: nonce}, seed)}
		tip := l.Tip()
		h = tip.NextHeader(records[0].From, "", tip.Tip.Timestamp+1)
		h.TxCount, h.TxRoot = chain.TxSummary(records)
		for h.Hash = h.ComputeHash(); rules.Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		if _, err := l.AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, records)); err != nil {
			t.Fatal(err)
		}
	}
	c := &chain.Certificate{Block: h.Hash, Height: h.Height, Next: rules.Params.Validators.Hash(), Seq: 3}
	vote := chain.NewVote(h.Miner, c.Seq, 0, chain.Finalize, c.Candidate())
	vote.Sign(rules.Genesis().Hash, c.Next, seed)
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	if err := l.Finality().Finalize(chain.Handover{Certificate: c}); err != nil {
		t.Fatal(err)
	}
}

// deskWithGap returns a desk whose node has just missed some decisions, and the settings of that node.
func deskWithGap(t *testing.T) (*desk, node.Config) {
	seed := make([]byte, 32)
	var settings node.Config
	d := newDesk(t, func(cfg *node.Config) {
		cfg.DataDir = t.TempDir()
		cfg.Params.Validators = chain.Validators{chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)): 1}
		settings = *cfg
	})
	d.env = d.env[:1] // The directory has only keys, so the commands have to ask the node.
	missDecisions(t, d.node.Ledger(), seed)
	return d, settings
}

func TestSearchingNodeIsNotExportedButServesWriters(t *testing.T) {
	d, _ := deskWithGap(t)
	d.want("chain export @a.jsonl", exitFailure, "still fetching the certificates")
	d.want("status --ready", exitFailure, "still fetching the certificates")
	d.want("chain mine", exitSuccess, `"height":4`)
	status, err := publisher.CheckChain(t.Context(), client.New(strings.TrimPrefix(d.env[0], "LP2P_API=")))
	if err != nil || status.Synced || !status.FetchingCertificates || !status.LacksCertificates {
		t.Errorf("want a chain that can be published, of a node that is fetching certificates, got %+v, %v", status, err)
	}
}

func TestCopiesOfAChainWithAnOldGapMentionIt(t *testing.T) {
	const warning = "warning: .* lacks some certificates"
	d, cfg := deskWithGap(t)
	if err := d.node.Close(); err != nil {
		t.Fatal(err)
	}
	d.env = nil
	for _, line := range []string{"chain export @a.jsonl", "backup @b", "chain verify"} {
		d.want(line+" --data-dir "+cfg.DataDir, exitSuccess, warning)
	}
	server := httptest.NewServer(api.New(nodetest.Open(t, cfg), api.Config{}))
	defer server.Close()
	d.want("chain export @c.jsonl --api "+server.URL, exitSuccess, warning)
}
