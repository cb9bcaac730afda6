package record

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

func (r *report) sayFrom() string {
	if r.organisation == "" {
		return ""
	}
	return ", from " + r.organisation
}

func (r *report) explainOrganisation() []string {
	switch {
	case r.organisation != "":
	case r.rules != nil && r.lacksWriter():
		return sentence("The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt %s", r.receipt.Transaction.ID())
	case r.rules == nil && (r.receipt.Writer != nil || r.Organisation != ""):
		return sentence("To prove the organisation of its sender, add --genesis FILE.")
	}
	return nil
}

func (r *report) sayOfSender(f finding) phrase {
	from := r.receipt.Transaction.From
	switch p := say("the record is not from %s", r.Organisation); {
	case f.Code == CodeOrganisationUnproved:
		return say("it is not proved that it is from %s", r.Organisation)
	case f.Code == CodeForgedOrganisation:
		return say("the name of the organisation in the receipt is forged").because("The reason: %v.", f.detail)
	case f.Code == CodeUnsigned && r.Genesis == nil:
		return say("the chain of %s does not have the receipt's block %d", r.Node.Name, r.receipt.Tip.Height).
			because("The sender has not signed the record for chain %s. The receipt is forged, or the node belongs to another chain.", r.rules.Params.ChainID)
	case f.Code == CodeUnsigned:
		return say("the sender has not signed the record for chain %s", r.rules.Params.ChainID).
			because("The receipt is forged, or of another chain. Make sure that you gave the genesis file of the receipt's chain.")
	case f.detail != otherOrganisation{}:
		return say("the record is not from %s", r.From).because("The receipt names %s as its sender.", from)
	case r.organisation != "":
		return p.because("The receipt names %s as its organisation.", r.organisation)
	case r.rules.Params.Organisations == nil:
		return p.because("Chain %s has no organisations. Its records are from keys, and this one is from %s.", r.rules.Params.ChainID, from)
	default:
		return p.because("The transaction is a governance transaction, not a record.")
	}
}

// sayName says which version of an archive, or which log, of its name a batch is.
func (r *report) sayName() string {
	n, kind := r.name, "version"
	if n == nil {
		return ""
	}
	if r.receipt != nil && r.isLog() {
		kind = "log"
	}
	return fmt.Sprintf(", as %s %d of %d of %q, named on %s", kind, n.Number, n.Of, n.Subject, dateOf(n.Timestamp))
}

func (r *report) explainName() (all []string) {
	if r.name == nil {
		return nil
	}
	if all = sentence("The name is the node's word, from transaction %s.", r.name.ID); r.isLog() {
		all = append(all, "A log that was rewritten from its first line shows as one more log with this name.")
	}
	return all
}

func (r *report) sayOfStanding(f finding) phrase {
	switch f.Code {
	case CodeSubjectUnproved:
		why := r.Unanswered.Standing
		if l := r.lineage(); l != nil {
			why = l.Err
		}
		return say("it is not proved that it has the name %q", r.Subject).because("Only a node that is up to date knows the name of an archive or a log.").here(why)
	case CodeStolen:
		return say("its key was reported stolen for that time")
	case CodeWithdrawn:
		return say("its issuer has withdrawn it%s", r.sayNotUndone("a withdrawal"))
	case CodeReplaced:
		return r.sayReplaced(f.detail.(succession))
	case CodeLogForked:
		return say("its key had recorded other lines from line %d on", r.Lineage.ForkLine).
			because("Transaction %s continued the log at that line earlier. So this log was rewritten, or continued from an old copy of its receipt file.", r.Lineage.Fork)
	case CodeLogGoesOn:
		return say("the log goes on").because("The node has the next batch in transaction %s, so this receipt file is an old copy, or was cut.", r.continued)
	case CodeLineExtended:
		return say("the line has become longer since").because("Transaction %s records the line again with more text. Extract its proof again from the receipt file.", f.detail)
	case CodeStatusUnknown:
		return sayUnknown(f.detail)
	}
	return phrase{} // the subject shows another name, and the end of the first line that nothing was compared
}

// sayNotUndone says that the effect of a payment or an order outlasts its successor. It is empty for a plain record.
func (r *report) sayNotUndone(successor string) string {
	switch r.receipt.Transaction.To {
	case "":
		return ""
	case chain.SystemAddress:
		return " (" + successor + " does not undo a governance transaction or a payment to the system account)"
	}
	return " (" + successor + " does not undo a payment, so the coins stay paid)"
}

