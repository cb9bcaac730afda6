package record

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Status says whether a record still holds.
type Status string

// The statuses. The next record of the same issuer about the same subject decides.
const (
	Current   Status = "current"   // there is none
	Replaced  Status = "replaced"  // it is a file or a text
	Withdrawn Status = "withdrawn" // it is a withdrawal
	Stolen    Status = "stolen"    // whatever came later: the organisation has reported the key as stolen for that time
	Unknown   Status = "unknown"   // no node has said
)

// Standing is a node's word on what the issuer of a record has recorded since, about its subject.
type Standing struct {
	Status    Status     `json:"status" enum:"current,replaced,withdrawn,stolen" doc:"by the successor; current if there is none; stolen if its key was reported stolen for that time"`
	Successor *Successor `json:"successor,omitempty" doc:"the next record of the issuer about the subject"`
	Latest    *Successor `json:"latest,omitempty" doc:"the last one, which may be the successor"`

	StolenSince uint64 `json:"stolen_since,omitzero" doc:"with the status stolen, the height from which the key counts as stolen"`
}

// Successor is a later record of the same issuer about the same subject.
type Successor struct {
	ID         chain.Hash `json:"id" doc:"of the transaction"`
	Height     uint64     `json:"height" doc:"of its block"`
	Timestamp  uint64     `json:"timestamp" doc:"of its block, Unix ms"`
	Settled    bool       `json:"settled" doc:"its block is final, or has 6 confirmations on a chain without validators"`
	Withdrawal bool       `json:"withdrawal,omitempty"`
}

// addStanding says what became of a valid record, and applies Options.Current.
func (v *verifier) addStanding() {
	if v.addName(); v.Result == Valid {
		v.addStatus(v.standing())
		v.addFork()
	}
}

func (v *verifier) addStatus(s *Standing) {
	if v.Status = Unknown; s != nil && (s.Status == Current || s.Status == Stolen) {
		v.Status = s.Status
	} else if s != nil && s.Successor != nil && (s.Status == Replaced || s.Status == Withdrawn) {
		v.Status = s.Status
	}
	switch v.Status {
	case Current:
		v.Notice = "The node has no later record by which its issuer replaced or withdrew it."
	case Unknown:
		if v.Notice = v.whyUnknown(); v.Options.Current {
			v.qualify(CodeStatusUnknown, "it is not known whether the record still holds", true, NotProved)
		}
	case Stolen:
		v.Notice = fmt.Sprintf("Its organisation has reported the key %s as stolen since block %d, and the record is in block %d. Ask the organisation whether it wrote the record.", v.Receipt.Transaction.From, s.StolenSince, v.Receipt.Header.Height)
		v.qualify(CodeStolen, "its key was reported stolen for that time", v.Options.Current, NotValid)
	case Withdrawn:
		v.Notice = s.describe()
		v.qualify(CodeWithdrawn, "its issuer has withdrawn it", v.Options.Current, NotValid)
	case Replaced:
		v.Notice = s.describe()
		v.qualify(CodeReplaced, v.howReplaced(s), v.Options.Current, NotValid)
	}
}

func (v *verifier) whyUnknown() string {
	text := "A receipt cannot show whether its issuer replaced or withdrew the record later"
	if v.Verdict.Organisation != "" {
		text += ", or reported its key as stolen"
	}
	text += ". Only a node that is up to date knows that."
	switch {
	case v.Unanswered.Standing != nil:
		return fmt.Sprintf("%s Here %v.", text, v.Unanswered.Standing)
	case v.Node == nil && !v.Options.Current:
		return text + " To ask one, pass --current."
	}
	return text
}

// addEndOfLog says whether the node has a later batch of a log, and applies Options.Current.
func (v *verifier) addEndOfLog() {
	switch {
	case !v.wholeLog:
	case v.Unanswered.Continued != nil:
		v.explain("The search for a later batch failed: %v.", v.Unanswered.Continued)
		v.qualify(CodeStatusUnknown, "it is not known whether the log goes on", v.Options.Current, NotProved)
	case v.Options.Continued != chain.Hash{}:
		v.Verdict.Continued = v.Options.Continued
		v.explain("The node has the next batch in transaction %s, so this receipt file is an old copy, or was cut.", v.Options.Continued)
		v.qualify(CodeLogGoesOn, "the log goes on", v.Options.Current, NotValid)
	}
}

func (s *Standing) describe() string {
	text := fmt.Sprintf("It was %s %s.", s.Status, s.Successor.describe())
	switch {
	case s.Latest == nil || s.Latest.ID == s.Successor.ID:
		return text
	case s.Latest.Withdrawal:
		return fmt.Sprintf("%s The issuer's last record about the subject is a withdrawal, %s.", text, s.Latest.describe())
	}
	return fmt.Sprintf("%s The issuer's last version came %s.", text, s.Latest.describe())
}

func (s *Successor) describe() string {
	text := fmt.Sprintf("on %s with transaction %s in block %d", roundUp(s.Timestamp).Format(dateLayout), s.ID, s.Height)
	if !s.Settled {
		text += ", which is not final yet"
	}
	return text
}
