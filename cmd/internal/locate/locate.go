// Package locate decides which data directory, node and keys a command uses. The first rule that applies wins:
//
//  1. A directory that the user has named is used as it is.
//  2. A command that brings its own chain takes that chain's directory, or else a free one.
//  3. A directory that the user has chosen counts as named, until its ledger ends and has a successor.
//     A new chain to which the default directory has handed over counts as chosen, but gives way to other nodes.
//  4. A node starts in the default directory.
//  5. Other commands follow the running node, but never that of an ended ledger in place of its successor.
//  6. Without such a node they take the default directory, unless another chain outranks the one there.
//     A ledger outranks the trial, and a successor outranks an ended ledger.
//
// Decide is a pure function. Its cases are text files in testdata, from which the manual's table is generated.
package locate

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// An Origin says why a directory was selected.
type Origin string

// The origins.
const (
	FromSettings Origin = ""        // the directory that the user has named, or else the default one
	FromChoice   Origin = "choice"  // the user has chosen it
	FromNode     Origin = "node"    // the running node uses it
	FromCommand  Origin = "command" // Join has placed its chain where a plain start would not find it
)

// A Refusal says why a command may not use a directory or a node.
type Refusal string

// The refusals.
const (
	Vanished      Refusal = "vanished"       // the chosen directory has no chain
	SeveralChains Refusal = "several chains" // the user may mean another directory
	SilentNode    Refusal = "silent node"    // a node does not answer, and its directory may be anywhere
	SeveralNodes  Refusal = "several nodes"  // the user may mean any of Decision.Nodes
	ChosenStopped Refusal = "chosen stopped" // no node uses the chosen directory
	OnlyEnded     Refusal = "only ended"     // Decision.Nodes keep ended ledgers, and no successor is running
)

// A Notice is what a command says before it uses a directory.
type Notice string

// The notices.
const (
	NamesOthers    Notice = "names others"     // it takes the usual directory, although there are others
	WarnsOfSilence Notice = "warns of silence" // it takes the usual directory, because a node does not answer
)

// Decision is the result of Decide. The zero value leaves everything to the settings. A command finds out
// only while it runs whether it needs the directory or the node, so each has its own refusal.
type Decision struct {
	Dir     string // "" if Origin is FromSettings
	Origin  Origin
	Refusal Refusal // why the directory may not be used
	Notice  Notice

	Node      *Node   // the node that the command follows, or nil if it only tries the API address
	NoNode    Refusal // why no node may be asked
	Nodes     []Chain // those of which NoNode speaks
	NamesNode bool    // the command says which node it follows

	Keys      string  // the directory whose keys come first, or "" for the data directory
	NodeKeys  string  // that of the node, which gets new keys, and lends its own if the chain admits none of those
	SpareKeys string  // a directory that lends a key which is missing
	Skipped   []Chain // the chains whose keys are not searched, because no node is followed

	Usual  Chain   // the directory that a plain start runs
	Others []Chain // the chains that the command offers instead
}

// Decide returns the decision for a command.
func Decide(f Facts, p Purpose) Decision {
	if f.NamesDir {
		return Decision{}
	}
	if f.IsImplied && f.NeedsNode(p) && f.meansOtherNode() {
		f.Chosen = nil
	}
	d := Decision{Usual: f.usual()}
	if !f.isSettled() || d.Usual.HasEnded {
		d.Others = filter(f.Chains(), func(c Chain) bool { return c.Dir != d.Usual.Dir })
	}
	if p == Join {
		d.place(f)
		return d
	}
	d.Keys = d.Usual.Dir
	if f.hasChoice() {
		d.takeChoice(f)
	}
	if p == Start { // a copy of the chain that starts is nothing to run instead
		d.Others = filter(d.Others, func(c Chain) bool { return c.Genesis != d.Usual.Genesis || !d.Usual.Exists })
	}
	if !f.NeedsNode(p) {
		return d
	}

	node := d.findNode(f, p)
	if node != nil && node.IsOwn && !f.isSettled() {
		d.offer(node.Chain)
	}
	if p == Read || p == Diagnose || p == Change {
		d.weigh(f, p, node)
	}
	if node == nil {
		d.Skipped = filter(d.Others, func(c Chain) bool { return c.HasKeys })
	} else if f.Admits(node.Chain) {
		d.follow(f, p, node)
	}
	return d
}

