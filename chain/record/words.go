package record

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// The files words*.go turn a finished report into sentences. Nothing that they do changes a result.

const dateLayout = "2 Jan 2006 15:04:05 UTC"

// phrase is a finding in words.
type phrase struct {
	claim  string   // a clause that can stand alone in the first line; it may be empty for a reservation
	except string   // in place of claim, what the proof does not cover: "2 erased items"
	basis  []string // sentences that explain it, and say what to do
}

func say(format string, args ...any) phrase { return phrase{claim: fmt.Sprintf(format, args...)} }

// because returns the phrase with one more sentence in its basis.
func (p phrase) because(format string, args ...any) phrase {
	p.basis = append(p.basis, fmt.Sprintf(format, args...))
	return p
}

func (r *report) phraseOf(f finding) phrase {
	if own, ok := f.detail.(*Verdict); ok {
		return phraseOfCaller(f, own)
	}
	if f.scope == ofItems {
		return r.sayOfItems(f)
	}
	if _, ok := f.detail.(furtherTokens); ok {
		return say("only one of the %d time-stamps in the signature was checked", r.TimeStamp.Others+1).
			because("To check another one, extract its token and verify that.")
	}
	switch f.Code {
	case CodeDamaged, CodeDiffers, CodeWrongName, CodeWrongSubject, CodeNeedsReceiptFile, CodeCannotCheck, CodeNoReceiptYet:
		return r.sayOfContent(f)
	case CodeWrongSender, CodeUnsigned, CodeForgedOrganisation, CodeOrganisationUnproved:
		return r.sayOfSender(f)
	case CodeBadCertificate, CodeBeforeGenesis, CodeOtherHash, CodeOtherBlock, CodeNoTrust, CodeUntrustedRecovery, CodeNodeLacksBlock:
		return r.sayOfTrust(f)
	case CodeOtherCheckpoint, CodeNotWitnessed, CodeBadCheckpoint:
		return r.sayOfWitnesses(f)
	case CodeTimeStampUnrecorded, CodeDatedBack, CodeTimeUnconfirmed:
		return r.sayOfTimeStamp(f)
	case CodeNodeSilent:
		return r.saySilent()
	case CodePredecessor: // the first line names the ledger
		return phrase{}
	case CodeLedgerEnded:
		return say("its status is %s", r.asOfEnd()).
			because("Since then, nobody can replace or withdraw a record of that ledger, or report its key as stolen.")
	}
	return r.sayOfStanding(f)
}

// phraseOfCaller words a finding of a verdict that BatchOptions.VerifyReceipt has made or edited.
func phraseOfCaller(f finding, own *Verdict) phrase {
	switch edited := own.report; {
	case f.Result != Valid && f.Code == own.Code:
		if edited != nil && own.Summary == edited.issued.Summary {
			return say("%s", edited.summary("")) // the status gets its place in the new first line
		}
		return say("%s", own.Summary)
	case f.Result == Valid && edited != nil:
		if at := slices.IndexFunc(edited.findings, f.sameKind); at >= 0 {
			return phrase{claim: edited.phraseOf(edited.findings[at]).claim} // the caller's basis explains it
		}
	}
	return say("its receipt has the finding %s", f.Code)
}

// summary returns the first line of the verdict, after its result.
func (r *report) summary(status Status) string {
	var label string
	if status == Stolen || status == Withdrawn || status == Replaced {
		label = string(status) + ": "
	}
	if !r.provesContent() {
		var objections, others []string // the others say "it", so they follow what names the content
		for _, f := range r.headline() {
			if f.objects() {
				objections = append(objections, r.phraseOf(f).claim)
			} else {
				others = append(others, r.phraseOf(f).claim)
			}
		}
		return label + strings.Join(append(objections, others...), "; ")
	}
	text := label + r.subject() + " was " + r.onRecord(true)
	if slices.ContainsFunc(r.findings, finding.lacksFile) && r.findings[0].Result == Valid {
		text += "; no file was compared"
	}
	return text
}

// headline returns the findings that the first line names if the content is not proved: the deciding
// one, the first objection, every accusation, and every demand that cannot be checked.
func (r *report) headline() (named []finding) {
	if r.provesContent() {
		return nil
	}
	objection := slices.IndexFunc(r.findings, finding.objects)
	for i, f := range r.findings {
		repeats := f.Code == CodeLogGoesOn && f.scope == ofReceipt && slices.ContainsFunc(r.findings[i+1:], func(g finding) bool { return g.Code == f.Code })
		if (i == 0 || i == objection || f.Result == NotValid || f.Code == CodeCannotCheck) && !repeats {
			named = append(named, f)
		}
	}
	return named
}

