package miner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// slowSigner returns a Signer that needs an hour, and a channel that gets the result of its first call.
func slowSigner() (*Signer, <-chan error) {
	result := make(chan error, 1)
	sign := func(ctx context.Context, _ []byte) (chain.Signature, error) {
		waits.Sleep(ctx, time.Hour)
		select {
		case result <- ctx.Err():
		default:
		}
		return chain.Signature{}, errors.Join(ctx.Err(), errors.New("no signature"))
	}
	return &Signer{Sign: sign, Now: func() time.Time { return time.Now().AddDate(100, 0, 0) }}, result
}

func TestSignerPassesOnAStopAtAnyTime(t *testing.T) {
	for _, after := range []time.Duration{renewAfter / 2, renewAfter, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			signer, result := slowSigner()
			stop := start(t, newWorld(t, 1).miner(t, Config{Sealer: signer, Empty: true}))
			began := time.Now()
			time.Sleep(after)
			stop()
			if err := <-result; !errors.Is(err, context.Canceled) || time.Since(began) != after {
				t.Errorf("want a stop after %s, got %v after %s", after, err, time.Since(began))
			}
		})
	}
}

func TestSlowSignerOutlastsTheRenewalOfItsTemplate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer, result := slowSigner()
		defer start(t, newWorld(t, 1).miner(t, Config{Sealer: signer, Empty: true}))()
		if err := <-result; err != nil {
			t.Errorf("the signer was interrupted: %v", err)
		}
	})
}

func TestSignerGivesUpATemplateThatIsStaleBeforeItsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer, result := slowSigner()
		w := newWorld(t, 1)
		defer start(t, w.miner(t, Config{Sealer: signer, Empty: true}))()
		time.Sleep(renewAfter / 2)
		w.do(w.renew)
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	})
}

func TestSignerObeysTheDeadlineOfAnotherCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer, _ := slowSigner()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := signer.Seal(ctx, chain.Header{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}
