// Package condition is the table of everything that can be wrong with a node: each cause with its code, the views that
// report it, and what the node must not do or claim while it holds. Every decider in the node and its API asks this table.
//
// The package is pure. The node registers a probe for each cause that has an effect.
package condition

import "cmp"

// Cause is something that can be wrong with a node. If several hold, the first one in the table is named.
type Cause int

// Effect is a set of things that a node must not do or claim.
type Effect uint

// The effects.
const (
	NoBlocks       Effect = 1 << iota // it produces no blocks
	NoVotes                           // it casts no votes
	NoTransactions                    // it accepts no transactions, because it would judge them by a wrong state
	NoAnswers                         // it answers no question about the chain
	NoDenials                         // it does not say that something does not exist
	Incomplete                        // it makes no backups or exports, which would be taken for the whole chain
	Behind                            // it says that it may lack the latest records
	NotSynced                         // it does not call itself synced
)

// Report says where a cause is shown with its code.
type Report int

// The reports.
const (
	Unreported Report = iota // another row with the same code is shown, or the cause is no problem
	Readiness                // it fails a check of /readyz
	Liveness                 // it fails a check of /livez
	Warning                  // it needs an operator, although the node is ready
	APIWarning               // a Warning that the API adds, from what only the API knows
)

// Row describes a cause.
type Row struct {
	Code    string // names the cause for programs
	Check   string // the name of the check or warning
	Report  Report
	Effects Effect
	Meaning string // for the manual

	// EnforcedElsewhere has further effects, which a part of the node enforces by itself. Only the manual reads them.
	EnforcedElsewhere Effect

	UntilEnd bool // the cause is only about future blocks, so it never holds on an ended ledger

	// Fix is the advice for a cause that is reported with the sentence of its probe. It is empty if package health
	// has a function for the cause.
	Fix string

	BehindCode string // in place of Code, where the node says that it is behind
	BehindWhy  string // in place of the probe's sentence there
}

// Row returns the cause's row of the table.
func (c Cause) Row() *Row { return &table[c] }

// Causes returns all causes, in the order of the table.
func Causes() []Cause {
	all := make([]Cause, count)
	for i := range all {
		all[i] = Cause(i)
	}
	return all
}

// Probes has a function for each cause that has an effect or a Fix. It says why the cause holds now, or returns "". It
// must be safe for concurrent use, and wait for neither a peer nor a change of the ledger.
type Probes [count]func() string

// Finding is a cause that holds. Its zero value means that none does.
type Finding struct {
	Cause Cause
	Why   string
}

// Holds reports whether something was found.
func (f Finding) Holds() bool { return f.Why != "" }

// Code returns the code of the cause, or "" if nothing was found.
func (f Finding) Code() string {
	if !f.Holds() {
		return ""
	}
	return f.Cause.Row().Code
}

// AsBehind returns the code and the sentence with which a node says that it is behind.
func (f Finding) AsBehind() (code, why string) {
	if !f.Holds() {
		return "", ""
	}
	row := f.Cause.Row()
	return cmp.Or(row.BehindCode, row.Code), cmp.Or(row.BehindWhy, f.Why)
}

// Why returns the first cause of an effect that holds. It calls only the probes of that effect.
func (p *Probes) Why(e Effect) Finding {
	for cause := range count {
		if table[cause].Effects&e == 0 {
			continue
		}
		if why := p.ask(cause); why != "" {
			return Finding{cause, why}
		}
	}
	return Finding{}
}

// ask returns why a cause holds, or "".
func (p *Probes) ask(cause Cause) string {
	if p[cause] == nil { // A stopped directory has only some.
		return ""
	}
	if table[cause].UntilEnd && p.ask(Ended) != "" {
		return ""
	}
	return p[cause]()
}

// Reported returns the sentences of all causes that hold, have a probe and are shown with their code.
func (p *Probes) Reported() map[Cause]string {
	found := map[Cause]string{}
	for cause := range count {
		if table[cause].Report == Unreported {
			continue
		}
		if why := p.ask(cause); why != "" {
			found[cause] = why
		}
	}
	return found
}
