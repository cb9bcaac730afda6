package bootstrap

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// The log has one warning for each cause, however many entries and attempts it concerns. Entries count as failing
// for the same cause if the user has to do the same about them.

// failureKind says how an entry fails.
type failureKind int

const (
	unreached failureKind = iota // the dial or the lookup fails
	unusable                     // the peer answers, but one side refuses the other
)

var failureMessages = [...]string{
	unreached: "bootstrap entry not reached, trying again",
	unusable:  "cannot use a bootstrap peer",
}

// failure is the result of an attempt to use an entry.
type failure struct {
	kind         failureKind
	problem, fix string
}

// outage is how an entry has failed since all its peers were last connected.
type outage struct {
	last   failure
	warned bool
	byKind [len(failureMessages)]struct {
		since     time.Time // of the first failure
		warnedAt  time.Time
		warnedFix string
	}
}

func (o *outage) note(f failure, now time.Time) {
	o.last = f
	if o.byKind[f.kind].since.IsZero() {
		o.byKind[f.kind].since = now
	}
}

// isNews reports whether the last failure may be logged. After a warning, the log is silent for an hour if the user
// has to do the same, and otherwise for a minute.
func (o *outage) isNews(now time.Time) bool {
	state := o.byKind[o.last.kind]
	if state.warnedFix == o.last.fix {
		return now.Sub(state.warnedAt) >= repeatReport
	}
	return now.Sub(state.warnedAt) >= nextReport
}

func (o *outage) noteWarning(now time.Time) {
	o.warned = true
	o.byKind[o.last.kind].warnedAt = now
	o.byKind[o.last.kind].warnedFix = o.last.fix
}

// report notes a failure that may pass by itself, and warns if the entry has failed for its whole grace period.
func (c *Connector) report(e *entryState, f failure, now time.Time) {
	e.outage.note(f, now)
	if now.Sub(e.outage.byKind[f.kind].since) >= c.graceOf(e) {
		c.warn(e, now)
	}
}

func (c *Connector) graceOf(e *entryState) time.Duration {
	if grace := c.cfg.GracePeriod; grace != nil {
		return grace(e.solePeer())
	}
	return 0
}

// warn logs the last failure of an entry if that is news, and names all others that fail for the same cause.
func (c *Connector) warn(e *entryState, now time.Time) {
	if !e.outage.isNews(now) {
		return
	}
	concerned := []*entryState{e}
	for _, other := range c.entries {
		if other != e && other.failsLike(e) && other.outage.isNews(now) && c.graceOf(other) != problems.EndlessGrace {
			concerned = append(concerned, other)
		}
	}
	for _, one := range concerned {
		one.outage.noteWarning(now)
	}
	f := e.outage.last
	c.log.Warn(failureMessages[f.kind], append(c.logAttrs(concerned), "error", f.problem, "fix", c.entryAdvice(f.fix))...)
}

// entryAdvice returns the fix for an entry. A node that has peers needs no other address, but only a correct entry.
func (c *Connector) entryAdvice(fix string) string {
	if fix == unreachableFix && len(c.cfg.Network.Nodes()) > 0 {
		return staleEntryFix
	}
	return fix
}

// failsLike reports whether two entries fail for the same cause. A name that is not resolved is a cause of its own.
func (e *entryState) failsLike(other *entryState) bool {
	return e.outage.last.kind == other.outage.last.kind && e.outage.last.fix == other.outage.last.fix && e.problem == other.problem
}

// solePeer returns the peer of an entry, or "" if it has none or several.
func (e *entryState) solePeer() peer.ID {
	if len(e.peers) != 1 {
		return ""
	}
	return e.peers[0]
}

// logAttrs describes some entries. Of those that lead to the same peer, it takes the first.
func (c *Connector) logAttrs(entries []*entryState) []any {
	nameOf := c.cfg.NameOf
	var subjects []problems.Subject
	var seen []peer.ID
	for _, e := range entries {
		id := e.solePeer()
		if id != "" && slices.Contains(seen, id) {
			continue
		}
		seen = append(seen, id)
		subject := problems.Subject{ID: e.Text}
		if nameOf != nil {
			subject.Name = nameOf(id)
		}
		subjects = append(subjects, subject)
	}
	return problems.LogAttrs("entry", subjects)
}
