package record

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// subject says in a few words what a receipt file proves.
func (c *comparison) subject() string {
	l := c.leaf
	switch {
	case c.Format == Log && c.Content != nil:
		return c.ContentName + " with " + count(c.Items, "line")
	case c.Format == Log:
		return "a log of " + count(c.Items-c.Unproved, "line")
	case c.onlyText:
		return "the text of " + c.ContentName
	case c.Content != nil && c.isLines():
		return fmt.Sprintf("line %d of %s", c.number, c.ContentName)
	case c.Content != nil:
		return fmt.Sprintf("%s, as %q,", c.ContentName, c.Item)
	case c.Directory != nil && l == nil:
		return fmt.Sprintf("%s with %s", c.ContentName, count(c.files, "file"))
	case c.Directory != nil:
		return fmt.Sprintf("the file %q of %s", l.Path, c.ContentName)
	case l == nil:
		return c.batch.subject()
	case l.Path != "":
		return fmt.Sprintf("a file %q with SHA-256 %s", l.Path, l.SHA256)
	case l.isHashed():
		return fmt.Sprintf("line %d of a log, with SHA-256 %s,", c.number, l.SHA256)
	}
	return fmt.Sprintf("line %d of a log, %s,", c.number, quote(string(l.Line)))
}

func (r *report) sayOfItems(f finding) phrase {
	c := r.items
	switch f.Code {
	case CodeDamaged:
		return c.sayDamaged(f.detail.(*DamageError))
	case CodeDiffers:
		return c.sayDiffers(f.detail)
	case CodeWrongName:
		return say("%s has no file named %q", c.Name, c.FileName)
	case CodeCannotCheck:
		if f.detail == nil {
			return say("a log has no file name on record, so the name %q cannot be checked", c.FileName).
				because("Verify it without --name. To require the name under which a log was recorded, pass --subject.")
		}
		return c.sayDiffers(f.detail)
	case CodeErased, CodeAllErased:
		return c.sayErased(f)
	case CodeLogRestarted, CodeLineExtended, CodeLogGoesOn, CodeLogGrown, CodeNoReceiptYet:
		return r.sayOfLog(f)
	}
	return c.sayOfCoverage(f)
}

func (c *comparison) sayDamaged(damage *DamageError) phrase {
	p := say("%s is damaged or forged in %v", c.Name, damage)
	advice := "If another program has added that line, remove it. Otherwise use another copy of the receipt file. The chain has only its root, so no node can make it again."
	if damage.Cut || errors.Is(damage, errNoReceipt) {
		p = say("%s is cut off at %v", c.Name, damage)
		advice = "If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file."
	}
	if c.Format == ItemProof {
		return p.because("Use another copy of the proof, or make it again from the receipt file with lp2pnode receipt extract.")
	}
	if p = p.because("%s", advice); c.Format != Log {
		return p
	}
	if c.log.intact > 0 {
		p = p.because("The batches up to line %d of the log come before the damage.", c.log.intact)
	}
	return p.because("lp2pnode receipt extract still proves the lines of each intact batch. If that line is a receipt, lp2pnode receipt ID prints it again.")
}

func (c *comparison) sayDiffers(detail any) phrase {
	switch d := detail.(type) {
	case notAText:
		return say("%s records no single text: compare a file with it, or extract the proof of one line", c.Name)
	case otherText:
		return say("the text %s is not the item on record", quote(c.Text))
	case notADirectory:
		if c.Format == Log {
			return say("%s is a directory, but %s records a log", c.ContentName, c.Name)
		}
		return say("%s is a directory, but %s records a line", c.ContentName, c.Name)
	case noSuchFile:
		return say("the archive has no file with the path or the content of %s", c.ContentName)
	case changedFile:
		p := say("%s is not the file %q on record", c.ContentName, d.path)
		if d.is != "" {
			p = p.because("Its content is on record as %q.", d.is)
		}
		return p
	case otherLine:
		return c.sayOtherLine(d)
	}
	return say("%s differs from the archive on record: %s", c.ContentName, &c.differences)
}

func (c *comparison) sayErased(f finding) phrase {
	switch erased := count(c.Erased, "erased item"); {
	case f.Code == CodeAllErased:
		return say("each item of %s is erased, so it proves nothing", c.Name)
	case f.Result != Valid:
		return say("%s is not complete: it has %s", c.Name, c.erasedItems())
	case c.Item != "": // also after a match by path, because the erased path may be longer
		return say("%s may have had its path", erased)
	}
	return phrase{except: c.erasedItems()}
}

