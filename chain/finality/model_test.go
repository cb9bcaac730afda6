package finality

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The model plays random schedules of one decision: votes are lost, repeated and late, clocks
// run apart, validators restart with what they saved, and liars with less than a third of the
// power say what they like. Then the network is well again, but the liars go on. With dates,
// some blocks are backdated, and others come too late for some validators.
type model struct {
	variant
	rng        *rand.Rand
	reach      float64 // the probability that a vote arrives
	validators chain.Validators
	seq        uint64
	nodes      []*modelNode
	blocks     []chain.Candidate // that can be executed; new ones are appended
	decided    map[chain.Candidate]bool
	backdated  map[chain.Candidate]bool // late for every honest validator

	asksInTurn   bool          // the validators too, as nodes do; safety and liveness must not need it
	contradicted bool          // an honest validator has; only checked if the variant summarizes
	took         time.Duration // from the end of the trouble until all had decided
}

type modelNode struct {
	*Decision
	lies   bool
	now    time.Time
	saved  []chain.Vote
	disk   modelDisk // in place of saved, if the variant summarizes
	inbox  []chain.Vote
	blocks map[chain.Candidate]bool // executed
	timely map[chain.Candidate]bool // of the blocks that it has got since its start
}

// modelDisk is the last result of Durable.
type modelDisk struct {
	progress Progress
	votes    []chain.Vote
}

// variant is a way to break the rules. The model must notice each.
type variant struct {
	name string
	want error
	from uint64 // a schedule soon after this one notices it

	adapts bool // its rounds, to a random idea of who is active; this breaks no rule

	dates         bool // blocks can be late; this breaks no rule
	ignoresDates  bool // when it notarizes
	alwaysTimely  bool // demands it of a block with a quorum too
	noFreshBlocks bool // after the trouble

	summarizes  bool             // its votes from round 1 on, and sometimes all restart; this breaks no rule
	changesDisk func(*modelDisk) // before a restart
	owesNoSkips bool             // to peers in rounds that it has summarized

	manyLiars    bool                                 // with a third of the power or more
	forgetsVotes bool                                 // after a restart
	forgetsBasis bool                                 // after a restart
	executesAll  bool                                 // even invalid blocks
	countsOnce   bool                                 // each validator in each step and round
	rule         func(d *Decision) (chain.Vote, bool) // comes before the right rules
}

var (
	errTwoBlocks     = errors.New("two blocks are final")
	errInvalidBlock  = errors.New("an invalid block is final")
	errBackdated     = errors.New("a backdated block is final")
	errContradiction = errors.New("an honest validator contradicts itself")
	errNoDecision    = errors.New("no decision although the network is well")
)

var variants = []variant{
	{name: "notarizes late blocks", want: errBackdated, dates: true, ignoresDates: true},
	{name: "rejects a late block that has a quorum", want: errNoDecision, dates: true, alwaysTimely: true},
	{name: "makes no block on a late tip", want: errNoDecision, dates: true, noFreshBlocks: true},
	{name: "takes all earlier rounds as skipped", want: errTwoBlocks, from: 122, summarizes: true, changesDisk: func(d *modelDisk) {
		d.progress.SkippedFrom = 0
		d.votes = slices.DeleteFunc(d.votes, func(v chain.Vote) bool { return v.Round < d.progress.Round && v.Step == chain.Notarize })
	}},
	{name: "returns to rounds that it has summarized", want: errContradiction, summarizes: true, changesDisk: func(d *modelDisk) { d.progress = Progress{} }},
	{name: "forgets the latest quorum", want: errNoDecision, summarizes: true, changesDisk: func(d *modelDisk) {
		if !slices.ContainsFunc(d.votes, func(v chain.Vote) bool { return v.Step == chain.Finalize }) {
			d.votes = slices.DeleteFunc(d.votes, func(v chain.Vote) bool { return v.Round < d.progress.Round })
		}
	}},
	{name: "leaves peers in rounds that it has summarized", want: errNoDecision, summarizes: true, owesNoSkips: true},
	{name: "a third lies", want: errTwoBlocks, from: 290, manyLiars: true},
	{name: "forgets its votes", want: errTwoBlocks, forgetsVotes: true},
	{name: "forgets the quorum behind a finalize vote", want: errNoDecision, from: 325, forgetsBasis: true},
	{name: "votes for blocks that it has not executed", want: errInvalidBlock, from: 180, executesAll: true},
	{name: "counts one vote of a liar", want: errNoDecision, from: 35, countsOnce: true},
	{name: "notarizes each new tip", want: errTwoBlocks, from: 255, rule: func(d *Decision) (chain.Vote, bool) {
		known := d.rounds[0].voteSet(chain.Notarize, d.tip).has(d.me)
		return d.newVote(chain.Notarize, d.tip), d.round == 0 && d.tip != chain.Candidate{} && !known
	}},
	{name: "finalizes although it skipped", want: errTwoBlocks, from: 1755, rule: func(d *Decision) (chain.Vote, bool) {
		r := d.rounds[d.round]
		b := r.quorum(chain.Notarize)
		if b == nil || r.voted(d.me, chain.Finalize) || !d.executed(b.vote.Candidate()) {
			return chain.Vote{}, false
		}
		return d.newVote(chain.Finalize, b.vote.Candidate()), true
	}},
	{name: "skips although it finalized", want: errTwoBlocks, from: 55, rule: func(d *Decision) (chain.Vote, bool) {
		return d.newVote(chain.Skip, chain.Candidate{}), d.timedOut && !d.rounds[d.round].voted(d.me, chain.Skip)
	}},
	{name: "notarizes any block of the leader", want: errTwoBlocks, from: 685, rule: func(d *Decision) (chain.Vote, bool) {
		for _, c := range d.proposals() {
			if !d.rounds[d.round].voted(d.me, chain.Notarize) && d.executed(c) {
				return d.newVote(chain.Notarize, c), true
			}
		}
		return chain.Vote{}, false
	}},
	{name: "prefers its own tip as the leader", want: errNoDecision, rule: func(d *Decision) (chain.Vote, bool) {
		leads := d.round > 0 && d.validators.Owner(d.seq+d.round) == d.me && d.tip != chain.Candidate{}
		return d.newVote(chain.Notarize, d.tip), leads && !d.rounds[d.round].voted(d.me, chain.Notarize)
	}},
}