// onRecord returns the predicate of a proved receipt, "on record by …", with its reservations. Those
// about the items are optional.
func (r *report) onRecord(withItems bool) string {
	text := "on record" + r.sayLedger() + r.sayBy() + r.sayFrom() + r.sayWitnessed() + r.sayName()
	qualified := false
	for _, f := range r.findings {
		if f.objects() || f.scope == ofItems && !withItems {
			continue
		}
		switch p := r.phraseOf(f); {
		case p.claim != "" && qualified:
			text += ", and " + p.claim
		case p.claim != "":
			text, qualified = text+", but "+p.claim, true
		case p.except != "" && qualified: // it is no exception from that reservation
			text, qualified = text+"; it is proved except for "+p.except, false
		case p.except != "":
			text += ", except for " + p.except
		}
	}
	return text
}

// basis says what the result depends on, and explains each finding.
func (r *report) basis() string {
	var all []string
	headline := r.headline()
	for _, f := range headline {
		all = append(all, r.phraseOf(f).basis...)
	}
	if r.isProved() && !r.provesContent() {
		all = append(all, r.sayProvedPart())
	}
	if r.adopted != nil {
		all = append(all, r.adopted.Basis)
	} else if r.isProved() {
		all = slices.Concat(all, r.explainAnchor(), r.explainDate(), r.explainOrganisation(), r.explainWitnesses(), r.explainName())
	}
	for _, f := range r.findings {
		if !slices.ContainsFunc(headline, f.sameKind) {
			all = append(all, r.explainFurther(f)...)
		}
	}
	all = slices.Concat(all, r.explainPredecessor(), r.explainHint(), r.explainNode(), r.explainCutOff(), r.explainTimeStamp(), r.explainItems(), r.explainRecoveries())
	all = append(all, r.adviseToAccept())
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), " ")
}

// adviseToAccept names the way on if Options.Accept would lift all that makes the verdict NotValid.
func (r *report) adviseToAccept() string {
	var codes []string
	for _, f := range r.findings {
		if f.Result != NotValid {
			continue
		}
		if !slices.Contains(Acceptable(), f.Code) || r.rulesOut(f.Code) {
			return ""
		}
		codes = append(codes, string(f.Code))
	}
	if codes == nil {
		return ""
	}
	return fmt.Sprintf("If you know the reason, pass --accept %s.", strings.Join(codes, ","))
}

func (f finding) sameKind(other finding) bool { return f.findingKind == other.findingKind }

// explainFurther returns the sentences about a finding that is not in the headline.
func (r *report) explainFurther(f finding) []string {
	p := r.phraseOf(f)
	var first string
	switch inPredicate := r.isProved() && !f.objects() && (f.scope == ofReceipt || r.provesContent()); {
	case inPredicate:
	case f.objects() && f.scope == ofReceipt && !r.isProved() && !r.isRefuted():
		first = fmt.Sprintf("The receipt itself is not proved yet: %s.", p.claim)
	case p.claim != "" && f.Code != CodeNodeSilent:
		first = "In addition, " + p.claim + "."
	case p.except != "":
		first = "The comparison does not cover " + p.except + "."
	}
	return append([]string{first}, p.basis...)
}

// sayProvedPart says what a proved receipt shows, although the user's content is not proved.
func (r *report) sayProvedPart() string {
	switch c := r.items; {
	case c == nil:
		return fmt.Sprintf("The receipt's own record was %s.", r.onRecord(false))
	case c.Format == Log:
		return fmt.Sprintf("Up to line %d, the log in %s was %s.", c.Items-c.Unproved, c.Name, r.onRecord(false))
	default:
		return fmt.Sprintf("The content of %s was %s.", c.Name, r.onRecord(false))
	}
}

func upperFirst(s string) string {
	if s == "" || s[0] < 'a' || s[0] > 'z' {
		return s
	}
	return string(s[0]-'a'+'A') + s[1:]
}

// maxNameLetters is enough for the name of any file, so that a verdict shows where two names differ.
const maxNameLetters = 255

// printable replaces the characters with which a name or a node's answer could begin a line of its
// own in a verdict, or reorder its words.
func printable(text string) string {
	return strings.Map(func(c rune) rune {
		if unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return unicode.ReplacementChar
		}
		return c
	}, text)
}

// quote returns the beginning of a text in quotes, without control characters.
func quote(text string) string { return quoteUpTo(text, 60) }

func quoteUpTo(text string, letters int) string {
	if start := fmt.Sprintf("%.*s", letters, text); start != text {
		return fmt.Sprintf("%q… (%d bytes)", start, len(text))
	}
	return strconv.Quote(text)
}
