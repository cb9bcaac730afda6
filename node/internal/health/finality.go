package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

const (
	goneFix = "contact the operators of the validators; lp2pnode help recovery says what to do if some are permanently lost"

	unknownRecovery = "a peer follows a recovery that this node has not adopted"
	recoveryFix     = "ask the other operators whether they made one; if so, adopt their file with lp2pnode validator recover (lp2pnode help recovery)"

	// LateFix says what to do if blocks come too late to become final.
	LateFix = "check that a node produces blocks, that its clock and those of the validators are right, and that their links are fast enough"
)

// CheckFinality fails if the chain grows but no block becomes final, or if the next one could not. The chain must have validators.
func CheckFinality(f *Facts) Check {
	check := findStall(f)
	if !check.OK && !f.holds(condition.Conflict) && f.Peers.LacksRecovery {
		return failed(condition.UnknownRecovery, recoveryFix, "%s; %s", check.Detail, unknownRecovery)
	}
	return check
}

// warnRecovery warns if the node has banned a peer for a recovery, and CheckFinality does not say
// so. A node that has just been rebuilt on a resting chain waits for no block yet.
func warnRecovery(f *Facts) []Check {
	if f.Peers.LacksRecovery && f.Finality != nil && findStall(f).OK {
		return []Check{failed(condition.RecoveryReported, recoveryFix, unknownRecovery)}
	}
	return nil
}

// warnMissing names the missing validators, or else says that the node reaches too few.
func warnMissing(f *Facts) (warnings []Check) {
	for _, v := range f.Finality.those(func(v Validator) bool { return !isPresent(v) }) {
		const fix = "contact its operator; the ledger stops while validators with a third of the power or more are offline"
		warnings = append(warnings, failed(condition.ValidatorMissing, fix, "%s is missing: %s", strings.TrimSpace(v.Name+" "+string(v.Address)), v.Missing))
	}
	if warnings == nil && f.holds(condition.NoQuorum) {
		const fix = "check this node's network, and ask the other operators whether their validators run"
		return []Check{failed(condition.NoQuorum, fix, "%s", f.Found[condition.NoQuorum])}
	}
	return warnings
}

func findStall(f *Facts) Check {
	state := f.Finality
	switch {
	case f.holds(condition.Conflict):
		return failed(condition.Conflict, goneFix, "%s", f.Found[condition.Conflict])
	case f.holds(condition.Outdated):
		return f.reported(condition.Outdated)
	case f.holds(condition.AwaitsTrust):
		return f.reported(condition.AwaitsTrust)
	case f.hasEnded():
		return passed("finality", "the last block, %d, is final", state.Height)
	case state.Silent != "":
		return failed(condition.NotVoting, "", "this validator does not vote: %s", state.Silent)
	case state.Lag == 0 && f.validates() && !state.hasQuorum(isPresent): // other nodes need not stay connected to the validators
		return withClocks(f, failed(condition.ValidatorsMissing, "lp2pnode validator list shows which ones. Check this node's network, and "+goneFix,
			"so many validators are missing that the next record cannot become final"))
	case state.Lag <= StuckAfter(&f.Params), f.holds(condition.SlowLink): // A slow link fails the check of sync.
		return passed("finality", "block %d is final", state.Height)
	}
	stall := fmt.Sprintf("no final block for %s: %s", state.Lag.Round(time.Second), state.describeMissing())
	switch {
	case !state.hasQuorum(f.reaches):
		const fix = "see whether blocks become final on another node (lp2pnode status). If so, give this one the addresses of two nodes with --bootstrap or lp2pnode peers connect. If not, "
		return withClocks(f, failed(condition.CutOff, fix+goneFix, "%s; %s", stall, f.describeCutOff()))
	case state.LateTip != "":
		return withClocks(f, failed(condition.LateBlocks, LateFix+". If so, "+goneFix, "%s; %s", stall, state.LateTip))
	case !state.hasQuorum(isPresent):
		return withClocks(f, failed(condition.ValidatorsMissing, goneFix, "%s", stall))
	}
	return withClocks(f, failed(condition.NoFinalBlock, goneFix, "%s", stall))
}

// withClocks adds wrong clocks to a failed check. If the validators would have a quorum with right
// clocks, that is the fix, and nobody needs a recovery.
func withClocks(f *Facts, check Check) Check {
	tolerance := min(ClockTolerance(&f.Params), time.Duration(f.Params.MaxBehindMS())*time.Millisecond)
	isWrong := func(v Validator) bool { return v.Ahead.Abs() > tolerance }
	var causes []string
	for _, v := range f.Finality.those(isWrong) {
		causes = append(causes, fmt.Sprintf("the clock of validator %s differs from this one by %s", f.Finality.label(v), v.Ahead.Abs().Round(time.Second)))
	}
	if causes == nil {
		return check
	}
	if f.Clock.Offset.Abs() > tolerance && f.Clock.Warning != "" { // most peers differ
		causes = []string{f.Clock.Warning}
	}
	check.Detail += "; " + strings.Join(causes, "; ")
	if f.Finality.hasQuorum(func(v Validator) bool { return isPresent(v) || isWrong(v) }) {
		const fix = "correct the wrong clock (timedatectl set-ntp true on its machine), and have each stopped validator started"
		return failed(condition.ValidatorClocks, fix, "%s", check.Detail)
	}
	return check
}

// label returns the name of a validator, or its address if it has no name of its own.
func (s *Finality) label(v Validator) string {
	namesakes := s.those(func(other Validator) bool { return other.Name == v.Name })
	if v.Name == "" || len(namesakes) > 1 {
		return string(v.Address)
	}
	return v.Name
}

func isPresent(v Validator) bool { return v.Missing == "" }

func (f *Facts) isSelf(v Validator) bool { return v.Address == f.Self }

func (f *Facts) reaches(v Validator) bool { return v.Connected || f.isSelf(v) }

// validates reports whether this node is a validator.
func (f *Facts) validates() bool {
	return f.Finality != nil && slices.ContainsFunc(f.Finality.Validators, f.isSelf)
}

// those returns the validators that match. It may be called on nil.
func (s *Finality) those(match func(Validator) bool) []Validator {
	if s == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Validators), func(v Validator) bool { return !match(v) })
}

// hasQuorum reports whether the validators that match are enough for a decision.
func (s *Finality) hasQuorum(match func(Validator) bool) bool {
	all, power := chain.Validators{}, uint64(0)
	for _, v := range s.Validators {
		all[v.Address] = v.Power
		if match(v) {
			power += v.Power
		}
	}
	return all.HasQuorum(power)
}

// describeMissing names the missing validators.
func (s *Finality) describeMissing() string {
	var missing []string
	for _, v := range s.those(func(v Validator) bool { return !isPresent(v) }) {
		missing = append(missing, s.label(v))
	}
	if len(missing) == 0 {
		return "no validator is known to be missing, but too few vote for one block"
	}
	slices.Sort(missing)
	return fmt.Sprintf("%d of %d validators do not vote: %s", len(missing), len(s.Validators), strings.Join(missing, ", "))
}

func (f *Facts) describeCutOff() string {
	connected := f.Finality.those(func(v Validator) bool { return v.Connected })
	others := f.Finality.those(func(v Validator) bool { return !f.isSelf(v) })
	return fmt.Sprintf("this node may be cut off, because it is connected to %d of %d other validators, too few to finalize blocks", len(connected), len(others))
}
