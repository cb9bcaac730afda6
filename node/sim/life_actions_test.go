package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
)

type action struct {
	name   string
	weight int
	do     func()
}

// act does one thing that operators do, or that happens to them.
func (l *life) act() {
	actions := []action{
		{"partition", 6, l.split},
		{"heal", 3, l.Heal},
		{"power cut", 6, l.cutPower},
		{"a quorum returns", 6, l.quorumReturns},
		{"backup", 3, l.makeBackup},
		{"export", 2, l.makeExport},
		{"lost chain", 3, func() { l.rebuild((*Node).loseChain) }},
		{"lost disk", 3, func() { l.rebuild((*Node).loseDisk) }},
		{"replace a validator", 1, func() { l.replace(l.pick(l.team), false) }},
		{"lost owner", 1, func() { l.replace(l.owner, true) }},
		{"change of the owner", 1, l.changeOwner},
		{"a member leaves for years", 2, l.leaveForYears},
		{"start a retired key", 2, l.startRetired},
		{"recovery", 1, l.recover},
		{"damaged disk", 4, l.damageDisk},
		{"one clock leaps", 4, l.oneClockLeaps},
		{"all clocks leap", 2, l.allClocksLeap},
	}
	actions = append(actions, l.organisationActions()...)
	for {
		if a := actions[l.rng.IntN(len(actions))]; l.rng.IntN(6) < a.weight {
			l.logf("%s", a.name)
			a.do()
			return
		}
	}
}

func (l *life) pick(nodes []*Node) *Node { return nodes[l.rng.IntN(len(nodes))] }

func (l *life) others(n *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(l.team), func(o *Node) bool { return o == n })
}

func (l *life) split() {
	var group []int
	for _, i := range l.rng.Perm(len(l.team))[:1+l.rng.IntN(2)] {
		group = append(group, l.team[i].Index)
	}
	l.Partition(group)
}

func (l *life) cutPower() {
	time.Sleep(time.Until(time.Now().Truncate(l.interval()).Add(l.interval())) + time.Duration(l.rng.IntN(3000))*time.Microsecond) // amid the votes
	for _, n := range l.running() {
		if l.rng.IntN(3) == 0 {
			l.Crash(n)
		}
	}
}

func (l *life) quorumReturns() { l.bringBack(l.others(cmp.Or(l.damaged, l.pick(l.team)))) }

// healthy returns a running validator that has lost nothing.
func (l *life) healthy() *Node {
	n := l.pick(l.others(l.damaged))
	if n.Node == nil {
		l.Restart(n)
	}
	return n
}

func (l *life) makeBackup() {
	n := l.healthy()
	l.awaitComplete(n)
	must(n.Node.Backup(l.t.Context(), "/backup", nil))
	l.backup, l.backedUp = vfs.NewMem(), slices.Clone(l.team)
	must(vfs.Clone(n.disk, l.backup, "/backup", "/copy"))
	must(0, n.disk.RemoveAll("/backup"))
	must(0, must(n.disk.OpenDir("/")).Sync())
}

func (l *life) makeExport() {
	l.export = [2]bytes.Buffer{}
	n := l.healthy()
	synctest.Wait()
	l.awaitComplete(n)
	must(0, n.Node.Export(l.t.Context(), &l.export[0], &l.export[1], nil))
}

// trusted returns the newest final block that an operator other than that of n can name.
func (l *life) trusted(n *Node) (hash chain.Hash) {
	most := 1
	for _, other := range l.others(n) {
		if hashes := must(other.follower.finalChain()); len(hashes) > most {
			most, hash = len(hashes), hashes[len(hashes)-1]
		}
	}
	return hash
}

// connect starts a member with the addresses of the others.
func (l *life) connect(n *Node, trusted chain.Hash) { l.connectAs(n, trusted, true) }

func (l *life) connectAs(n *Node, trusted chain.Hash, membersOnly bool) {
	n.configure = func(cfg *node.Config) {
		cfg.MembersOnly, cfg.Trust, cfg.Bootstrap, cfg.MineAlone = membersOnly, trusted, addrsOf(l.others(n)), false
	}
	l.Restart(n)
	synctest.Wait()
}

func (l *life) adoptRecoveries(n *Node) {
	for _, r := range l.recoveries {
		if f := l.files[r.Block]; f != nil {
			must(0, n.tryAdopt(f))
			continue
		}
		n.edit(func(d *node.Directory) error {
			if r.Seq <= d.Ledger().Final().Seq {
				return nil
			}
			return d.Recover(r)
		})
	}
}

