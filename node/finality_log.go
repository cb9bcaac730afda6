package node

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// finalityLog logs when a validator goes missing or finality stops, and when that ends.
type finalityLog struct {
	node    *Node
	missing map[chain.Address]bool
	stopped bool
	failing map[string]bool // by the name of a check that report has seen
}

func (l *finalityLog) run(ctx context.Context) error {
	l.missing = map[chain.Address]bool{}
	l.failing = map[string]bool{}
	for tick := time.Tick(missingAfter / 4); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			l.update()
		}
	}
}

// report logs a check when it begins to fail.
func (l *finalityLog) report(message string, check Check) {
	if !check.OK && !l.failing[check.Name] {
		l.node.log.Warn(message, "reason", check.Detail, "hint", check.Fix)
	}
	l.failing[check.Name] = !check.OK
}

func (l *finalityLog) update() {
	n := l.node
	f, _ := n.Finality()
	if f.Validates { // This also keeps the watch going while nobody asks for the node's health.
		l.report("records are being left out", checkInclusion(n))
	}
	l.report("a validator signs conflicting blocks", checkConflictingBlocks(n))
	l.report("the disk is filling up", checkGrowth(n))
	if f.Conflict != nil || f.Awaits != "" || f.Silent != "" || n.net.Sync().MustCatchUp() {
		return // these have messages of their own
	}
	for _, v := range f.Validators {
		switch missing := v.Missing != ""; {
		case missing && !l.missing[v.Address]:
			n.log.Warn("a validator is missing", "validator", v.Address, "reason", v.Missing, "hint", "tell its operator")
			l.missing[v.Address] = true
		case !missing && l.missing[v.Address]:
			n.log.Info("a validator is back", "validator", v.Address)
			delete(l.missing, v.Address)
		}
	}
	check := checkFinality(n, &f)
	if !check.OK && !l.stopped {
		n.log.Warn("blocks cannot become final", "reason", check.Detail, "hint", check.Fix)
	} else if check.OK && l.stopped {
		n.log.Info("blocks can become final again", "final", f.Final.Height)
	}
	l.stopped = !check.OK
}
