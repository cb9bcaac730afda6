package record

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// awaitsReceipt reports whether an error only means that an archive is whole up to its batch, and
// has no whole receipt. A command that was killed leaves such a file.
func (r *BatchReader) awaitsReceipt(err error) bool {
	damage, ok := errors.AsType[*DamageError](err)
	return ok && (damage.Cut || errors.Is(err, errNoReceipt)) && r.Format() == Archive && r.receipt == nil && len(r.waiting) > 0
}

// archiveWithoutReceipt is the verdict in place of that on the receipt.
func (c *comparison) archiveWithoutReceipt() Verdict {
	return Verdict{
		Result: NotProved, Code: CodeNoReceiptYet, Summary: c.Name + " has no receipt yet",
		Basis: "If lp2pnode record still runs, wait until it ends. If it was interrupted, repeat that command. " +
			"If a node's page has saved the file, drop it there, and save it again with its receipt. Otherwise get a whole copy of the receipt file.",
	}
}

// objectionToFiles is the part of objection about a directory in which nothing differs.
func (c *comparison) objectionToFiles() (Result, Code, string) {
	if n := c.differences.count(LeftOut); n > 0 {
		c.notes = append(c.notes, "The other files agree. To verify only those, pass --exclude for each that is left out.")
		return NotProved, CodeLeftOut, fmt.Sprintf("%s of %s could not be read when the archive was recorded", count(n, "file"), c.ContentName)
	}
	return NotProved, CodeExcluded, fmt.Sprintf("no file of the archive was compared with %s%s", c.ContentName, c.exceptExcluded())
}

// exceptExcluded names the patterns, because anything can hide under them.
func (c *comparison) exceptExcluded() (except string) {
	if len(c.Excluded) == 0 {
		return ""
	}
	var parts []string
	for _, source := range []struct {
		patterns *Patterns
		name     string
	}{{c.IgnoreFile, "its " + IgnoreName + " leaves"}, {c.Exclude, "you have left"}} {
		texts := source.patterns.texts()
		for i, text := range texts {
			texts[i] = strconv.Quote(text)
		}
		if len(texts) > 0 {
			parts = append(parts, fmt.Sprintf("what %s out (%s)", source.name, strings.Join(texts, ", ")))
		}
	}
	return ", except for " + strings.Join(parts, " and ")
}
