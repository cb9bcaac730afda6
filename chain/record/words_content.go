package record

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// subject says in a few words what a proved record is, or which file of the user it matches.
func (r *report) subject() string {
	switch {
	case r.items != nil:
		return r.items.subject()
	case r.token != nil:
		return r.stamped()
	case r.File == nil:
		return r.recorded()
	case r.isRenamed():
		return fmt.Sprintf("%s, as %s,", r.fileName(), quoteUpTo(r.record.File.Name, maxNameLetters))
	}
	return r.fileName()
}

func (r *report) fileName() string { return cmp.Or(r.File.Name, "your file") }

// recorded says in a few words what is on record.
func (r *report) recorded() string {
	tx := &r.receipt.Transaction
	if b, err := ParseBatch(tx.Data); err == nil {
		return b.subject()
	}
	about := ""
	if r.record.Subject != "" {
		about = " about " + quote(r.record.Subject)
	}
	switch file := r.record.File; {
	case file != nil:
		return fmt.Sprintf("a file %s%s with SHA-256 %s", quoteUpTo(file.Name, maxNameLetters), about, file.SHA256)
	case r.record.Withdrawn:
		return "a withdrawal of the record" + about
	case tx.Data != "" || tx.To == "":
		return "the text " + quote(r.record.Text) + about
	case tx.Amount == 1:
		return fmt.Sprintf("a payment of 1 coin to %s", tx.To)
	}
	return fmt.Sprintf("a payment of %d coins to %s", tx.Amount, tx.To)
}

func (r *report) sayOfContent(f finding) phrase {
	switch f.Code {
	case CodeDamaged:
		return r.sayDamaged(f.detail)
	case CodeDiffers:
		return r.sayDiffers(f.detail)
	case CodeWrongName:
		return say("the record is not of a file named %q", r.FileName).because("The receipt is about %s.", r.recorded())
	case CodeWrongSubject:
		return r.sayWrongSubject(f.detail)
	case CodeCannotCheck:
		if _, later := f.detail.(laterVersion); later {
			return say("%s has blocks of version %d, which this program does not know", cmp.Or(r.Name, "the receipt"), r.receipt.Version()).
				because("Verify it with a newer release of lp2pnode.")
		}
		if d, ok := f.detail.(noTimeStamp); ok && errors.Is(d.why, timestamp.ErrNoToken) {
			return say("%s has no time-stamp to check", cmp.Or(r.Name, "this file")).because("%s.", upperFirst(d.why.Error()))
		} else if ok {
			return say("the time-stamp has a hash function that cannot be checked").
				because("The reason: %v. lp2pnode serve issues no such time-stamp, so check it with a tool such as openssl ts.", d.why)
		}
		return say("a time-stamp has no file name, so the name %q cannot be checked", r.FileName).because("Verify it without --name.")
	case CodeNeedsReceiptFile:
		return say("%s has only the root of %s, so nothing was compared", cmp.Or(r.Name, "the receipt"), r.recorded()).
			because("Pass the receipt file that lp2pnode record wrote, or the proof of one item.")
	}
	if r.format == Log {
		return say("no line of %s has a receipt yet", r.Name)
	}
	return say("%s has no receipt yet", r.Name).
		because("If lp2pnode record still runs, wait until it ends. If it was interrupted, repeat that command.").
		because("If a node's web UI has saved the file, drop it there, and save it again with its receipt. Otherwise get a whole copy of the receipt file.")
}

func (r *report) sayDamaged(detail any) (p phrase) {
	switch d := detail.(type) {
	case noReceipt:
		p = say("%s is not a receipt, or a part of it is damaged", cmp.Or(r.Name, "this")).
			because("The reason: %v. Pass the file that lp2pnode record --receipt wrote, and the recorded file with --file.", d.why)
	case brokenReceipt:
		p = say("%s was changed or forged: its parts do not fit together", cmp.Or(r.Name, "the receipt")).because("The reason: %v.", d.why)
	case noTimeStamp:
		p = say("%s is neither a receipt nor a time-stamp that can be checked", cmp.Or(r.Name, "this")).because("The reason: %v.", d.why)
	}
	return p
}

func (r *report) sayDiffers(detail any) phrase {
	switch d := detail.(type) {
	case otherText:
		return say("the text %s is not on record", quote(r.Text)).because("The receipt is about %s.", r.recorded())
	case otherImprint:
		return say("the time-stamp is not for %s, whose %s is %x, not %x", r.stamped(), r.token.Imprint.Hash, d.digest, r.token.Imprint.Digest).
			because("The time-stamp may be valid for another file. One from a signing tool is for the signature, not for the signed file.")
	case otherToken:
		return say("the time-stamp is not the one on record").because("The time-stamp was changed, or the receipt belongs to another record.")
	}
	const advice = "The receipt may be valid for another file."
	switch want := r.record.File; {
	case want == nil:
		return say("the transaction records no file, but %s", quote(r.receipt.Transaction.Data)).
			because("The receipt may be valid for another file or a text. To compare a text, pass it with --text.")
	case want.Size != r.File.Size:
		return say("%s is not the file on record: it has %d bytes, the file on record has %d", r.fileName(), r.File.Size, want.Size).because(advice)
	default:
		return say("%s is not the file on record: its SHA-256 is %s, not %s", r.fileName(), r.File.SHA256, want.SHA256).because(advice)
	}
}

func (r *report) sayWrongSubject(detail any) phrase {
	switch p := say("the record is not about %q", r.Subject); {
	case detail == otherBatchName{}:
		return p.because("%s has no record by which the same key gave it this name. To list what has the name, run lp2pnode history.", upperFirst(r.Node.Name))
	case r.record.Subject == "":
		return p.because("It has no subject.")
	default:
		return p.because("Its subject is %q.", r.record.Subject)
	}
}

// stamped says what a time-stamp is compared with, or else what it is for.
func (r *report) stamped() string {
	switch {
	case r.Text != "":
		return "the text " + quote(r.Text)
	case r.File != nil:
		return r.fileName()
	}
	return fmt.Sprintf("data with %s %x", r.token.Imprint.Hash, r.token.Imprint.Digest)
}

func (r *report) sayOfTimeStamp(f finding) phrase {
	says := r.token.Time.Format(dateLayout)
	switch p := say("no record of the time-stamp was found"); {
	case f.Code == CodeDatedBack:
		return say("its time-stamp is dated back to %s", says).
			because("The time-stamp was recorded in a block of %s. Tools that check only its signature accept the earlier time.", dateOf(r.receipt.Header.Timestamp))
	case f.Code == CodeTimeUnconfirmed:
		return say("the receipt does not confirm the time-stamp's own time, %s", says)
	case r.Unanswered.Node != nil:
		return p.because("It carries no receipt, and the node did not give one: %v.", r.Unanswered.Node)
	case r.Node != nil:
		return p.because("It carries no receipt, and %s has no record of it. The time-stamp is forged or of another authority, or the node is out of date or of another chain.", r.Node.Name)
	default:
		return p.because("It carries no receipt. Name a node of its chain with --api.")
	}
}

func (r *report) explainTimeStamp() []string {
	if r.token == nil || !r.provesContent() || r.has(CodeDatedBack) || r.has(CodeTimeUnconfirmed) {
		return nil
	}
	return sentence("The time-stamp itself says %s. This proof does not depend on its signature or certificate, which were not checked.", r.token.Time.Format(dateLayout))
}
