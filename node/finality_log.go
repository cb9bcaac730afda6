package node

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// finalityLog logs when a validator goes missing or harms the others, or finality stops, and when that ends.
type finalityLog struct {
	log     *slog.Logger
	missing map[chain.Address]bool
	awaited int // founders at the last report
	stopped bool
	failing map[string]int // how many checks failed at the last report, by its message
}

// watchFinality keeps the log up to date until ctx or the ledger ends. It also keeps the watch for records that are left out going
// while nobody asks for the node's health.
func (n *Node) watchFinality(ctx context.Context) {
	l := finalityLog{log: n.log, missing: map[chain.Address]bool{}, failing: map[string]int{}}
	for tick := time.Tick(health.MissingAfter / 4); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			if n.hasEnded() {
				return
			}
			facts := n.allFacts()
			l.reportChecks(facts)
			if !n.admission.isRemoved.Load() { // A removed node would blame the validators that have disconnected it.
				l.update(facts, n.awaitedFounders())
			}
		}
	}
}

// report logs the checks that fail, if there are more of them than before.
func (l *finalityLog) report(message string, checks ...health.Check) {
	checks = slices.DeleteFunc(checks, func(c health.Check) bool { return c.OK })
	if len(checks) > l.failing[message] {
		for _, c := range checks {
			l.log.Warn(message, "reason", c.Detail, "hint", c.Fix)
		}
	}
	l.failing[message] = len(checks)
}

// reportChecks logs the faults that a node can tell without any peer.
func (l *finalityLog) reportChecks(f *health.Facts) {
	l.report("a validator signs conflicting blocks", health.ConflictingBlocks(f)...)
	l.report("the disk is filling up", health.Growth(f)...)
}

// update logs what has changed. awaited are the founders that have yet to start their nodes.
func (l *finalityLog) update(f *health.Facts, awaited []string) {
	l.report("records are being left out", health.CheckInclusion(f))
	if f.Has(condition.NotSynced) || f.Finality.Silent != "" {
		return // these have messages of their own
	}
	var connected, away []health.Validator // They are missing for different causes.
	for _, v := range f.Finality.Validators {
		if v.Connected || v.Address == f.Self {
			connected = append(connected, v)
		} else if !slices.Contains(awaited, v.Name) {
			away = append(away, v)
		}
	}
	l.reportMissing(away)
	l.reportBack(f.Finality.Validators)
	if len(awaited) > 0 { // The connected validators may have no quorum in which to vote yet.
		l.reportAwaited(awaited)
		return
	}
	l.reportMissing(connected)
	check := health.CheckFinality(f)
	if !check.OK && !l.stopped {
		l.log.Warn("blocks cannot become final", "reason", check.Detail, "hint", check.Fix)
	} else if check.OK && l.stopped {
		l.log.Info("blocks can become final again", "final", f.Finality.Height)
	}
	l.stopped = !check.OK
}

func (l *finalityLog) reportAwaited(founders []string) {
	if len(founders) != l.awaited {
		l.log.Info("waiting for the other founders to connect", "names", problems.Names(founders))
	}
	l.awaited = len(founders)
}

// reportMissing logs one line for the validators that have gone missing. It sorts its argument by name.
func (l *finalityLog) reportMissing(validators []health.Validator) {
	var gone []problems.Subject
	var reason string // of the first
	slices.SortStableFunc(validators, func(a, b health.Validator) int { return problems.CompareNames(a.Name, b.Name) })
	for _, v := range validators {
		if v.Missing != "" && !l.missing[v.Address] {
			gone = append(gone, problems.Subject{ID: string(v.Address), Name: v.Name})
			reason = cmp.Or(reason, v.Missing)
			l.missing[v.Address] = true
		}
	}
	hint := "tell its operator"
	if len(gone) > 1 {
		reason = problems.Labels(gone)[0] + ": " + reason
		hint = "tell their operators"
	}
	if len(gone) > 0 {
		l.log.Warn("a validator is missing", append(problems.LogAttrs("validator", gone), "reason", reason, "hint", hint)...)
	}
}

// reportBack logs one line for the validators that are no longer missing.
func (l *finalityLog) reportBack(validators []health.Validator) {
	var back []problems.Subject
	for _, v := range validators {
		if v.Missing == "" && l.missing[v.Address] {
			back = append(back, problems.Subject{ID: string(v.Address), Name: v.Name})
			delete(l.missing, v.Address)
		}
	}
	if len(back) > 0 {
		l.log.Info("a validator is back", problems.LogAttrs("validator", back)...)
	}
}