// place finds the directory for the chain that a command brings. An earlier run's directory comes first,
// so that the command does not make a second node.
func (d *Decision) place(f Facts) {
	isTarget := func(c Chain) bool { return c.IsTarget }
	found := slices.Concat(filter(f.Places, isTarget), filter(f.Places, func(c Chain) bool { return !c.Exists }))
	if len(found) == 0 { // the command does not know its chain yet
		return
	}
	place := found[0]
	stopped := filter(f.Others, func(c Chain) bool { return c.IsTarget && !c.IsInUse })
	wouldBeSecondNode := len(stopped) > 0 && !place.IsTarget && place.Dir != f.Default.Dir
	switch {
	case f.hasChoice() && f.Chosen.IsTarget:
		place = *f.Chosen
	case wouldBeSecondNode:
		place = stopped[0]
	}
	d.Others = filter(d.Others, func(c Chain) bool { return c.Dir != place.Dir })
	switch {
	case place.Dir != d.Usual.Dir:
		d.use(place.Dir, FromCommand)
	case f.hasChoice():
		d.use(place.Dir, FromChoice)
	}
}

func (d *Decision) use(dir string, origin Origin) {
	d.Dir = dir
	d.Origin = origin
}

// takeChoice puts the chosen directory in place of the default one. Keys that the user made before there
// was a chain are in the default directory, so it still lends them, unless they are those of an ended ledger.
func (d *Decision) takeChoice(f Facts) {
	d.use(f.Chosen.Dir, FromChoice)
	mayLend := f.Default.HasKeys && !f.Default.HasEnded
	switch {
	case !f.Chosen.Exists:
		d.Refusal = Vanished
	case mayLend && f.Default.Dir != d.Dir:
		d.SpareKeys = f.Default.Dir
	}
}

// findNode returns the node that the command is about, or nil. The node of a known directory comes first,
// above all at the API address, and last any other node at that address.
func (d *Decision) findNode(f Facts, p Purpose) *Node {
	if f.NeedsOnlyChosenNode() {
		return d.findChosenNode(f)
	}
	if !f.NeedsOtherNodes() {
		return f.AtAddress
	}
	running := filter(f.Running, func(n Node) bool { return f.Admits(n.Chain) })
	live := filter(running, func(n Node) bool { return !f.passesOver(n.Chain) })
	if i := slices.IndexFunc(live, func(n Node) bool { return n.IsAtAddress }); i >= 0 {
		return &live[i]
	}
	at := f.AtAddress
	switch {
	case len(live) == 1:
		return &live[0]
	case f.isOwnAtAddress():
		return at
	case len(live) > 1 && p != Verify: // a verdict does not depend on a node that nobody has named
		d.refuseNodes(SeveralNodes, live...)
	case at != nil && f.passesOver(at.Chain):
		d.refuseNodes(OnlyEnded, *at)
	case len(live) > 1:
	case at != nil:
		return at
	case len(running) > 0:
		d.refuseNodes(OnlyEnded, running...)
	}
	return nil
}

func (d *Decision) findChosenNode(f Facts) *Node {
	if i := slices.IndexFunc(f.Running, func(n Node) bool { return n.Dir == f.Chosen.Dir }); i >= 0 {
		return &f.Running[i]
	}
	d.NoNode = ChosenStopped
	if !f.Chosen.Exists {
		d.NoNode = Vanished
	}
	return nil
}

