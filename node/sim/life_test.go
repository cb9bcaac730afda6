package sim

import (
	"bytes"
	"encoding/json/v2"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// life is a closed group of four validators over ten years. Its operators follow the
// manual; life_actions_test.go and life_years_test.go have what they do. This file has what must hold meanwhile.
type life struct {
	*Sim
	*organisations // nil on a chain without them

	team       []*Node // the present validators
	owner      *Node
	retired    []*Node
	stranger   *Node
	damaged    *Node // has lost data, and does not vote again yet
	backup     *vfs.MemFS
	backedUp   []*Node         // the team at that time
	export     [2]bytes.Buffer // blocks and finality
	recoveries []chain.Recovery
	files      map[chain.Hash]*recovery.File // of those that gave up blocks, by their block

	final   map[uint64]chain.Hash
	checked map[*follower]int // final blocks of each
	votes   map[voteSlot][]chain.Vote
	lines   map[string]bool               // of the files of votes, read already
	holders map[chain.Hash]map[*Node]bool // of each record, the surviving disks that had it
	made    map[chain.Hash]time.Time      // of each record, by a right clock
	slowest time.Duration                 // return of finality

	years
}

// voteSlot has the votes that can contradict each other.
type voteSlot struct {
	from                 chain.Address
	recovery, seq, round uint64
}

var lifeDebug = flag.Bool("life-debug", false, "print the logs of the nodes of TestLifeOfAConsortium, and of the tests of links")

func TestLifeOfAConsortium(t *testing.T) {
	tier.Need(t, tier.Simulation)
	seeds, actions := tier.Size(3, 6, 50), tier.Size(40, 100, 100)
	for seed := range seeds {
		for _, mode := range modesFor(seed) {
			t.Run(fmt.Sprint(seed, "/", mode), func(t *testing.T) {
				if mode != adopting { // which has both versions of the rules
					tier.Need(t, tier.Long)
				}
				synctest.Test(t, func(t *testing.T) { foundConsortium(t, uint64(seed), mode).live(mode, actions) })
			})
		}
	}
}

func (l *life) live(mode rulesMode, actions int) {
	founded := time.Now()
	for i := range actions {
		if mode == pairRules && i == 0 || mode == adopting && i == actions/2 {
			l.settle()
			l.awaitFinal("the adoption", l.sendAdoption(l.pick(l.team)))
		}
		l.act()
		l.pass(l.rng.IntN(5))
		between := actions / len(stoppedMonths)
		if (i+1)%between == 0 {
			l.monthsPass(stoppedMonths[i/between])
		}
	}
	l.awayNodesReturn(0)
	l.requireWell()
	l.requireRecordsOnce()
	l.requireNames()
	l.requireDates()
	l.requireProofMeasured(l.team[0])
	if hasPairs(l.team[0]) != (mode != slotRules) {
		l.t.Errorf("the ledger ends under rules %d", l.team[0].Ledger().RulesVersion())
	}
	l.t.Logf("%.1f years, %d records in %d blocks, %d keys, %d recoveries; finality returned within %v; %d returns by address and %d by invitation",
		float64(time.Since(founded))/float64(year), len(l.holders), l.Height(), len(l.Nodes)-1, len(l.recoveries), l.slowest, l.returnsByAddress, l.returnsByInvitation)
	if l.cfg.Seed%3 != 0 {
		l.endLedger()
	}
}

// foundConsortium starts with four validators or, for every other seed, with one that adds the others.
// Two of five chains have organisations.
func foundConsortium(t *testing.T, seed uint64, mode rulesMode) *life {
	cfg := scheduleConfig(2 * time.Second)
	mode.qualify(&cfg)
	cfg.Seed, cfg.Nodes, cfg.Validators, cfg.Log = seed, 0, []int{4, 1}[seed%2], slog.LevelError+1 // retired keys log their own conflict
	if *lifeDebug {
		cfg.Log = slog.LevelDebug
	}
	var named *organisations
	if seed%5 == 1 || seed%5 == 4 {
		named = foundOrganisations(&cfg.Chain)
	}
	l := &life{
		organisations: named,
		Sim:           New(t, cfg), final: map[uint64]chain.Hash{}, checked: map[*follower]int{}, lines: map[string]bool{},
		votes: map[voteSlot][]chain.Vote{}, holders: map[chain.Hash]map[*Node]bool{},
		files: map[chain.Hash]*recovery.File{}, made: map[chain.Hash]time.Time{},
	}
	l.owner = l.addNode()
	l.team = []*Node{l.owner}
	l.connect(l.owner, chain.Hash{})
	for len(l.team) < cfg.Validators {
		l.addMember()
	}
	l.settle()
	l.pass(20) // a sole founder signs decisions that its key can later contradict
	l.fillTeam()
	l.stranger = l.addNode()
	l.strangerDials()
	l.makeBackup()
	l.makeExport()
	l.leaveForYears()
	return l
}

func (l *life) running() []*Node {
	return slices.DeleteFunc(slices.Clone(l.team), func(n *Node) bool { return n.Node == nil })
}

// pass lets seconds pass, each with a record, and checks what must always hold.
func (l *life) pass(seconds int) {
	for range seconds {
		if running := l.running(); len(running) > 0 {
			n := l.pick(running)
			if l.organisations == nil {
				l.noteRecord(l.Record(n.Index), n)
			} else if id, ok := l.recordAsWriter(n); ok {
				l.noteRecord(id, n)
			}
		}
		time.Sleep(time.Second)
	}
	l.check()
}

func (l *life) noteRecord(id chain.Hash, n *Node) {
	l.holders[id], l.made[id] = map[*Node]bool{n: true}, time.Now()
}

func (l *life) check() {
	synctest.Wait()
	for _, n := range l.team {
		l.checkFinal(n)
		l.checkVotes(n)
	}
	for _, n := range l.running() {
		if conflict := n.finality().Conflict; conflict != nil {
			l.t.Fatalf("%s halts: %v", n, conflict)
		}
		for id, holders := range l.holders {
			if holders[n] {
				continue
			}
			if _, err := n.Node.Store().Transaction(id); err == nil { // a relayed one in the pool is not synced
				holders[n] = true
			}
		}
	}
	if s := l.stranger; s != nil && (s.Ledger().Tip().Tip.Height > 0 || len(s.Network().NodesAndReaders()) > 0) {
		l.t.Fatalf("a stranger is connected to %v, and has %d blocks", s.Network().NodesAndReaders(), s.Ledger().Tip().Tip.Height)
	}
}

func (l *life) checkFinal(n *Node) {
	hashes, err := n.follower.finalChain()
	if err != nil {
		l.t.Fatalf("%s: %v", n, err)
	}
	for height := uint64(l.checked[n.follower]); height < uint64(len(hashes)); height++ {
		if other, ok := l.final[height]; ok && other != hashes[height] {
			l.t.Fatalf("two final blocks of height %d: %s, and %s at %s", height, other, hashes[height], n)
		}
		l.final[height] = hashes[height]
	}
	l.checked[n.follower] = len(hashes)
}

// checkVotes compares the votes on a disk with all earlier ones. Nodes themselves notice only
// contradictions in the decision under way.
func (l *life) checkVotes(n *Node) {
	f, err := n.disk.Open(dataDir + "/" + finalizer.VoteFileName)
	if err != nil {
		return
	}
	defer f.Close()
	for line := range bytes.Lines(must(io.ReadAll(f))) {
		if l.lines[string(line)] {
			continue
		}
		l.lines[string(line)] = true
		var r finalizer.Record
		must(0, json.Unmarshal(line, &r))
		for _, v := range r.Votes {
			slot := voteSlot{v.From, r.Recovery, v.Seq, v.Round}
			if slices.ContainsFunc(l.votes[slot], func(o chain.Vote) bool { return v.Contradicts(&o) }) {
				l.t.Fatalf("%s contradicts itself in decision %d, round %d", v.From, v.Seq, v.Round)
			}
			l.votes[slot] = append(l.votes[slot], v)
		}
	}
}

// destroy switches a node off whose chain is about to be lost. Records that only it had are excused.
func (l *life) destroy(n *Node) {
	l.check()
	if n.Node != nil {
		l.Crash(n)
	}
	if l.organisations != nil {
		delete(l.inUse, n)
	}
	for id, holders := range l.holders {
		if delete(holders, n); len(holders) == 0 {
			delete(l.holders, id)
		}
	}
}

func (l *life) requireRecordsOnce() {
	n, times, height := l.team[0], map[chain.Hash]int{}, uint64(1)
	l.await("every record in a final block", time.Minute, func() bool {
		for ; height <= n.Ledger().Final().Height; height++ {
			for _, tx := range must(n.Node.Store().Block(must(n.Node.Store().HashAt(height)))).Transactions {
				if times[tx.ID()]++; times[tx.ID()] > 1 {
					l.t.Fatalf("transaction %s is there twice", tx.ID())
				}
			}
		}
		for id := range l.holders {
			if times[id] == 0 {
				return false
			}
		}
		return true
	})
}

// bringBack starts these validators, connects them, and requires that finality returns in time.
func (l *life) bringBack(nodes []*Node) {
	var numbers []int
	for _, n := range l.Nodes {
		if slices.Contains(nodes, n) || !slices.Contains(l.team, n) {
			numbers = append(numbers, n.Index)
		}
	}
	l.Partition(numbers)
	for _, n := range nodes {
		if n.Node == nil {
			l.Restart(n)
		}
	}
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return n == l.damaged })
	l.slowest = max(l.slowest, l.awaitNewFinal(10*time.Second+2*l.interval(), voters...))
}

// settle ends all faults.
func (l *life) settle() {
	l.bringBack(l.team)
	l.Heal()
	if n := l.damaged; n != nil {
		last := l.Height()
		l.await(fmt.Sprint("votes of ", n), time.Minute, func() bool {
			f := n.finality()
			return f.Validates && f.Silent == "" && f.Final.Height > last
		})
	}
	l.damaged = nil
	l.addWriters()
	l.check()
}
