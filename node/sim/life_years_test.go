package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/joining"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node"
)

const (
	month = year / 12
	// maxSideBytes and maxSideFiles bound what a node keeps beside its store.
	maxSideBytes = 256 << 10
	maxSideFiles = 24
)

// stoppedMonths says for how long all nodes are stopped each time. That adds up to ten years.
var stoppedMonths = [...]int{5, 19, 1, 14, 9, 26, 3, 11, 25, 7}

// years is what a life keeps for longer than a fault lasts.
type years struct {
	away     []absence
	receipts map[chain.Hash][]byte // as they were first handed out, by the id of their record

	returnsByAddress, returnsByInvitation int
}

// absence is a member that is switched off. It is no validator, so the ledger goes on without it.
type absence struct {
	*Node
	until  time.Time
	backup *vfs.MemFS // from which it returns, or nil if it keeps its disk
}

// monthsPass stops all nodes for some months, and starts them again one after the other.
func (l *life) monthsPass(months int) {
	l.settle()
	l.requireRecordsOnce() // A record that waits for months would expire.
	for _, n := range l.Running() {
		l.Leave(n)
	}
	l.logf("%d months pass", months)
	time.Sleep(time.Duration(months) * month)
	for _, i := range l.rng.Perm(len(l.team)) {
		l.Restart(l.team[i])
		time.Sleep(time.Duration(l.rng.IntN(3000)) * time.Millisecond)
	}
	l.strangerDials()
	l.awayNodesReturn(time.Now().Unix())
	l.requireWell()
}

func (l *life) changeOwner() {
	l.settle()
	l.nameOwner(l.pick(l.others(l.owner)))
}

// leaveForYears adds a member, and switches it off for up to eight years.
func (l *life) leaveForYears() {
	l.settle()
	n := l.addMember()
	l.team = l.others(n)
	a := absence{Node: n, until: time.Now().Add(time.Duration(1+l.rng.IntN(8)) * year)}
	if l.rng.IntN(2) == 0 {
		a.backup = vfs.NewMem()
		l.awaitComplete(n)
		must(n.Node.Backup(l.t.Context(), "/backup", nil))
		must(vfs.Clone(n.disk, a.backup, "/backup", "/copy"))
	}
	l.Leave(n)
	l.away = append(l.away, a)
}

// awayNodesReturn starts the members whose absence is over at a time in Unix seconds, or all for 0. The operator of each
// knows only the address of the newest validator. Once a member has caught up, it leaves again.
func (l *life) awayNodesReturn(now int64) {
	l.settle()
	for i, a := range l.away {
		if now != 0 && a.until.Unix() > now {
			continue
		}
		n := a.Node
		l.logf("%s returns, from a backup: %t", n, a.backup != nil)
		if a.backup != nil {
			n.loseDisk()
			must(0, n.disk.RemoveAll("/copy"))
			must(vfs.Clone(a.backup, n.disk, "/copy", "/copy"))
			must(node.Restore(l.t.Context(), n.disk, "/copy", dataDir, nil))
		}
		l.adoptRecoveries(n)
		trusted, newest := l.trusted(n), l.team[len(l.team)-1]
		n.configure = func(cfg *node.Config) {
			cfg.Trust, cfg.Bootstrap, cfg.MineAlone = trusted, []string{newest.Addr()}, false
		}
		l.Restart(n)
		l.followAdvice(n)
		final := newest.Ledger().Final().Seq
		l.await(fmt.Sprint("the list and the chain at ", n), time.Minute, func() bool {
			list, current := n.Node.Admission().Members().Document(), l.owner.Node.Admission().Members().Document()
			return list.Signature == current.Signature && n.Ledger().Final().Seq >= final
		})
		l.checkFinal(n)
		l.requireNoWarning(n)
		l.Leave(n)
		l.away[i].until = time.Now().Add(time.Duration(3+l.rng.IntN(8)) * year)
	}
}

// followAdvice waits until a node that has returned is connected, and does what it advises if it cannot connect.
func (l *life) followAdvice(n *Node) {
	isConnected := func() bool { return len(n.Network().NodesAndReaders()) > 0 }
	advises := func(fix string) bool {
		return slices.ContainsFunc(n.Node.MissingPeers(), func(m bootstrap.MissingPeer) bool { return strings.Contains(m.Fix, fix) })
	}
	l.await(fmt.Sprint("a peer or advice at ", n), time.Minute, func() bool {
		return isConnected() || advises(problems.NewInvitation) || advises(problems.ForgetList)
	})
	if advises(problems.ForgetList) {
		l.logf("%s forgets its list", n)
		l.Leave(n)
		must(0, n.disk.Remove(dataDir+"/members.json"))
		l.Restart(n)
		l.await(fmt.Sprint("a peer at ", n), time.Minute, isConnected)
	}
	if isConnected() {
		l.returnsByAddress++
		return
	}
	l.logf("%s needs an invitation", n)
	l.returnsByInvitation++
	l.Leave(n)
	l.join(n, l.rules.Genesis().Hash)
	l.Restart(n)
	l.await(fmt.Sprint("a peer at ", n), time.Minute, isConnected)
}

