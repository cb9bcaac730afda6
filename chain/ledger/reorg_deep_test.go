package ledger_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestReorgOfSixBlocksIsAWarningForAnHour(t *testing.T) {
	for depth, isDeep := range map[int]bool{5: false, 6: true} {
		w := newWorld(t)
		log := w.reopenWith(ledger.Config{})
		old := w.line("old", "g", depth)
		w.mustFetchAtOnce(old...)
		best := w.line("new", "g", depth+1)
		w.mustFetchAtOnce(best...)
		if strings.Contains(log.String(), "level=WARN msg=reorg") != isDeep {
			t.Errorf("%d blocks: got %s", depth, log)
		}
		require := func(when string, want bool) {
			t.Helper()
			r := w.ledger.RecentDeepReorg()
			if (r != nil) != want || want && (r.Old != w.blocks[old[depth-1]].Cursor() || r.Fork != w.blocks["g"].Cursor()) {
				t.Errorf("%d blocks, %s: got %+v", depth, when, r)
			}
		}
		require("at once", isDeep)

		for tip, round := best[depth], 0; round < 101; round++ { // More small reorgs than a page has.
			name := strings.Repeat("x", round+1)
			w.mustFetchAtOnce(w.line("lost"+name, tip, 1)...)
			won := w.line("won"+name, tip, 2)
			w.mustFetchAtOnce(won...)
			tip = won[1]
		}
		w.now = w.now.Add(59 * time.Minute)
		w.reopenWith(ledger.Config{})
		require("after a restart", isDeep)
		w.now = w.now.Add(2 * time.Minute)
		require("after an hour", false)
	}
}

func TestNoReorgIsDeepWithValidators(t *testing.T) {
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		p.Validators = chain.Validators{chain.AddressOf(make([]byte, 32)): 1}
		p.MaxDataBytes = 2048
	})
	log := w.reopenWith(ledger.Config{})
	w.mustFetchAtOnce(w.line("old", "g", 6)...)
	w.mustFetchAtOnce(w.line("new", "g", 7)...)
	if r := w.ledger.RecentDeepReorg(); r != nil || !strings.Contains(log.String(), "level=INFO msg=reorg") {
		t.Errorf("got %+v and %s", r, log)
	}
}
