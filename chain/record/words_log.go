package record

import (
	"fmt"
	"strings"
)

func (c *comparison) sayOtherLine(d otherLine) phrase {
	if d.got == nil && c.Format == ItemProof {
		return say("line %d is missing from %s", d.Line, c.ContentName).because("The file must be the whole log. To compare only the line, pass it with --text.")
	}
	var p phrase
	switch {
	case c.Format == ItemProof:
		p = say("line %d of %s is not the line on record", d.Line, c.ContentName)
	case d.Change == Missing:
		p = say("line %d is missing from %s", d.Line, c.ContentName)
	case d.Change == Added:
		p = say("line %d of %s was added: it is not on record", d.Line, c.ContentName)
	default:
		p = say("line %d of %s was changed", d.Line, c.ContentName)
	}
	if p.basis = c.showLines(d.Line, d.want, d.got); d.Change == Changed {
		p.basis = append(p.basis, causeOf(d.want, d.got))
	}
	switch {
	case c.Format == Log && d.Line > 1:
		return p.because("The lines before it agree with the receipt file.")
	case c.Format == Log:
		return p.because("If the log was rotated, compare the rotated file.")
	case d.got.Extends(d.want):
		return p.because("If the line had no end yet when the proof was made, extract the proof again.")
	}
	return p
}

func (r *report) sayOfLog(f finding) phrase {
	switch c := r.items; {
	case f.Code == CodeLogRestarted:
		p := say("its recorder had to begin again")
		if f.Result != Valid {
			p = say("the recorder of the log had to begin again")
		}
		return p.because("The recorder began this log because earlier lines were changed or lost, so it does not prove what the log said before. Compare it with the receipt file of the log before it.")
	case f.Code == CodeLineExtended && f.Result == Valid:
		return c.sayRepeated()
	case f.Code == CodeLineExtended:
		return say("line %d has become longer since it was recorded", f.detail).
			because("Only the beginning of that line is proved. A program may have been in the middle of the line, but somebody who has added to it leaves the same traces.")
	case f.Code == CodeLogGoesOn && f.Result == NotValid:
		return say("%s goes on after line %d, and so does the log on record: %s is an old copy, or was cut", c.ContentName, c.log.whole, c.Name)
	case f.Code == CodeLogGoesOn:
		return say("the log on record goes on with a batch that %s does not have, so its lines from %d on are not proved", c.Name, c.Items-c.Unproved+1)
	case f.Code == CodeLogGrown:
		return r.sayGrown()
	case c.Unproved == 0:
		return say("%s ends in the middle of its line %d", c.Name, c.DamagedLine)
	case r.isProved() && r.organisation != "" && r.findings[0].sameKind(f):
		return say("%s has no receipt yet from line %d of the log on; the part before was %s", c.Name, c.Items-c.Unproved+1, r.onRecord(false))
	default:
		return say("%s has no receipt yet from line %d of the log on", c.Name, c.Items-c.Unproved+1)
	}
}

// sayGrown also says whether a node rules out that the receipt file was cut.
func (r *report) sayGrown() phrase {
	c := r.items
	if !r.provesFirstLines() {
		return say("%s goes on after line %d, which is the last one that %s has", c.ContentName, c.log.whole, c.Name)
	}
	p := say("%s has grown: it is proved up to line %d", c.ContentName, c.ProvedLines)
	if c.Erased > 0 {
		p.claim += ", except for " + c.erasedItems()
	}
	switch asked := r.Standing != nil && r.Unanswered.Continued == nil; {
	case asked && len(c.log.waiting) == 0:
		return p.because("The node has no later batch of this log.")
	case c.Unproved > 0:
		return p.because("While its last lines have no receipt, this verdict cannot rule out that somebody has cut the receipt file and changed the later lines.")
	case r.Node != nil:
		return p.because("The node has not said whether the log goes on, so this verdict cannot rule out that somebody has cut the receipt file and changed the later lines.")
	}
	return p.because("Without a node, this verdict cannot rule out that somebody has cut the receipt file and changed the later lines. To ask one, pass --current.")
}

func (c *comparison) sayRepeated() phrase {
	const cause = "That happens when a program stops in the middle of a line, but also when somebody adds to a recorded line. The receipt file has each form of the line."
	n := c.log.repeated
	lines := strings.Join(n.first, ", ")
	if more := n.count - uint64(len(n.first)); more > 0 {
		lines += fmt.Sprintf(" and %d more", more)
	}
	if n.count == 1 {
		return say("line %s was recorded again after it had become longer", lines).because(cause)
	}
	return say("lines %s were recorded again after they had become longer", lines).because(cause)
}
