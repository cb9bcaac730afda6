package locate

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A Purpose is what a command needs a data directory or a node for.
type Purpose string

// The purposes of commands. A command that declares none gets the most careful one.
const (
	Change   Purpose = ""         // a stopped directory, which is never guessed
	Start    Purpose = "start"    // a node
	Join     Purpose = "join"     // a node of the chain that the command brings, as found and join do
	Ask      Purpose = "ask"      // the running node
	Verify   Purpose = "verify"   // like Ask, but the verdict names its source and stays the first line
	Sign     Purpose = "sign"     // like Ask, with a key
	Read     Purpose = "read"     // the directory of the user's running node, or else a stopped one
	Diagnose Purpose = "diagnose" // like Read, also if the node belongs to another user
)

// Chain is a data directory of this machine, and what it holds. Within one Facts, a directory has only
// one path.
type Chain struct {
	Dir     string
	Exists  bool   // the directory has a chain
	ID      string // "" if the genesis file cannot be read
	Genesis chain.Hash

	IsTrial  bool // it is the built-in chain, or a variant that has kept its name
	IsOpen   bool // its genesis file is readable, and neither that nor a member list makes it permissioned
	HasEnded bool
	HasKeys  bool // the directory has signing keys
	IsBeside bool // the directory has a name like those that found and join choose

	// Only Join needs these two.
	IsTarget bool // an earlier run of the command has prepared the directory
	IsInUse  bool // it is a target or the default directory, and a node uses it
}

// Supersedes reports whether a chain may take the place of another as the default. An open chain supersedes
// only the trial, and a permissioned one also supersedes open chains.
func (c Chain) Supersedes(other Chain) bool {
	return !c.IsTrial && (other.IsTrial || other.IsOpen && !c.IsOpen)
}

// Node is a node of this machine that has answered. Its Dir is "" if it reports none.
type Node struct {
	Chain
	IsOwn       bool   // the directory belongs to this user, and this node uses it
	API         string // its URL, if it was found through its directory
	IsAtAddress bool   // that URL is the address of the settings
}

// An Answer is what came from the API address of the settings.
type Answer int

// The answers.
const (
	Nobody   Answer = iota // no program listens there
	Somebody               // a node, or a program that does not describe itself as one
	Silence                // no answer came in time
)

// Facts is all that Decide knows.
type Facts struct {
	// What the user has named in a flag, a variable or the configuration file.
	NamesDir  bool
	NamesAPI  bool
	Ephemeral bool
	Genesis   chain.Hash // zero if no genesis file is named

	Default Chain   // the default data directory, which may have no chain
	Others  []Chain // the other directories that have a chain

	Chosen     *Chain // the directory that the user has chosen, which may have vanished, or nil
	ChoseEnded bool   // its ledger had ended when the user chose it
	IsImplied  bool   // the default directory has handed over to it, so the choice gives way to any other node

	Answer    Answer
	AtAddress *Node  // the node that has described itself at the API address, or nil
	Running   []Node // the nodes that were found through the directories above

	// Places are the directories in which Join may put its chain, beginning with the default one.
	Places []Chain
}

// Chains returns the directories that have a chain, beginning with the default one.
func (f Facts) Chains() []Chain {
	if f.Default.Exists {
		return slices.Concat([]Chain{f.Default}, f.Others)
	}
	return slices.Clone(f.Others)
}

// Asking nodes takes time, so the next three methods tell the caller which facts Decide will not look at.

// NeedsNode reports whether the decision for a purpose depends on running nodes.
func (f Facts) NeedsNode(p Purpose) bool {
	if f.NamesDir || f.Ephemeral {
		return false
	}
	switch p {
	case Start, Join:
		return false
	case Sign, Diagnose:
		return true
	}
	return f.hasChoice() || len(f.Chains()) > 0
}

// NeedsOnlyChosenNode reports whether the node of the chosen directory is the only one that counts.
func (f Facts) NeedsOnlyChosenNode() bool { return f.isSettled() && !f.NamesAPI && !f.IsImplied }

// NeedsOtherNodes reports whether Running counts, after the API address has been asked.
func (f Facts) NeedsOtherNodes() bool {
	isKnownAtAddress := f.isOwnAtAddress() && f.knows(f.AtAddress.Chain)
	return !f.NamesAPI && f.Answer != Silence && !isKnownAtAddress
}

// isOwnAtAddress reports whether the API address has a node of the user that a command may follow.
func (f Facts) isOwnAtAddress() bool {
	at := f.AtAddress
	return at != nil && at.IsOwn && !f.passesOver(at.Chain)
}

// knows reports whether a directory is among Chains. One that belongs to the user is not if its node was started
// with another home directory.
func (f Facts) knows(c Chain) bool {
	return slices.ContainsFunc(f.Chains(), func(one Chain) bool { return one.Dir == c.Dir })
}

// Admits reports whether a chain is that of the genesis file, if the user has named one.
func (f Facts) Admits(c Chain) bool { return f.Genesis == chain.Hash{} || f.Genesis == c.Genesis }

// hasChoice reports whether the user has chosen a directory, and has not named another chain. A directory
// that has vanished may have had any chain.
func (f Facts) hasChoice() bool { return f.Chosen != nil && (!f.Chosen.Exists || f.Admits(*f.Chosen)) }

// isSettled reports whether the choice holds. It lapses when its ledger ends and has a successor.
func (f Facts) isSettled() bool { return f.hasChoice() && (f.ChoseEnded || !f.hasSuccessor(*f.Chosen)) }

// meansOtherNode reports whether a command may be about another node than that of the chosen directory.
func (f Facts) meansOtherNode() bool {
	isOther := func(n Node) bool { return n.Dir != f.Chosen.Dir }
	if f.AtAddress != nil {
		return isOther(*f.AtAddress)
	}
	return f.NamesAPI || f.Answer == Silence || slices.ContainsFunc(f.Running, isOther)
}

// HandsOverTo reports whether the chain that Join has created may become the default. It has to supersede every chain
// that the machine had before, the user must have chosen none, and the default directory's node must be stopped.
func (f Facts) HandsOverTo(created Chain) bool {
	hasStoppedDefault := f.Default.Exists && !f.Default.IsInUse
	hasUserChosen := f.NamesDir || f.Chosen != nil && !f.IsImplied
	hasRival := slices.ContainsFunc(f.Chains(), func(c Chain) bool { return !created.Supersedes(c) })
	return hasStoppedDefault && !hasUserChosen && !hasRival
}

// usual returns the directory that a plain start runs.
func (f Facts) usual() Chain {
	if f.hasChoice() {
		return *f.Chosen
	}
	return f.Default
}

// succeeds reports whether a chain may be the successor of a ledger that has ended. No file links the
// two, so every live chain counts except the trial. A copy from before the end is not another chain.
func (f Facts) succeeds(next, ended Chain) bool {
	isLive := !next.HasEnded && !next.IsTrial
	return ended.HasEnded && isLive && next.Genesis != ended.Genesis && f.Admits(next)
}

// hasSuccessor reports whether a ledger has ended, and a known directory may have its successor.
func (f Facts) hasSuccessor(c Chain) bool {
	return slices.ContainsFunc(f.Chains(), func(next Chain) bool { return f.succeeds(next, c) })
}

// passesOver reports whether a command must not follow the node of a chain, because it may mean the
// successor, which may also be a service at the API address.
func (f Facts) passesOver(c Chain) bool {
	return f.hasSuccessor(c) || f.AtAddress != nil && f.succeeds(f.AtAddress.Chain, c)
}
