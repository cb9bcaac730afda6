// Package peernames says what to call a node in output for people. The web UI has the same rule.
//
// A node is called by the name in its agent string, but only while it is the node that is asked or one of its connected peers,
// because only then is the name known to come from the holder of the key. A block's text is never a name, since anyone can
// put any text into a block.
package peernames

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// Names has the name of each known node by its peer id, which is also its address as a miner. A name may be empty.
type Names map[string]string

// Add notes a node with its agent string, in which the name follows the version. Several spaces become one, so that a name
// cannot pass for several columns.
func (n Names) Add(id, agent string) {
	_, name, _ := strings.Cut(agent, " ")
	n[id] = strings.Join(strings.Fields(name), " ")
}

// ownName is kept for a node without a name that the user asks. No agent can give that value, because Add trims spaces.
const ownName = " this node"

// MarkOwn lets the user's own node be called "this node" if it has no name.
func (n Names) MarkOwn(id string) {
	if n[id] == "" {
		n[id] = ownName
	}
}

// Of returns the name of a node, or its full id if it has none. The end of the id follows a name that could be taken for
// another node.
func (n Names) Of(id string) string {
	switch name := n[id]; {
	case appearance(name) == "":
		return id
	case name == ownName:
		return appearance(name)
	case n.isAmbiguous(id), strings.EqualFold(appearance(name), appearance(ownName)):
		return name + " (" + abbrev.Shorten(id) + ")"
	default:
		return name
	}
}

// shownEnd is how many characters of an id its abbreviation has.
const shownEnd = 8

func (n Names) isAmbiguous(id string) bool {
	name := appearance(n[id])
	for _, markOfID := range []string{"...", "12D3Koo"} { // An ellipsis appears as three dots.
		if strings.Contains(name, markOfID) {
			return true
		}
	}
	for other, otherName := range n {
		imitates := strings.Contains(name, other[max(0, len(other)-shownEnd):])
		if other != id && (imitates || strings.EqualFold(name, appearance(otherName))) {
			return true
		}
	}
	return false
}

// appearance returns a name without its invisible characters, and with one form for those that Unicode calls equivalent.
func appearance(name string) string {
	visible := strings.Map(func(c rune) rune {
		if unicode.In(c, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point) {
			return -1
		}
		return c
	}, name)
	return strings.Join(strings.Fields(norm.NFKC.String(visible)), " ")
}

// Quote returns the text of a miner's block in quotation marks. It returns "" if there is no text, or if the text only
// repeats the miner's known name, as it does by default.
func (n Names) Quote(miner, text string) string {
	if text == "" || text == n[miner] {
		return ""
	}
	return `"` + strings.ReplaceAll(text, `"`, `\"`) + `"`
}
