package abbrev

import (
	"fmt"
	"strings"
)

// Expandable reports whether a text abbreviates a value of some kind, and is not a full value itself.
func Expandable(kind Kind, text string) bool {
	p, valid := Parse(kind, text)
	size := hashSize
	if kind == Account {
		size = addressSize
	}
	return valid && (hasEllipsis(text) || len(p.head) < size)
}

// isShort is like Expandable, but a prefix of 32 characters or more does not count. It is more likely
// a damaged value, or a hash of another algorithm.
func isShort(kind Kind, text string) bool {
	p, valid := Parse(kind, text)
	return valid && (hasEllipsis(text) || len(p.head) < hashSize/2)
}

// Unmistakable reports whether a text is an abbreviation where a name, a file or a number could stand too.
// A short word such as 2026 is the prefix of some hash on most long chains, so it does not count.
func Unmistakable(kind Kind, text string) bool {
	const leastDigits, leastDecimals = 8, 12 // no height has twelve digits
	least := leastDigits
	if kind == Block && strings.Trim(text, "0123456789") == "" {
		least = leastDecimals
	}
	return isShort(kind, text) && (hasEllipsis(text) || len(text) >= least)
}

func hasEllipsis(text string) bool {
	return strings.Contains(text, ellipsis) || strings.Contains(text, "...")
}

// RequireFull is the rule for whatever signs, grants, revokes, bans or demands. If the text is an
// abbreviation, it returns an error that says where to get the full value. Otherwise it returns nil.
func RequireFull(kind Kind, text string) error {
	if !isShort(kind, text) {
		return nil
	}
	switch kind {
	case Account:
		return fmt.Errorf("want the full address, not the abbreviation %s (get it from its source)", text)
	case Transaction:
		return fmt.Errorf("want the full ID, not an abbreviation (run lp2pnode tx %s to see it)", text)
	case Block:
		return fmt.Errorf("want a height or the full hash, not an abbreviation (run lp2pnode block %s to see it)", text)
	}
	return fmt.Errorf("want all 64 digits, not the abbreviation %s (get the full hash from its source)", text)
}