// sayReplaced words a replaced record. A later version of an archive may have the same files.
func (r *report) sayReplaced(s succession) phrase {
	switch p := say("the archive has a later version"); {
	case !s.ofName:
		return say("its issuer has replaced it%s", r.sayNotUndone("a later record"))
	case r.format == ItemProof:
		return p.because("The file may be unchanged in the later version: to prove that, extract it from the newest receipt file.")
	default:
		return p
	}
}

func sayUnknown(detail any) phrase {
	switch d := detail.(type) {
	case unknownEnd:
		return say("it is not known whether the log goes on").because("The search for a later batch failed: %v.", d.why)
	case unknownLine:
		return say("it is not known whether the line has become longer since").because("The search for a later batch failed: %v.", d.why)
	case unknownLineage:
		return say("it is not known whether its issuer has recorded another version").because("The search for its name and for other branches failed: %v.", d.why)
	}
	return say("it is not known whether the record still holds")
}

// notice returns the status in words.
func (r *report) notice(status Status) string {
	var text string
	switch {
	case status == "":
	case r.adopted != nil:
		text = r.adopted.Notice
	case status == Current:
		text = "The node has no later record by which its issuer replaced or withdrew it."
	case status == Unknown:
		text = r.whyUnknown()
	default:
		text = r.whyObsolete()
	}
	if text != "" && r.adopted == nil && r.has(CodeLedgerEnded) {
		text += " That is the status " + r.asOfEnd() + "."
	}
	switch c := r.items; {
	case text == "" || c == nil || !c.isLines():
		return text
	case c.Format == Log:
		return "The status of a log is that of its last batch. " + text
	}
	return "The status of a line is that of its own batch. " + text
}

func (r *report) asOfEnd() string {
	return fmt.Sprintf("as of %s, when the ledger ended", r.Node.Ended.UTC().Format(dateLayout))
}

func (r *report) whyObsolete() string {
	var all []string
	for _, f := range r.findings {
		switch d := f.detail.(type) {
		case *Standing:
			all = append(all, fmt.Sprintf("Its organisation has reported the key %s as stolen since block %d, and the record is in block %d. Ask the organisation whether it wrote the record.",
				r.receipt.Transaction.From, d.StolenSince, r.receipt.Header.Height))
		case succession:
			all = append(all, d.describe(Status(f.Code)))
		}
	}
	return strings.Join(all, " ")
}

func (r *report) whyUnknown() string {
	if r.has(CodeLogForked) {
		return "The node has an earlier branch of this log, so this one is not current."
	}
	if r.has(CodeLogGoesOn) {
		return "The node has a later batch than this receipt file, so verify the newest copy to learn the status."
	}
	text := "A receipt cannot show whether its issuer replaced or withdrew the record later"
	if r.organisation != "" {
		text += ", or reported its key as stolen"
	}
	if r.predecessor != nil && r.Node == nil {
		return fmt.Sprintf("%s. Only a node of the earlier ledger %s knows that.", text, r.predecessor.Params.ChainID)
	}
	text += ". Only a node that is up to date knows that."
	why := r.Unanswered.Standing
	if l := r.lineage(); l != nil {
		why = cmp.Or(why, l.Err, r.Unanswered.Continued)
	}
	switch {
	case why != nil:
		return fmt.Sprintf("%s Here %v.", text, why)
	case r.Node == nil && r.Unanswered.Node == nil && !r.Current:
		return text + " To ask one, pass --current."
	}
	return text
}

func (s *Standing) describe(status Status) string {
	text := fmt.Sprintf("It was %s %s.", status, s.Successor.describe())
	switch {
	case s.Latest == nil || s.Latest.ID == s.Successor.ID:
		return text
	case s.Latest.Withdrawal:
		return fmt.Sprintf("%s The issuer's last record about the subject is a withdrawal, %s.", text, s.Latest.describe())
	}
	return fmt.Sprintf("%s The issuer's last version came %s.", text, s.Latest.describe())
}

func (s *Successor) describe() string {
	text := fmt.Sprintf("on %s with transaction %s in block %d", dateOf(s.Timestamp), s.ID, s.Height)
	if !s.Settled {
		text += ", which is not final yet"
	}
	return text
}
