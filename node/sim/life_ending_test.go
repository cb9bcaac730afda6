package sim

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node"
)

// endLedger is the last act of some lives. The operators vote during a partition, keep one node, and
// restore its backup under another key ten years later.
func (l *life) endLedger() {
	l.logf("the end")
	l.settle()
	l.split()
	l.voteToEnd(l.team...)
	time.Sleep(5 * time.Second)
	l.Heal()
	l.await("the end", 3*time.Minute, func() bool {
		l.voteToEnd(l.team...)
		return each(l.team, hasEnded)()
	})
	last := l.requireEnd(l.team...)
	l.check()

	keeper := l.pick(l.team)
	l.awaitComplete(keeper)
	must(keeper.Node.Backup(l.t.Context(), "/archive", nil))
	for _, n := range l.Running() {
		l.Leave(n)
	}
	time.Sleep(10 * year)
	heir := l.addHeir()
	must(vfs.Clone(keeper.disk, heir.disk, "/archive", "/archive"))
	must(node.Restore(l.t.Context(), heir.disk, "/archive", dataDir, nil))
	for _, n := range []*Node{keeper, heir} {
		l.Restart(n)
		time.Sleep(90 * time.Second) // Most warnings wait for a minute.
		l.requireArchive(n, last)
		l.Leave(n)
	}
}
