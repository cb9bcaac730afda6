package app

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// Releases write these bytes, so another format needs a migration. The chain has no transaction
// of the application, so all answers come from the rows.
func TestStateOfFormatOneOpensWhole(t *testing.T) {
	t.Parallel()
	w, disk := newWorld(t), vfs.NewMem()
	genesis := w.node.Ledger().Tip().Tip.Hash
	w.final()
	block, running, done, refused := w.node.Ledger().Tip().Tip.Hash, chain.Hash{7}, chain.Hash{1}, chain.Hash{2}
	const one = "\x00\x00\x00\x00\x00\x00\x00\x01"
	db, err := pebble.Open("/app/state", &pebble.Options{FS: disk, FormatMajorVersion: pebble.FormatValueSeparation})
	check(t, err)
	for key, value := range map[string]string{
		"p":                      one + string(block[:]) + string(running[:]) + strings.Repeat("\x00", 40),
		"h" + one:                string(running[:]),
		"o" + string(done[:]):    one + "\x00result",
		"o" + string(refused[:]): one + "\x01refusal",
		"sa":                     "5",
	} {
		check(t, db.Set([]byte(key), []byte(value), pebble.Sync))
	}
	check(t, db.Close())
	check(t, datadir.Replace(disk, "/app/app.json", []byte(`{"format":1,"genesis":"`+genesis.String()+`","name":"test"}`+"\n")))

	a := w.start(disk, count)
	a.want(1, "a=5")
	for _, want := range []Outcome{{ID: done, Height: 1, Result: "result"}, {ID: refused, Height: 1, Refusal: "refusal"}} {
		if got := a.outcome(want.ID); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	if got, err := a.Hash(t.Context(), 1); got != running || err != nil {
		t.Errorf("got the hash %s, %v, want %s", got, err, running)
	}
	w.final("a")
	a.want(2, "a=6")
}
