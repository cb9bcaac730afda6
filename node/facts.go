package node

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// maxWaiting is how many transactions are searched for the oldest one.
const maxWaiting = 1000

// allFacts gathers what package health turns into checks and warnings.
func (n *Node) allFacts() *health.Facts {
	f := n.facts()
	if n.cfg.Params.HasSchedule() && n.ledger.Final().Validators[n.key.address] > 0 {
		f.Finality.LeftOut = n.inclusion.update(n)
	}
	return f
}

// facts is allFacts without the search for a record that is left out, which costs most and which no warning needs.
func (n *Node) facts() *health.Facts {
	sync := n.net.Sync()
	f := &health.Facts{
		Params: n.cfg.Params, Self: n.key.address, Running: n.isRunning(), Uptime: n.cfg.Now().Sub(n.started),
		Ended:    n.whyEnded(),
		Found:    n.conditions.Reported(),
		Peers:    n.peerFacts(),
		Tip:      health.Tip{Height: n.ledger.Tip().Tip.Height, Age: n.TipAge()},
		Sync:     health.Sync{Height: sync.Height, Target: sync.Target, Waiting: sync.Waiting},
		Mining:   n.miningFacts(),
		Disk:     n.diskFacts(),
		Clock:    health.Clock(n.Clock()),
		Store:    n.storeFacts(),
		Identity: n.identityFacts(),
		Limits:   n.limitFacts(),
		Finality: n.finalityFacts(),

		BrokenRule: n.brokenRule(),
	}
	if d := n.connector.Duplicate(); d != nil && !d.Yield {
		f.Identity.Copied = d.String()
	}
	if f.Tip.Age <= health.StuckAfter(&f.Params) {
		return f
	}
	if f.Params.RetargetWindow == 0 {
		f.Tip.LongestWait = n.longestWait()
	}
	if f.Tip.LongestWait > 0 {
		f.Tip.SavingTime = n.savingTime()
	}
	if f.Mining.Hashrate > 0 {
		f.Mining.ExpectedWait = health.ExpectedWait(n.ledger.Tip(), f.Mining.Hashrate, n.cfg.Now())
	}
	return f
}

func (n *Node) isRunning() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

func (n *Node) peerFacts() health.Peers {
	a := n.admission
	counts := n.net.CountPeers()
	p := health.Peers{
		Connected:     counts[p2p.KindNode],
		Readers:       counts[p2p.KindReader],
		HasEntries:    n.connector.HasEntries(),
		IgnoredList:   a.ignoredList.Load() && a.isOpen(),
		AwaitsList:    a.members.Waiting(),
		LacksRecovery: slices.ContainsFunc(n.net.Bans(), func(b reputation.Ban) bool { return b.Reason == reputation.ReasonUnknownRecovery }),
	}
	p.CutOff, _ = n.CutOff()
	reach, _ := n.net.Reachability()
	p.Unreachable = reach == p2p.ReachNone
	p.Isolation, p.IsolationFix = n.connector.Isolation()
	for _, m := range n.MissingPeers() {
		p.Missing = append(p.Missing, health.MissingPeer{
			Name: nameOfMissing(m), Error: m.Error, Fix: m.Fix, Configured: m.Source == bootstrap.SourceBootstrap, Announced: m.Source == bootstrap.SourceMDNS,
		})
	}
	for _, id := range a.members.Withheld(members.ErrNoList) {
		p.Open = append(p.Open, n.addresses.of(id))
	}
	for _, id := range a.members.Withheld(members.ErrOtherList) {
		p.OtherList = append(p.OtherList, n.addresses.of(id))
	}
	return p
}

func nameOfMissing(m bootstrap.MissingPeer) string {
	name := m.Source + " peer"
	if m.ID != "" {
		name += " " + m.ID.String()
	}
	if m.Addr != nil {
		name += " at " + m.Addr.String()
	}
	return name
}

func (n *Node) miningFacts() health.Mining {
	if n.miner == nil {
		return health.Mining{}
	}
	state := n.miner.State()
	return health.Mining{
		On: true, Paused: state.Reason, PausedByUser: n.pausedByUser.Load(), Resting: state.Cause == miner.NoTransactions,
		Hashrate: n.miner.Hashrate(), OwnLimit: n.ownHashLimit(),
	}
}

