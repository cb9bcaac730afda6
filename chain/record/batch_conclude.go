package record

import (
	"cmp"
	"fmt"
	"strings"
)

// conclude turns the verdict on the receipt into that on the items (protocol §9.4).
func (c *comparison) conclude() {
	if c.Notice != "" && c.Format == Log {
		c.Notice = "The status of a log is that of its last batch. " + c.Notice
	} else if c.Notice != "" && c.Format == ItemProof && c.Item == "" {
		c.Notice = "The status of a line is that of its own batch. " + c.Notice
	}
	if c.Result == NotValid { // so the leaves mean nothing
		c.differences = differences{}
		return
	}
	hasOrganisation := c.Verdict.Organisation != ""
	if result, code, summary := c.objection(); result != "" {
		c.explainEnd(code)
		c.override(result, code, summary)
	} else if c.Result == Valid {
		c.accept()
	}
	for _, note := range c.notes {
		c.explain("%s", note)
	}
	c.explainLimits()
	if hasOrganisation && c.Unproved > 0 {
		c.explain(`If its key is revoked, no further receipt comes: to get VALID for the proved part, see "A log of a revoked key" in docs/organisations.md.`)
	}
}

// objection returns the first reason why the items are not proved, whatever the receipt proves. The
// result is empty if there is none.
func (c *comparison) objection() (Result, Code, string) {
	switch {
	case c.Complete && c.Erased > 0:
		return NotValid, CodeErased, fmt.Sprintf("%s is not complete: it has %s", c.Name, count(c.Erased, "erased item"))
	case c.Erased > 0 && c.Erased == c.Items:
		c.differences = differences{}
		return NotProved, CodeAllErased, fmt.Sprintf("each item of %s is erased, so it proves nothing", c.Name)
	case c.FileName != "" && !c.named:
		c.differences = differences{}
		return NotValid, CodeWrongName, fmt.Sprintf("%s has no file named %q", c.Name, c.FileName)
	case c.mismatch != "":
		return NotValid, CodeDiffers, c.mismatch
	case c.differences.count(Changed)+c.differences.count(Missing)+c.differences.count(Added) > 0:
		return NotValid, CodeDiffers, fmt.Sprintf("%s differs from the archive on record: %s", c.ContentName, &c.differences)
	case c.differences.count(LeftOut) > 0 || c.noFile:
		return c.objectionToFiles()
	case c.differences.count(Unreadable) > 0:
		return NotProved, CodeUnreadable, fmt.Sprintf("a part of %s cannot be read, so it was not compared", c.ContentName)
	case c.doubtful:
		return NotProved, CodeAmbiguousPath, fmt.Sprintf("%s is on record as %q, but it may stand for %q, which has other content", c.ContentName, c.Item, c.rival)
	case c.Result == Valid && c.log.grown:
		return c.objectToGrowth()
	case c.Result == Valid && c.Unproved == 0 && c.DamagedLine > 0:
		return NotProved, CodeNoReceiptYet, fmt.Sprintf("%s ends in the middle of its line %d", c.Name, c.DamagedLine)
	case c.Result != Valid || c.Unproved == 0:
		return "", "", ""
	}
	summary := fmt.Sprintf("%s has no receipt yet from line %d of the log on", c.Name, c.Items-c.Unproved+1)
	if c.Verdict.Organisation != "" {
		summary += "; the part before was " + cmp.Or(c.onRecord, "on record")
	}
	return NotProved, CodeNoReceiptYet, summary
}

// accept adds the reservations about the items to a valid verdict.
func (c *comparison) accept() {
	var except string
	if c.renamed && c.FileName == "" {
		c.reserve(CodeOtherName)
	}
	if c.rival != "" {
		c.reserve(CodeAmbiguousPath)
		except += fmt.Sprintf(", but its path also fits %q, which has other content", c.rival)
	}
	if c.Erased > 0 {
		c.reserve(CodeErased)
		except += c.exceptErased()
	}
	if len(c.Excluded) > 0 {
		c.reserve(CodeExcluded)
		except += c.exceptExcluded()
	}
	if strings.Contains(c.onRecord, ", but ") && strings.HasPrefix(except, ", except ") { // it is no exception from that reservation
		except = "; it is proved" + except[1:]
	}
	c.sayProved(c.subject, except, c.Directory != nil || c.Content != nil || c.Text != "")
}

func (c *comparison) exceptErased() string {
	erased, lines := count(c.Erased, "erased item"), strings.Join(c.erasedLines, ", ")
	switch n := uint64(len(c.erasedLines)); {
	case c.Item != "": // also after a match by path, because the erased path may be longer
		return ", but " + erased + " may have had its path"
	case n == 0:
		return ", except for " + erased
	case n == 1:
		lines = "line " + lines
	case n == c.Erased:
		lines = "lines " + lines
	default:
		lines = fmt.Sprintf("lines %s and %d more", lines, c.Erased-n)
	}
	return fmt.Sprintf(", except for %s: the text of %s is not proved", erased, lines)
}

// override replaces the result, and moves that of the receipt into the basis.
func (c *comparison) override(result Result, code Code, summary string) {
	switch onRecord := cmp.Or(c.onRecord, "on record"); {
	case c.Result == Valid && c.Format == Log:
		c.Basis = fmt.Sprintf("Up to line %d, the log in %s was %s. %s", c.Items-c.Unproved, c.Name, onRecord, c.Basis)
	case c.Result == Valid:
		c.Basis = fmt.Sprintf("The content of %s was %s. %s", c.Name, onRecord, c.Basis)
	default:
		c.Basis = strings.TrimSpace(fmt.Sprintf("%s itself is not proved yet: %s. %s", c.Name, c.Summary, c.Basis))
	}
	c.Verdict = Verdict{Result: result, Code: code, Summary: summary, Basis: c.Basis, Signed: c.Signed, Receipt: c.Receipt, Continued: c.Verdict.Continued}
}

// explainLimits says what a receipt file cannot show.
func (c *comparison) explainLimits() {
	if c.rival != "" {
		c.explain("To say which item you mean, pass its path with --name.")
	}
	if c.Erased > 0 {
		c.explain("%s has %s, of which it proves nothing. Everybody who had the file can have erased them.", c.Name, count(c.Erased, "erased item"))
	}
	if c.Erased > 0 && c.Format == Archive && c.Code == CodeDiffers {
		c.explain("A file whose item is erased counts as new.")
	}
	if len(c.erasedLines) > 0 {
		c.explain("An erased line keeps its place in the log, and may have any text.")
	}
	c.explainRepeated()
	if c.Unproved > 0 || c.DamagedLine > 0 || c.Code == CodeLogGrown {
		c.explain("If lp2pnode record --lines still runs, try again after the next blocks. Otherwise start it again with this receipt file.")
	} else if c.Format == Log && c.Result == Valid {
		c.explain("The date is that of the last batch. The receipt file cannot show whether the log went on after it.")
	}
}