func newModel(seed uint64, v variant) *model {
	m := &model{variant: v, rng: rand.New(rand.NewPCG(seed, 0)), validators: chain.Validators{}, decided: map[chain.Candidate]bool{}}
	m.backdated = map[chain.Candidate]bool{}
	m.reach, m.seq = 0.2+0.7*m.rng.Float64(), 1+m.rng.Uint64N(1000)
	m.addBlock()
	m.addBlock()
	equal := m.rng.IntN(2) == 0
	sizes := []int{1, 2, 3, 4, 4, 4, 4, 5, 6, 7}
	for i := range sizes[m.rng.IntN(len(sizes))] {
		power := uint64(1)
		if !equal {
			power += m.rng.Uint64N(5)
		}
		m.validators[modelAddress(i)] = power
	}
	total, lying := m.validators.Total(), uint64(0)
	for i := range len(m.validators) {
		n := &modelNode{now: time.Unix(1e9, 0), blocks: map[chain.Candidate]bool{}}
		m.nodes = append(m.nodes, n)
		power := m.validators[modelAddress(i)]
		if n.lies = 3*(lying+power) < total || m.manyLiars && 3*lying < total; n.lies {
			lying += power
		}
		m.restart(i)
	}
	return m
}

func modelAddress(i int) chain.Address { return chain.AddressOf([]byte(fmt.Sprintf("%032d", i))) }

// addBlock adds a block that does not stand on the others.
func (m *model) addBlock() {
	n := len(m.blocks) + 1
	m.blocks = append(m.blocks, chain.Candidate{Block: chain.Hash{byte(n), byte(n >> 8)}, Height: uint64(n)})
	m.backdated[m.blocks[n-1]] = m.dates && m.rng.IntN(4) == 0
}

// restart starts a validator with what it has on disk.
func (m *model) restart(i int) {
	n := m.nodes[i]
	n.Decision = NewDecision(modelAddress(i), m.validators, m.seq, func(c chain.Candidate) bool {
		return n.blocks[c] && (n.timely[c] || !m.alwaysTimely) || m.executesAll
	})
	n.timely = map[chain.Candidate]bool{}
	if m.dates && !m.ignoresDates {
		n.SetTimely(func(c chain.Candidate) bool { return n.timely[c] })
	}
	if m.adapts {
		active := map[chain.Address]bool{}
		for k := range len(m.validators) {
			active[modelAddress(k)] = m.rng.IntN(4) > 0
		}
		n.SetActive(func(a chain.Address) bool { return active[a] })
	}
	switch {
	case m.summarizes:
		if m.changesDisk != nil {
			m.changesDisk(&n.disk)
		}
		n.summarizeFrom = 1
		n.Restore(n.disk.votes...)
		n.Resume(n.disk.progress)
	case !m.forgetsVotes:
		n.Restore(n.saved...)
	}
	n.inbox = nil
	m.execute(n, m.pick())
}

func (m *model) pick() chain.Candidate { return m.blocks[m.rng.IntN(len(m.blocks))] }

func (m *model) execute(n *modelNode, tip chain.Candidate) {
	m.receive(n, tip, !m.dates || m.rng.IntN(4) > 0)
	n.SetTip(tip)
}

