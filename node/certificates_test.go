package node

import (
	"crypto/ed25519"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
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

func TestSearchForCertificatesOutlastsARestartButNotItsTimeout(t *testing.T) {
	seed, now := make([]byte, 32), time.Now()
	cfg := DefaultConfig()
	cfg.FS, cfg.DataDir = vfs.NewMem(), "/data"
	cfg.MDNS, cfg.Mine = false, false
	cfg.Now = func() time.Time { return now }
	cfg.Params = LANParams()
	cfg.Params.ChainID, cfg.Params.InitialDifficulty, cfg.Params.RetargetWindow = "test", 1, 0
	cfg.Params.Validators = chain.Validators{chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)): 1}
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	requireCopies := func(when string, d *Directory, want error) {
		t.Helper()
		_, backup := d.QuickBackup(t.Context(), "/"+when, nil)
		export := d.Export(t.Context(), io.Discard, io.Discard, nil)
		if !errors.Is(backup, want) || !errors.Is(export, want) {
			t.Errorf("%s: want %v, but the backup returns %v, and the export %v", when, want, backup, export)
		}
		if lacks, err := d.LacksCertificates(t.Context()); !lacks {
			t.Errorf("%s: want missing certificates, got %v", when, err)
		}
	}
	requireStopped := func(when string, want error) {
		t.Helper()
		d, err := OpenDirectory(cfg, ReadWrite)
		succeed(err)
		requireCopies(when, d, want)
		succeed(d.Close())
	}

	n, err := Open(cfg)
	succeed(err)
	missDecisions(t, n.ledger, seed)
	requireCopies("searching", n.Directory, ErrFetchingCertificates)
	n.catchUp.save(n)
	succeed(n.Close())
	requireStopped("just stopped", ErrIncomplete)
	now = now.Add(finalizer.SearchTimeout)
	requireStopped("stopped", nil)

	n, err = Open(cfg)
	succeed(err)
	requireCopies("restarted", n.Directory, ErrFetchingCertificates)
	succeed(n.Close())

	succeed(removeCatchUpNote(cfg.FS, cfg.DataDir))
	n, err = Open(cfg)
	succeed(err)
	requireCopies("with an old gap", n.Directory, nil)
	succeed(n.Close())
}
