package record

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// logFacts are what the comparison has found out about a log.
type logFacts struct {
	grown    bool        // it begins with all recorded lines, and goes on
	whole    uint64      // with grown, the lines that equal their items
	intact   uint64      // the lines that have a receipt before any damage
	repeated lineNumbers // the lines that were recorded in parts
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

// objectToGrowth judges a log that goes on after its receipt file, whose last receipt is valid.
func (c *comparison) objectToGrowth() (Result, Code, string) {
	if c.Verdict.Continued != (chain.Hash{}) {
		return NotValid, CodeLogGoesOn, fmt.Sprintf("%s goes on after line %d, and so does the log on record: %s is an old copy, or was cut", c.ContentName, c.log.whole, c.Name)
	}
	c.ProvedLines = min(c.log.whole, c.Items-c.Unproved)
	summary := fmt.Sprintf("%s has grown: it is proved up to line %d", c.ContentName, c.ProvedLines)
	if c.Erased > 0 {
		summary += c.exceptErased()
	}
	if c.Status == Withdrawn || c.Status == Replaced || c.Status == Stolen {
		summary += fmt.Sprintf(", but its last batch has the status %s", c.Status)
	}
	return NotProved, CodeLogGrown, summary
}

// explainEnd says whether a node rules out that the receipt file of a grown log was cut.
func (c *comparison) explainEnd(code Code) {
	switch {
	case code != CodeLogGrown:
	case c.Unproved > 0:
		c.explain("While its last lines have no receipt, this verdict cannot rule out that somebody has cut the receipt file and changed the later lines.")
	case c.Status == Current && c.Code != CodeStatusUnknown:
		c.explain("The node has no later batch of this log.")
	default:
		c.explain("Without a node, this verdict cannot rule out that somebody has cut the receipt file and changed the later lines. To ask one, pass --current.")
	}
}

func (c *comparison) explainRepeated() {
	switch n := c.log.repeated; {
	case n.count == 1:
		c.explain("Line %d had no end at first, and was recorded again when it went on.", n.last)
	case n.count > uint64(len(n.first)):
		c.explain("Lines %s and %d more had no end at first, and were recorded again when they went on.", strings.Join(n.first, ", "), n.count-uint64(len(n.first)))
	case n.count > 0:
		c.explain("Lines %s had no end at first, and were recorded again when they went on.", strings.Join(n.first, ", "))
	}
}

// explainIntact says what is left of a damaged log.
func (c *comparison) explainIntact() {
	if c.log.intact > 0 {
		c.explain("The batches up to line %d of the log come before the damage.", c.log.intact)
	}
	c.explain("lp2pnode receipt extract still proves the lines of each intact batch. If that line is a receipt, lp2pnode receipt ID prints it again.")
}
