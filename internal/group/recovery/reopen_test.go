package recovery_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// own has the key of endingtest.Config as the only validator.
var own = endingtest.Config().Params.Validators

// stoppedValidator returns the settings of a sole validator that has ended its ledger, or has only started it.
func stoppedValidator(t *testing.T, hasEnded bool) node.Config {
	cfg := endingtest.Config()
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	if hasEnded {
		endingtest.End(t, n.Node)
	}
	n.Stop()
	return cfg
}

func withDirectory(t *testing.T, cfg node.Config, access node.Access, use func(*node.Directory) error) error {
	t.Helper()
	d, err := node.OpenDirectory(cfg, access)
	if err != nil {
		t.Fatal(err)
	}
	return errors.Join(use(d), d.Close())
}

func reopening(ctx context.Context, t *testing.T, cfg node.Config, validators chain.Validators) (f *recovery.File, err error) {
	err = withDirectory(t, cfg, node.ReadOnly, func(d *node.Directory) error {
		raw, err := d.MakeReopeningRecovery(ctx, validators, func(time.Time) {})
		if err == nil {
			f, err = recovery.Parse(raw)
		}
		return err
	})
	return f, err
}

func TestLedgerIsReopenedOnlyByAdoptingTheFile(t *testing.T) {
	cfg := stoppedValidator(t, true)
	f, err := reopening(t.Context(), t, cfg, own)
	if err != nil {
		t.Fatal(err)
	}
	err = withDirectory(t, cfg, node.Create, func(d *node.Directory) error {
		l := d.Ledger()
		last := l.Final()
		if !ending.Holds(l) || f.Kept() != last.Height || f.Height != last.Height+1 || f.Seq != last.Seq+1 || f.ReplacesBlocks() {
			t.Fatalf("want an ended ledger, and a file with the block and the decision after %+v, got %+v", last, f.Recovery)
		}
		a, err := recovery.Prepare(d, f, time.Now())
		if err != nil || !a.Reopens || a.GivenUp > 0 {
			t.Fatalf("want an adoption that reopens the ledger and gives up nothing, got %+v and %v", a, err)
		}
		if err := a.Apply(); err != nil {
			return err
		}
		if final := l.Final(); ending.Holds(l) || final.Hash != f.Block || !maps.Equal(final.Validators, own) {
			t.Errorf("want the file's block as final, and its validators, got %+v", final)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestReopeningIsRefusedWithItsReason(t *testing.T) {
	ended := stoppedValidator(t, true)
	slow := ended
	slow.Now = func() time.Time { return time.Now().Add(-time.Hour) }
	withKeyless := maps.Clone(own)
	withKeyless[ending.Address] = 1
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // A refusal comes before any wait for a slot.
	for _, c := range []struct {
		cfg        node.Config
		validators chain.Validators
		want       string
	}{
		{stoppedValidator(t, false), own, "the ledger has not ended"},
		{ended, withKeyless, "is the keyless validator"},
		{slow, own, "is ahead of this clock"},
	} {
		if _, err := reopening(ctx, t, c.cfg, c.validators); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("want %q, got %v", c.want, err)
		}
	}
}

func TestOnlyAValidatorOfTheEndedLedgerCreatesTheFile(t *testing.T) {
	err := withDirectory(t, stoppedValidator(t, true), node.ReadOnly, func(d *node.Directory) error {
		stranger := recovery.Producer{Address: chain.AddressOf(make([]byte, 32)), Now: time.Now}
		_, err := recovery.Reopen(t.Context(), d.Ledger(), stranger, own)
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "is no validator after block") {
		t.Errorf("want a refusal of the producer, got %v", err)
	}
}

func TestAdoptionSaysWhetherItReopensTheLedger(t *testing.T) {
	ended := stoppedValidator(t, true)
	for name, c := range map[string]struct {
		cfg        node.Config
		ahead      uint64 // by how many decisions the file is ahead of the ledger
		validators chain.Validators
		want       bool
	}{
		"a later recovery":            {ended, 1, own, true},
		"an outdated recovery":        {ended, 0, own, false},
		"a recovery that stays ended": {ended, 1, chain.Validators{ending.Address: 1}, false},
		"a ledger that goes on":       {stoppedValidator(t, false), 1, own, false},
	} {
		err := withDirectory(t, c.cfg, node.ReadOnly, func(d *node.Directory) error {
			final := d.Ledger().Final()
			r := chain.Recovery{Block: chain.Hash{1}, Height: final.Height + 1, Seq: final.Seq + c.ahead, Validators: c.validators}
			a, err := recovery.Prepare(d, &recovery.File{Recovery: r}, time.Now())
			if err == nil && a.Reopens != c.want {
				t.Errorf("%s: want Reopens to be %t", name, c.want)
			}
			return err
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