// receive gives a validator a block. Its first arrival decides whether it is timely.
func (m *model) receive(n *modelNode, c chain.Candidate, quickly bool) {
	if _, known := n.timely[c]; !known {
		n.blocks[c], n.timely[c] = true, quickly && !m.backdated[c]
	}
}

// vote casts the votes that are due. Each of the others gets them with a probability.
func (m *model) vote(n *modelNode, reach float64) {
	for {
		v, ok := n.next(m.rule)
		if !ok {
			break
		}
		if !m.forgetsBasis {
			n.saved = append(n.saved, n.Basis(v)...)
		}
		if m.summarizes {
			n.disk.progress, n.disk.votes = n.Durable(v)
		}
		m.cast(n, v)
		m.send(v, reach)
	}
	if c := n.Certificate(); c != nil {
		m.decided[c.Candidate()] = true
	}
}

// cast notes a vote that a validator has signed.
func (m *model) cast(n *modelNode, v chain.Vote) {
	m.contradicted = m.contradicted || m.summarizes && slices.ContainsFunc(n.saved, func(o chain.Vote) bool { return v.Contradicts(&o) })
	n.saved = append(n.saved, v)
	n.count(v)
}

// next is Decision.Next with a wrong rule before the right ones.
func (n *modelNode) next(rule func(*Decision) (chain.Vote, bool)) (chain.Vote, bool) {
	for rule != nil && n.certificate == nil {
		n.updateTime(n.now)
		if v, ok := rule(n.Decision); ok {
			return v, true
		}
		if v, ok := n.Decision.vote(); ok {
			return v, true
		}
		if !n.enterNextRound(n.now) {
			break
		}
	}
	return n.Next(n.now)
}

func (m *model) send(v chain.Vote, reach float64) {
	for _, n := range m.nodes {
		if !n.lies && m.rng.Float64() < reach {
			n.inbox = append(n.inbox, v)
		}
	}
}

func (m *model) hear(n *modelNode, v chain.Vote) {
	if !m.countsOnce || !n.rounds[v.Round].voted(v.From, v.Step) {
		_ = n.AddVote(v) // whether it counts is what the model tests
	}
}

// ask has a validator ask another one, and read only a part of the answer if share is below 1.
func (m *model) ask(n *modelNode, share float64) error {
	return m.askPeer(n, m.nodes[m.rng.IntN(len(m.nodes))], share)
}

func (m *model) askPeer(n, peer *modelNode, share float64) error {
	if peer.lies || peer == n {
		return nil
	}
	request := Request{Round: n.Round(), Seq: m.seq}
	for _, v := range peer.OwedSkips(request) {
		if !m.owesNoSkips {
			m.cast(peer, v)
		}
	}
	answer := peer.Answer(request, Decisions(request, nil, peer.Certificate()))
	for _, raw := range answer[:int(share*float64(len(answer)))] {
		line, err := ParseLine(raw)
		switch {
		case err != nil:
			return err
		case line.Certificate != nil:
			n.AddQuorum(chain.Finalize, line.Certificate)
		case line.Vote != nil && !m.countsOnce:
			_ = n.AddAnswered(*line.Vote)
		case line.Vote != nil:
			m.hear(n, *line.Vote)
		case !m.countsOnce:
			n.AddQuorum(line.Step, line.Quorum)
		default:
			for from := range line.Quorum.Signatures {
				m.hear(n, chain.NewVote(from, m.seq, line.Quorum.Round, line.Step, line.Quorum.Candidate()))
			}
		}
	}
	return nil
}

// lie has a liar agree with somebody, or say anything.
func (m *model) lie(from chain.Address) {
	peer := m.nodes[m.rng.IntN(len(m.nodes))]
	if len(peer.saved) > 0 && m.rng.IntN(4) > 0 {
		v := peer.saved[m.rng.IntN(len(peer.saved))]
		v.From = from
		m.send(v, m.rng.Float64())
		return
	}
	c, round := m.pick(), peer.Round()+m.rng.Uint64N(2)
	step := []chain.VoteStep{chain.Notarize, chain.Finalize, chain.Skip}[m.rng.IntN(3)]
	switch {
	case m.validators.Owner(m.seq+round) == from && m.rng.IntN(4) > 0:
		step = chain.Notarize
	case step == chain.Skip:
		c = chain.Candidate{}
	case m.rng.IntN(4) == 0:
		c.Next = chain.Hash{1} // wrong
	}
	m.send(chain.NewVote(from, m.seq, round, step, c), m.rng.Float64())
}

