package ledger_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestExportsOfRangesHaveOnlyTheirCertificatesAndAddUp(t *testing.T) {
	t.Parallel()
	original := newValidated(t, vfs.NewMem())
	parent, now := "g", original.rules.Params.Validators
	for i := range uint64(12) { // each block has a transaction and a certificate, and the second changes the validators
		name, next := fmt.Sprint("n", i), now
		tx := original.rules.Sign(chain.Transaction{Data: name, Nonce: i}, key("alice"))
		if i == 1 {
			tx, next = original.proposal("alice", i, "alice", 5), chain.Validators{addressOf(original.rules, "alice"): 5}
		}
		original.grow(name, parent, tx)
		if err := errors.Join(original.gossip(name), original.finalize(i+1, name, now, next)); err != nil {
			t.Fatal(err)
		}
		parent, now = name, next
	}

	w, src := newValidated(t, vfs.NewMem()), original.ledger.ExportSource()
	for _, part := range []struct {
		from, to, missing uint64
		decisions         int
	}{{0, 4, 5, 3 + 1}, {5, 8, 9, 1 + 4 + 1}, {9, 12, 0, 1 + 4}} { // no receipt needs the first; the others come with the handover and the next one
		var blocks, finality strings.Builder
		_, err := ledger.ExportFinality(t.Context(), src, &finality, w.rules.Genesis().Hash, part.from, part.to)
		if err := errors.Join(err, ledger.ExportBlocks(t.Context(), src, &blocks, part.from, part.to, nil)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(finality.String(), "\n") - 1; got != part.decisions {
			t.Errorf("blocks %d to %d: want %d decisions, got %d", part.from, part.to, part.decisions, got)
		}
		result, err := w.importAll(export{blocks: blocks.String(), finality: finality.String()})
		if err != nil || w.ledger.Final().Height != part.to || result.MissingFinal.Height != part.missing {
			t.Fatalf("blocks %d to %d: block %d is final, with %+v, %v", part.from, part.to, w.ledger.Final().Height, result, err)
		}
	}
	if got, want := w.export(), original.export(); !reflect.DeepEqual(got, want) {
		t.Errorf("want the decisions\n%s\ngot\n%s", want.finality, got.finality)
	}
}
