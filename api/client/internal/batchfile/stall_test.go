package batchfile

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestFailureIsNotReportedAsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Batcher{signer: new(signerBackoff), rules: new(chain.Rules), flights: make([]chan *chain.Receipt, 1), moved: time.Now()}
		var reports []error
		b.Follow = true
		b.Delay = func(why error) { reports = append(reports, why) }
		refusal := errors.New("the node has adopted a recovery")
		for range 3 * time.Minute / Pause {
			time.Sleep(Pause)
			b.checkStall()
			if err := b.handle(refusal); err != nil {
				t.Fatal(err)
			}
		}
		if want := []error{refusal, refusal, refusal}; !slices.Equal(reports, want) {
			t.Errorf("want %v, got %v", want, reports)
		}
	})
}
