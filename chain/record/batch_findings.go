package record

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// logFacts are what the comparison has found out about a log.
type logFacts struct {
	grown     bool        // it goes on after the last recorded line
	whole     uint64      // with grown, the recorded lines that have not become longer
	longer    uint64      // with grown, the line that only begins with its unended item, or 0
	intact    uint64      // the lines that have a receipt before any damage
	repeated  lineNumbers // the lines that were recorded in parts
	waiting   []Batch     // the batches that have no receipt
	restarted bool        // its salts say that the recorder had to begin again
}

// lineNumbers counts lines in their order, and keeps the first numbers.
type lineNumbers struct {
	first       []string
	count, last uint64
}

func (n *lineNumbers) add(number uint64) {
	if number == n.last {
		return
	}
	if n.count, n.last = n.count+1, number; len(n.first) < 10 {
		n.first = append(n.first, fmt.Sprint(number))
	}
}

// isLines reports whether the items are lines of a log, and not files.
func (c *comparison) isLines() bool { return c.Format == Log || c.leaf != nil && c.leaf.Path == "" }

// addOfItems notes a finding about the items of a receipt file.
func (r *report) addOfItems(result Result, code Code, detail any) {
	r.insert(finding{findingKind{Finding{code, result}, ofItems}, detail})
}

// checkItems adds the findings about the items to those about their receipt (protocol §9.4).
func (r *report) checkItems() {
	c := r.items
	switch {
	case c.Erased == 0:
	case c.isAboutIntactFile() && !c.Complete:
		r.addOfItems(Valid, CodeErased, nil)
	default:
		r.addOfItems(c.ResultOf(CodeErased), CodeErased, nil)
	}
	if c.Erased > 0 && c.Erased == c.Items {
		r.addOfItems(NotProved, CodeAllErased, nil)
	}
	r.checkDemandsOfItems()
	r.checkDifferences()
	r.checkCoverage()
	if c.log.restarted {
		r.addOfItems(c.ResultOf(CodeLogRestarted), CodeLogRestarted, nil)
	}
	if c.Format == Log {
		r.checkLongerLines()
		r.checkGrowth()
	} else if l := r.Lineage; l != nil && c.isLines() && l.RepeatedLine == c.number { // the proof itself cannot show that
		c.log.repeated.add(c.number)
		r.addOfItems(Valid, CodeLineExtended, nil)
	}
}

// isAboutIntactFile reports whether the user has passed one file that equals an item of an archive, so that erased items
// do not concern it. A file with another name than its item may have been put in the place of an erased one.
func (c *comparison) isAboutIntactFile() bool {
	isStream := c.ContentPath == "" || c.ContentPath == "stdin" // which has no name
	mayStandIn := c.renamed && !isStream && c.FileName == ""
	return c.Item != "" && !mayStandIn
}

func (r *report) checkDemandsOfItems() {
	c := r.items
	switch {
	case c.FileName != "" && c.isLines():
		r.addOfItems(NotProved, CodeCannotCheck, nil)
	case c.FileName != "" && !c.named:
		r.addOfItems(NotValid, CodeWrongName, nil)
	}
	if c.Text != "" && c.Format == Log {
		r.addOfItems(NotProved, CodeCannotCheck, notAText{})
	}
}

func (r *report) checkDifferences() {
	c := r.items
	line, isLine := c.mismatch.(otherLine)
	switch d := &c.differences; {
	case isLine && r.has(CodeLineExtended) && line.got != nil && line.got.Extends(line.want): // the node has a longer line
		r.addOfItems(NotProved, CodeLineExtended, line.Line)
	case c.mismatch != nil:
		r.addOfItems(NotValid, CodeDiffers, c.mismatch)
	case d.count(Changed)+d.count(Missing)+d.count(Added) > 0:
		r.addOfItems(NotValid, CodeDiffers, nil)
	case c.renamed && c.FileName == "":
		r.addOfItems(Valid, CodeOtherName, nil)
	}
}

// checkCoverage notes what was not compared.
func (r *report) checkCoverage() {
	c := r.items
	if c.differences.count(LeftOut) > 0 {
		r.addOfItems(NotProved, CodeLeftOut, nil)
	} else if c.noFile && !r.has(CodeAllErased) {
		r.addOfItems(NotProved, CodeExcluded, nil)
	}
	if len(c.Excluded) > 0 && !r.has(CodeExcluded) {
		r.addOfItems(Valid, CodeExcluded, nil)
	}
	if c.differences.count(Unreadable) > 0 {
		r.addOfItems(NotProved, CodeUnreadable, nil)
	}
	if c.doubtful {
		r.addOfItems(NotProved, CodeAmbiguousPath, nil)
	} else if c.rival != "" {
		r.addOfItems(Valid, CodeAmbiguousPath, nil)
	}
	if len(c.BatchVerdict.Skipped) > 0 {
		r.addOfItems(Valid, CodeLinksSkipped, nil)
	}
	if c.Directory == nil && c.Content == nil && c.Text == "" {
		r.addOfItems(Valid, CodeNotCompared, nil)
	}
}

// checkLongerLines notes the lines that have become longer since they were recorded. Nobody signs the
// mark of an unended line, or an item that waits for its receipt, so neither may pass as growth.
func (r *report) checkLongerLines() {
	c := r.items
	switch recorded := c.batch.After + c.batch.Lines; {
	case c.log.intact < recorded:
		r.addOfItems(NotProved, CodeLineExtended, recorded)
	case c.log.longer > 0 && c.log.longer <= recorded:
		r.addOfItems(NotProved, CodeLineExtended, c.log.longer)
	}
	if c.log.repeated.count > 0 {
		r.addOfItems(Valid, CodeLineExtended, nil)
	}
}

// checkGrowth notes the lines that have no receipt. A cut receipt file with a forged end looks the
// same, so it counts against them if the node has another batch in their place.
func (r *report) checkGrowth() {
	c := r.items
	waits := c.Unproved > 0 || c.DamagedLine > 0
	switch goesOn := r.continued != (chain.Hash{}); {
	case goesOn && c.log.grown:
		r.addOfItems(NotValid, CodeLogGoesOn, nil)
	case goesOn && waits:
		r.addOfItems(NotProved, CodeLogGoesOn, nil)
	case c.log.grown:
		r.addOfItems(NotProved, CodeLogGrown, nil)
	}
	if waits && !r.has(CodeNoReceiptYet) {
		r.addOfItems(NotProved, CodeNoReceiptYet, nil)
	}
	if r.provesFirstLines() && (r.has(CodeLogGrown) || c.log.intact < c.batch.After+c.batch.Lines && c.mismatch == nil) {
		c.ProvedLines = c.log.intact
		if c.log.grown {
			c.ProvedLines = min(c.log.whole, c.log.intact)
		}
	}
}