// join does what lp2pnode invite does at the owner, and lp2pnode join at a stopped node. known is the genesis hash of
// the node's chain, or zero if it has none.
func (l *life) join(n *Node, known chain.Hash) {
	text, _, _, err := l.owner.Node.Admission().Invite(time.Hour, 1)
	token := must(invite.Parse(must(text, err)))
	cfg := n.config()
	cfg.DataDir = dataDir
	must(joining.Accept(l.t.Context(), cfg, token, known))
}

// requireWell checks what must hold whenever all validators are back.
func (l *life) requireWell() {
	l.settle()
	for _, n := range l.team { // The operators remove the addresses of nodes that have left from their settings.
		n.configure = withBootstrap(n.configure, addrsOf(l.others(n)))
		must(0, n.Node.Reload(n.config()))
	}
	l.pass(2)
	l.requireRecordsOnce()
	l.requireReceipts()
	for _, n := range l.team {
		l.requireNoWarning(n)
		l.requireSmallFiles(n)
	}
}

func withBootstrap(configure func(*node.Config), entries []string) func(*node.Config) {
	return func(cfg *node.Config) {
		configure(cfg)
		cfg.Bootstrap = entries
	}
}

// requireReceipts verifies all receipts of earlier years against the genesis and today's chain, and keeps the new ones.
func (l *life) requireReceipts() {
	n := l.pick(l.team)
	l.awaitNewFinal(time.Minute, l.team...) // A receipt needs a final block after that of its record.
	if l.receipts == nil {
		l.receipts = map[chain.Hash][]byte{}
	}
	for id := range l.holders {
		if l.receipts[id] == nil {
			l.receipts[id] = must(n.Ledger().Receipt(id)).Canonical()
		}
	}
	var recoveries []chain.Hash
	for _, r := range l.recoveries {
		recoveries = append(recoveries, r.Hash())
	}
	for id, raw := range l.receipts {
		r := must(chain.DecodeReceipt(raw))
		err := l.rules.VerifyFinality(r, recoveries...)
		today := must(n.Ledger().Receipt(id)).Header
		if err != nil || chain.NewTransaction(r.Transaction).ID() != id || today.Signature != r.Header.Signature {
			l.t.Fatalf("the receipt of %s in block %d does not hold any more: %v", id, r.Header.Height, err)
		}
	}
}

// requireProofMeasured compares the metric that announces the largest receipt with the real proof of finality.
func (l *life) requireProofMeasured(n *Node) {
	var want int
	for _, h := range must(n.Node.Store().Finality().Handovers(0, math.MaxInt)) {
		want += len(must(canonical.Marshal(h))) + len(",")
	}
	l.await("the size of the proof in the metrics", 2*time.Minute, func() bool {
		for _, family := range must(n.Node.Metrics().Gather()) {
			if family.GetName() == "lp2pnode_limit_used_ratio" {
				first := family.GetMetric()[0] // They are sorted by their labels.
				return first.GetLabel()[0].GetValue() == "finality_proof" && first.GetGauge().GetValue() == float64(want)/chain.MaxReceiptBytes
			}
		}
		return false
	})
}

func (l *life) requireNoWarning(n *Node) {
	var found []node.Check
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		found = slices.DeleteFunc(slices.Concat(n.Node.Checks(), n.Node.Warnings()), func(c node.Check) bool { return c.OK })
		if len(found) == 0 {
			return
		}
	}
	l.t.Fatalf("%s still warns: %+v", n, found)
}

func (l *life) requireSmallFiles(n *Node) {
	var total int64
	sizes := map[string]int64{}
	for _, name := range must(n.disk.List(dataDir)) {
		if info, err := n.disk.Stat(dataDir + "/" + name); err == nil && name != "chain" { // A temporary file may be gone.
			sizes[name] = info.Size()
			total += info.Size()
		}
	}
	if total > maxSideBytes || len(sizes) > maxSideFiles {
		l.t.Fatalf("%s keeps too much beside its store: %v", n, sizes)
	}
}