// disturb lets one thing happen.
func (m *model) disturb() error {
	i := m.rng.IntN(len(m.nodes))
	n := m.nodes[i]
	if n.lies {
		m.lie(modelAddress(i))
		return nil
	}
	switch dice := m.rng.IntN(24); {
	case dice == 0:
		m.restart(i)
	case dice == 1:
		m.execute(n, m.pick())
	case dice == 2:
		if err := m.ask(n, m.rng.Float64()); err != nil {
			return err
		}
	case dice < 6:
		n.now = n.now.Add(time.Duration(m.rng.IntN(2000)) * time.Millisecond)
	case len(n.inbox) > 0:
		k := m.rng.IntN(len(n.inbox))
		m.hear(n, n.inbox[k])
		if m.rng.IntN(4) > 0 { // otherwise it comes again
			n.inbox = slices.Delete(n.inbox, k, k+1)
		}
	}
	m.vote(n, m.reach)
	return nil
}

// settle is the time after the trouble: all votes arrive, and each validator asks another one
// every second. New blocks go on coming.
func (m *model) settle() error {
	const step = 100 * time.Millisecond
	old := len(m.blocks)
	silent := m.rng.IntN(2) == 0 // the liars
	for _, n := range m.nodes {
		n.inbox = nil // what has not arrived is lost
	}
	for now := time.Duration(0); now < 2*time.Minute; now += step {
		if now%(5*time.Second) == 0 && !m.noFreshBlocks {
			m.addBlock()
		}
		open := false
		for i, n := range m.nodes {
			if n.lies {
				if !silent {
					m.lie(modelAddress(i))
				}
				continue
			}
			for k, c := range m.blocks {
				m.receive(n, c, k >= old)
			}
			n.SetTip(m.blocks[len(m.blocks)-1])
			n.now = n.now.Add(step)
			if now%time.Second == time.Second-step {
				err := m.ask(n, 1)
				if err == nil && m.asksInTurn {
					err = m.askPeer(n, m.nodes[(i+1+int(now/time.Second)%(len(m.nodes)-1))%len(m.nodes)], 1)
				}
				if err != nil {
					return err
				}
			}
			for _, v := range n.inbox {
				m.hear(n, v)
			}
			n.inbox = nil
			m.vote(n, 1)
			open = open || n.Certificate() == nil
		}
		if m.took = now + step; !open {
			return m.check()
		}
	}
	return errNoDecision
}

func (m *model) check() error {
	if m.contradicted {
		return errContradiction
	}
	for c := range m.decided {
		if !slices.Contains(m.blocks, c) {
			return errInvalidBlock
		}
		if m.backdated[c] {
			return errBackdated
		}
	}
	if len(m.decided) > 1 {
		return errTwoBlocks
	}
	return nil
}

func (m *model) restartAll() {
	for i := range m.nodes {
		m.restart(i)
	}
}

// disturbLaterRounds goes on disturbing, with all validators restarting now and then.
func (m *model) disturbLaterRounds() error {
	for range m.rng.IntN(4) {
		for range 150 {
			if err := m.disturb(); err != nil {
				return err
			}
		}
		m.restartAll()
	}
	return nil
}

func (m *model) run() error {
	for range 20 + m.rng.IntN(200) {
		if err := m.disturb(); err != nil {
			return err
		}
	}
	if m.summarizes {
		if err := m.disturbLaterRounds(); err != nil {
			return err
		}
	}
	if err := m.check(); err != nil {
		return err
	}
	return m.settle()
}

// accused returns an honest validator that seems to contradict itself.
func (m *model) accused() chain.Address {
	for _, n := range m.nodes {
		for _, e := range n.Evidence() {
			for i, o := range m.nodes {
				if !o.lies && e[0].From == modelAddress(i) {
					return e[0].From
				}
			}
		}
	}
	return ""
}

func TestValidatorsDecideOnOneBlock(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	schedules := tier.Size[uint64](300, 10_000, 50_000)
	for seed := range 2*schedules + schedules/3 {
		m := newModel(seed, variant{dates: seed >= schedules && (seed < 2*schedules || seed%2 == 0), summarizes: seed >= 2*schedules})
		if err := m.run(); err != nil {
			t.Fatalf("schedule %d: %v", seed, err)
		}
		if a := m.accused(); a != "" {
			t.Fatalf("schedule %d: the honest validator %s contradicted itself", seed, a)
		}
	}
}

func TestModelNoticesBrokenRules(t *testing.T) {
	t.Parallel()
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) {
			t.Parallel()
			if tier.Asked(tier.Long) {
				v.from = 0
			}
			for seed := v.from; seed < v.from+10000; seed++ {
				if err := newModel(seed, v).run(); errors.Is(err, v.want) {
					t.Logf("schedule %d: %v", seed, err)
					return
				}
			}
			t.Errorf("no schedule ends with: %v", v.want)
		})
	}
}
