// Package health turns what a node knows of itself into checks and warnings, with their sentences and their advice.
//
// The package is pure: the node gathers one value of Facts, and the cases in testdata show what becomes of it. Package
// condition has the code of each cause. A cause that needs no more than the sentence of its probe needs no code here.
package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

const (
	// A tip is stuck if it is older than StuckIntervals block intervals and
	// minStuckAge. A gap that long happens by chance once in 2^29 blocks.
	StuckIntervals = 20
	minStuckAge    = time.Minute
	// maxLedgerChange is how long one change of the ledger may take. The longest
	// correct ones, deep reorgs, execute thousands of blocks a second.
	maxLedgerChange = 10 * time.Minute
)

// StuckAfter returns the age at which a tip counts as stuck.
func StuckAfter(p *chain.Params) time.Duration {
	return max(StuckIntervals*p.BlockInterval(), minStuckAge)
}

// Check is one part of a node's health. It converts to node.Check.
type Check struct {
	Name   string
	OK     bool
	Detail string
	Fix    string
	Code   string
}

func passed(name, format string, args ...any) Check {
	return Check{Name: name, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func failed(cause condition.Cause, fix, format string, args ...any) Check {
	row := cause.Row()
	return Check{Name: row.Check, Detail: fmt.Sprintf(format, args...), Fix: fix, Code: row.Code}
}

// reported returns a cause that holds with the sentence of its probe and the advice of its row.
func (f *Facts) reported(cause condition.Cause) Check {
	return failed(cause, cause.Row().Fix, "%s", f.Found[cause])
}

// probed returns the causes that hold and are shown in one way, in the order of the table.
func (f *Facts) probed(report condition.Report) []condition.Cause {
	return slices.DeleteFunc(condition.Causes(), func(c condition.Cause) bool { return !f.holds(c) || c.Row().Report != report })
}

// Alive returns the checks that only a restart can repair. busy is how long the ledger's current change has taken.
func Alive(busy time.Duration) []Check {
	if busy > maxLedgerChange {
		return []Check{failed(condition.LedgerStuck, "restart the node", "one change has taken %s so far", busy.Round(time.Second))}
	}
	return []Check{passed("ledger", "no change is stuck")}
}

// Checks returns the checks of readiness. A check that finds nothing itself fails for the first of its causes that a
// probe has found.
func Checks(f *Facts) []Check {
	checks := liveChecks(f)
	if f.hasEnded() {
		checks = archiveChecks(f)
	}
	if f.Identity.External {
		checks = append(checks, passed("signer", "the last signature took %v", f.Identity.SignTime.Round(100*time.Microsecond)))
	}
	if f.Finality != nil {
		checks = append(checks, CheckFinality(f))
	}
	if f.validates() && f.Params.HasSchedule() {
		checks = append(checks, CheckInclusion(f))
	}
	for _, cause := range f.probed(condition.Readiness) {
		switch i := slices.IndexFunc(checks, func(c Check) bool { return c.Name == cause.Row().Check }); {
		case i < 0:
			checks = append(checks, f.reported(cause))
		case checks[i].OK:
			checks[i] = f.reported(cause)
		}
	}
	return checks
}

func liveChecks(f *Facts) []Check {
	return []Check{checkPeers(f), checkTip(f), checkSync(f), checkDisk(f), checkClock(f), checkStore(f), checkIdentity(f)}
}

// Warnings returns the problems that need an operator, although the node is ready.
func Warnings(f *Facts) []Check {
	var probed []Check
	for _, cause := range f.probed(condition.Warning) {
		if cause.Row().Fix != "" { // The others have functions of their own.
			probed = append(probed, f.reported(cause))
		}
	}
	if f.hasEnded() {
		return archiveWarnings(f, probed)
	}
	return slices.Concat(
		LostKey(f.Identity), warnCopiedKey(f), warnRemembered(f), probed, warnOpenMembers(f), warnRecovery(f), warnUnverified(f),
		RuleBroken(f.BrokenRule), warnMining(f), warnPeers(f), warnMissing(f), warnContradictions(f), ConflictingBlocks(f), Growth(f),
		warnLimits(f),
	)
}

func checkSync(f *Facts) Check {
	const fix = "wait; if the height stands still, lp2pnode peers says why no blocks arrive"
	switch s := f.Sync; {
	case f.holds(condition.RulePanicked): // The node keeps trying to catch up, but waiting would not help.
		return f.reported(condition.RulePanicked)
	case f.holds(condition.LacksPin):
		return f.reported(condition.LacksPin)
	case !f.holds(condition.CatchingUp) && f.holds(condition.PinSplit):
		return passed("sync", "no peer has shown more work on a chain with the pinned block")
	case !f.holds(condition.CatchingUp):
		return passed("sync", "no peer has shown more work")
	case f.holds(condition.SlowLink):
		return failed(condition.CatchingUp, "wait, since the blocks keep arriving", "at height %d of %d", s.Height, s.Target)
	case s.Waiting != "":
		return failed(condition.CatchingUp, fix, "at height %d of %d: %s", s.Height, s.Target, s.Waiting)
	default:
		return failed(condition.CatchingUp, fix, "at height %d of %d", s.Height, s.Target)
	}
}

func checkIdentity(f *Facts) Check {
	if f.Identity.Copied != "" {
		return passed("identity", "%s", f.Identity.Copied)
	}
	return passed("identity", "no other node is known to run with this node's key")
}

func warnCopiedKey(f *Facts) []Check {
	if f.Identity.Copied == "" {
		return nil
	}
	return []Check{failed(condition.KeyCopied, "", "%s", f.Identity.Copied)} // which says what to do
}

// LostKey returns a warning while a key that the node has replaced is that of a validator.
func LostKey(id Identity) []Check {
	if id.Lost == "" {
		return nil
	}
	fix := fmt.Sprintf("stop the node and restore %s from your copy, or let the other validators replace that address; "+
		"if that validator runs elsewhere, remove %s once this node has started", id.KeyFile, id.FormerFile)
	return []Check{failed(condition.KeyLost, fix, "node.key of the validator %s is missing, so this node has another address and does not vote for it", id.Lost)}
}