func (c *comparison) erasedItems() string {
	erased, lines := count(c.Erased, "erased item"), strings.Join(c.erasedLines, ", ")
	switch n := uint64(len(c.erasedLines)); n {
	case 0:
		return erased
	case 1:
		lines = "line " + lines
	case c.Erased:
		lines = "lines " + lines
	default:
		lines = fmt.Sprintf("lines %s and %d more", lines, c.Erased-n)
	}
	return fmt.Sprintf("%s: the text of %s is not proved", erased, lines)
}

func (c *comparison) sayOfCoverage(f finding) phrase {
	const nameIt = "To say which item you mean, pass its path with --name."
	switch reservation := f.Result == Valid; {
	case f.Code == CodeLeftOut:
		p := say("%s of %s could not be read when the archive was recorded", count(c.differences.count(LeftOut), "file"), c.ContentName)
		if d := &c.differences; d.count(Changed)+d.count(Missing)+d.count(Added) == 0 {
			p = p.because("The other files agree. To verify only those, pass --exclude for each that is left out.")
		}
		return p
	case f.Code == CodeUnreadable:
		return say("a part of %s cannot be read, so it was not compared", c.ContentName)
	case f.Code == CodeExcluded && reservation:
		return phrase{except: c.excludedFiles()}
	case f.Code == CodeExcluded && len(c.Excluded) > 0:
		return say("no file of the archive was compared with %s, except for %s", c.ContentName, c.excludedFiles())
	case f.Code == CodeExcluded:
		return say("no file of the archive was compared with %s", c.ContentName)
	case f.Code == CodeLinksSkipped:
		return phrase{except: c.skippedFiles()}.because("An archive has only regular files, so it proves nothing about what a reader finds through a link.")
	case f.Code == CodeAmbiguousPath && reservation:
		return say("its path also fits %q, which has other content", c.rival).because(nameIt)
	case f.Code == CodeAmbiguousPath:
		return say("%s is on record as %q, but it may stand for %q, which has other content", c.ContentName, c.Item, c.rival).because(nameIt)
	}
	return phrase{} // the subject shows another name, and the end of the first line that nothing was compared
}

// excludedFiles names the patterns, because anything can hide under them.
func (c *comparison) excludedFiles() string {
	var parts []string
	for _, source := range []struct {
		patterns *Patterns
		name     string
	}{{c.IgnoreFile, "its " + IgnoreName + " leaves"}, {c.Exclude, "you have left"}} {
		if texts := source.patterns.texts(); len(texts) > 0 {
			parts = append(parts, fmt.Sprintf("what %s out (%s)", source.name, quoteAll(texts)))
		}
	}
	return strings.Join(parts, " and ")
}

func (c *comparison) skippedFiles() string {
	const most = 3
	all := c.BatchVerdict.Skipped
	switch {
	case len(all) == 1:
		return "the link or special file " + quoteAll(all)
	case len(all) > most:
		return fmt.Sprintf("the links or special files %s and %d more", quoteAll(all[:most]), len(all)-most)
	}
	return "the links or special files " + quoteAll(all)
}

func quoteAll(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = strconv.Quote(text)
	}
	return strings.Join(quoted, ", ")
}

// explainItems says what a receipt file cannot show.
func (r *report) explainItems() (all []string) {
	c := r.items
	if c == nil || r.isRefuted() {
		return nil
	}
	if c.Erased > 0 {
		all = sentence("%s has %s, of which it proves nothing. Everybody who had the file can have erased them.", c.Name, count(c.Erased, "erased item"))
	}
	if c.Erased > 0 && c.Format == Archive && r.has(CodeDiffers) {
		all = append(all, "A file whose item is erased counts as new.")
	}
	if len(c.erasedLines) > 0 {
		all = append(all, "An erased line keeps its place in the log, and may have any text.")
	}
	isUnfinished := c.Unproved > 0 || c.DamagedLine > 0 || r.has(CodeLogGrown)
	if isUnfinished && r.Node != nil && !r.Node.Ended.IsZero() {
		all = append(all, "The ledger has ended, so no further receipt will come. To copy the part that is proved, run lp2pnode receipt trim.")
	} else if isUnfinished {
		all = append(all, "If lp2pnode record --lines still runs, try again after the next blocks. Otherwise start it again with this receipt file.")
	} else if c.Format == Log && r.provesContent() {
		all = append(all, "The date is that of the last batch. The receipt file cannot show whether the log went on after it.")
	}
	if r.isProved() && r.organisation != "" && c.Unproved > 0 {
		all = append(all, `If its key is revoked, no further receipt comes: to get VALID for the proved part, see "A log of a revoked key" in lp2pnode help organisations.`)
	}
	return all
}