func (d *Decision) refuseNodes(why Refusal, nodes ...Node) {
	d.NoNode = why
	for _, n := range nodes {
		d.Nodes = append(d.Nodes, n.Chain)
	}
}

// offer adds a chain to Others, unless it is known.
func (d *Decision) offer(c Chain) {
	if c.Dir != d.Usual.Dir && !slices.ContainsFunc(d.Others, func(one Chain) bool { return one.Dir == c.Dir }) {
		d.Others = append(d.Others, c)
	}
}

// weigh decides whether a command may fall back on the usual directory. It may not if another chain outranks
// the one there. Nor may it change that directory if the user may mean one beside it, or that of a node.
func (d *Decision) weigh(f Facts, p Purpose, node *Node) {
	if len(d.Others) > 0 {
		d.Notice = NamesOthers
	}
	if f.isSettled() {
		return
	}
	isRival := func(c Chain) bool {
		outranks := d.Usual.IsTrial && !c.IsTrial || f.succeeds(c, d.Usual)
		isRunning := node != nil && node.IsOwn && node.Dir == c.Dir
		return f.Admits(c) && (outranks || p == Change && (c.IsBeside || isRunning))
	}
	switch {
	case slices.ContainsFunc(d.Others, isRival):
		d.Refusal = SeveralChains
		d.Notice = ""
	case f.Answer == Silence && p == Change:
		d.Refusal = SilentNode
		d.Notice = ""
	case f.Answer == Silence && p == Read:
		d.Notice = WarnsOfSilence
	}
}

// follow directs a command to a node, and to its directory and keys if it is the user's.
func (d *Decision) follow(f Facts, p Purpose, node *Node) {
	d.Node = node
	isElsewhere := node.IsOwn && node.Dir != d.Usual.Dir
	lendsKeys := isElsewhere && node.HasKeys
	isAmbiguous := f.isAmbiguous(node) || p == Read && lendsKeys
	d.NamesNode = isAmbiguous && p != Verify

	isUsualSuperseded := f.hasSuccessor(d.Usual) || f.succeeds(node.Chain, d.Usual)
	replacesUsual := isElsewhere && isUsualSuperseded
	switch {
	case replacesUsual:
		d.Keys = node.Dir
	case lendsKeys, isElsewhere && isAmbiguous && p == Read:
		d.NodeKeys = node.Dir
	}

	// A successor may have admitted keys of the ended ledger, and refuses the others.
	hasEarlierKeys := f.Default.HasKeys && f.succeeds(node.Chain, f.Default)
	if p == Sign && hasEarlierKeys && d.Keys != f.Default.Dir {
		d.SpareKeys = f.Default.Dir
	}

	var usesDir bool
	switch p {
	case Read:
		usesDir = node.IsOwn
	case Diagnose:
		usesDir = node.Dir != "" && f.Genesis == chain.Hash{}
	case Sign:
		usesDir = replacesUsual
	}
	if isChosen := f.isSettled() && node.Dir == d.Dir; usesDir && !isChosen {
		d.use(node.Dir, FromNode)
		d.Refusal = ""
	}
	if usesDir {
		d.Notice = ""
	}
}

// isAmbiguous reports whether the user could take a node for another one.
func (f Facts) isAmbiguous(node *Node) bool {
	if f.isSettled() && node.Dir == f.Chosen.Dir {
		return f.hasSuccessor(*f.Chosen)
	}
	isAwayFromAddress := node.API != "" && !node.IsAtAddress
	hasOtherChain := slices.ContainsFunc(f.Chains(), func(c Chain) bool { return c.Genesis != node.Genesis })
	isUnknown := !f.NamesAPI && len(f.Chains()) > 0 && !f.knows(node.Chain)
	return hasOtherChain || isUnknown || isAwayFromAddress && f.Answer == Somebody
}

// filter returns the elements for which keep is true, in a new slice.
func filter[T any](all []T, keep func(T) bool) (kept []T) {
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}