func (n *Node) storeFacts() health.Store {
	_, unreadable := n.store.RawHeader(n.ledger.Tip().Tip.Hash)
	s := health.Store{
		Dir: n.cfg.path("chain"), Damage: textOf(n.store.Damage()), Unreadable: textOf(unreadable),
		Repair: n.repairs.progress(), Verification: n.verifier.progress(),
	}
	if s.Damage != "" {
		s.Restore = n.repairs.restoreFacts()
	}
	if aside := n.repairs.aside.Load(); aside != nil {
		s.AsideDir = aside.Dir
	}
	if mark := n.store.Unverified(); mark != nil {
		s.Unverified = true
		s.Fault = mark.Fault
	}
	return s
}

// textOf returns the message of an error, or "" for nil.
func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func (n *Node) identityFacts() health.Identity {
	return health.Identity{
		External: n.key.IsExternal(), SignTime: n.key.Took(),
		Lost: n.lostValidator(), KeyFile: n.cfg.path(keyFile), FormerFile: n.cfg.path(formerFile),
	}
}

func (n *Node) finalityFacts() *health.Finality {
	state, has := n.Finality()
	if !has {
		return nil
	}
	f := &health.Finality{Height: state.Final.Height, Lag: finalLag(n), Silent: state.Silent}
	if f.Lag > health.StuckAfter(&n.cfg.Params) {
		f.LateTip = n.finalizer.LateTip()
	}
	ahead := map[chain.Address]time.Duration{}
	for _, id := range n.net.Nodes() {
		ahead[n.addresses.of(id)] = 0 // until its clock is measured
	}
	for id, offset := range n.net.Clocks() {
		ahead[n.addresses.of(id)] = offset
	}
	names := map[chain.Address]string{}
	for _, p := range n.net.Peers() {
		if p.Kind != p2p.KindGuest {
			_, names[n.addresses.of(p.ID)], _ = strings.Cut(p.Agent, " ")
		}
	}
	for _, v := range state.Validators {
		offset, connected := ahead[v.Address]
		f.Validators = append(f.Validators, health.Validator{
			Address: v.Address, Power: v.Power, Connected: connected, Ahead: offset, Missing: v.Missing,
			Name: cmp.Or(v.Founder, names[v.Address]), Contradicts: v.Evidence != nil, ConflictingBlocks: v.ConflictingBlocks,
		})
	}
	return f
}

// longestWait returns how long the oldest transaction that can be mined has waited, or
// 0 if there is none.
func (n *Node) longestWait() time.Duration {
	var longest time.Duration
	for _, e := range n.ledger.Pool().Entries(maxWaiting) {
		if !e.Waiting {
			longest = max(longest, n.cfg.Now().Sub(e.Seen), time.Millisecond)
		}
	}
	return longest.Round(time.Millisecond)
}

// savingTime returns how long after a block Config.RecordRate can hold back the waiting records, in
// whole seconds.
func (n *Node) savingTime() time.Duration {
	if n.cfg.Params.Organisations == nil {
		return 0
	}
	_, rate, err := n.ledger.FreeBudget()
	if err != nil {
		return 0 // the check of the store reports it
	}
	largest := 0
	for _, e := range n.ledger.Pool().Entries(maxWaiting) {
		if !e.Waiting {
			largest = max(largest, len(e.Transaction.Raw()))
		}
	}
	return time.Duration(uint64(largest)/rate) * time.Second
}

// finalLag returns how old the first block is that is not final yet, or 0 if there is none.
func finalLag(n *Node) time.Duration {
	since := waitingSince(n)
	if since.IsZero() {
		return 0
	}
	return max(0, n.cfg.Now().Sub(since))
}

// waitingSince returns when the first block came that is not final yet, or zero if there is none.
func waitingSince(n *Node) time.Time {
	hash, err := n.store.HashAt(n.ledger.Final().Height + 1)
	if err != nil {
		return time.Time{}
	}
	info, err := n.store.BlockInfo(hash)
	if err != nil {
		return time.Time{} // it was reverted meanwhile
	}
	return info.Seen
}