// rebuild loses data of a validator in whatever state the network is. Its operator restores the last
// backup, imports the last export, or starts it as it is.
func (l *life) rebuild(lose func(*Node)) {
	if l.damaged != nil { // four validators stand the loss of one
		l.settle()
	}
	n, way := l.pick(l.team), []string{"restore", "import", "sync"}[l.rng.IntN(3)]
	l.logf("%s: %s", n, way)
	l.destroy(n)
	lose(n)
	switch l.damaged = n; way {
	case "restore":
		must(0, n.disk.RemoveAll("/copy"))
		must(vfs.Clone(l.backup, n.disk, "/copy", "/copy"))
		must(node.Restore(l.t.Context(), n.disk, "/copy", dataDir, nil))
	case "import":
		options := ledger.ImportOptions{Finality: bytes.NewReader(l.export[1].Bytes())}
		for _, r := range l.recoveries {
			options.Recoveries = append(options.Recoveries, r.Hash())
		}
		n.edit(func(d *node.Directory) error {
			result, err := d.Import(l.t.Context(), bytes.NewReader(l.export[0].Bytes()), options)
			if errors.Is(err, chain.ErrFuture) && result.MissingFinal.Height == 0 {
				return nil // the export ends with a block of a wrong clock, which never became final
			}
			return err
		})
	}
	l.adoptRecoveries(n)
	var trusted chain.Hash
	if len(l.retired) > 0 {
		trusted = l.trusted(n)
	}
	l.connectAs(n, trusted, way != "restore") // a backup knows that the group is closed
	if way == "restore" && !slices.ContainsFunc(l.others(n), func(o *Node) bool { return slices.Contains(l.backedUp, o) }) {
		l.bringBack(l.others(n)) // It admits none of today's nodes, so its operator needs their help.
		l.Heal()
		l.followAdvice(n)
	}
	l.strangerDials()
}

// strangerDials lets a node that is no member try all validators.
func (l *life) strangerDials() {
	if l.stranger.Node != nil {
		l.Leave(l.stranger)
	}
	l.stranger.entries = addrsOf(l.team)
	l.Restart(l.stranger)
}

// addMember takes turns between the manual's two ways: an invitation, and lp2pnode member add.
func (l *life) addMember() *Node {
	n := l.addNode()
	if n.Index%2 == 0 {
		l.join(n, chain.Hash{})
	} else {
		must(0, l.owner.Node.Admission().Members().Add(n.address()))
	}
	l.adoptRecoveries(n)
	l.team = append(l.team, n)
	trusted := l.trusted(n)
	l.connect(n, trusted)
	l.await(fmt.Sprint("the list and the chain at ", n), time.Minute, func() bool {
		return n.Node.Admission().Members().Document() != nil && n.Ledger().Final().Seq >= l.owner.Ledger().Final().Seq
	})
	return n
}

func (l *life) addValidator() {
	n := l.addMember()
	l.setPower(l.team, n, 1)
}

func (l *life) fillTeam() {
	for len(l.team) < 4 {
		l.addValidator()
	}
}

// retire switches a validator off for good. It stays on the list of members.
func (l *life) retire(n *Node) {
	l.destroy(n)
	l.team, l.retired = l.others(n), append(l.retired, n)
}

// keepAnOwner lets the validators name a new owner if the old one is gone.
func (l *life) keepAnOwner() {
	if slices.Contains(l.team, l.owner) {
		return
	}
	l.nameOwner(l.pick(l.team))
}

func (l *life) nameOwner(owner *Node) {
	l.owner = owner
	for _, n := range l.team {
		must(0, n.Node.Admission().NominateOwner(l.owner.address()))
	}
	l.await("a new owner", time.Minute, each(l.team, func(n *Node) bool { return n.Node.Admission().Members().Document().Owner == l.owner.address() }))
}

// replace adds a validator and removes another, which runs meanwhile unless it is lost.
func (l *life) replace(old *Node, lost bool) {
	l.settle()
	if lost {
		l.retire(old)
		l.keepAnOwner()
	}
	l.addValidator()
	l.setPower(l.others(old), old, 0)
	if !lost {
		l.retire(old)
		l.keepAnOwner()
	}
}

// startRetired starts the key of a former validator on an empty disk, first alone and then connected.
func (l *life) startRetired() {
	if len(l.retired) == 0 {
		return
	}
	n := l.pick(l.retired)
	if founder := l.Nodes[0]; slices.Contains(l.retired, founder) && l.rng.IntN(2) == 0 {
		n = founder
	}
	n.loseDisk()
	for _, entries := range [][]string{nil, addrsOf(l.team)} {
		n.configure = func(cfg *node.Config) {
			if cfg.Bootstrap = entries; entries == nil {
				cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/1", n.Machine.Addr())} // where nobody dials it
			}
			cfg.MembersOnly = entries != nil
		}
		l.Restart(n)
		l.pass(5)
		l.Leave(n)
	}
}

// recover loses two validators for good. The others adopt a recovery one after the other.
func (l *life) recover() {
	l.settle()
	l.retire(l.pick(l.team))
	l.retire(l.pick(l.team))
	a, b := l.team[0], l.team[1]
	l.pass(3)
	l.await("a block that waits", time.Minute, func() bool { return a.Ledger().Tip().Tip.Height > a.Ledger().Final().Height })
	tip := a.Ledger().Tip().Tip
	l.recoveries = append(l.recoveries, chain.Recovery{
		Block: tip.Hash, Height: tip.Height, Seq: a.Ledger().Final().Seq + 1, Validators: chain.Validators{a.address(): 1, b.address(): 1},
	})
	for _, n := range l.team {
		l.pass(l.rng.IntN(8))
		l.Leave(n)
		l.adoptRecoveries(n)
		l.Restart(n)
	}
	l.settle()
	l.keepAnOwner()
	l.fillTeam()
}

// awaitComplete waits until a node that has just joined or returned has fetched its certificates, and can be copied.
func (l *life) awaitComplete(n *Node) {
	l.await("a complete chain", time.Minute, func() bool { return n.Node.Incomplete() == nil })
}
