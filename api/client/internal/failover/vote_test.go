package failover

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// sideOf reads nodes that are separated by spaces. Each letter of a node is a recovery, and - stands for none.
func sideOf(text string) (side []answer) {
	for node := range strings.FieldsSeq(text) {
		var hashes []chain.Hash
		for _, letter := range []byte(strings.Trim(node, "-")) {
			hashes = append(hashes, chain.Hash{letter})
		}
		side = append(side, answer{report: Report{Recoveries: chainview.JoinRecoveries(hashes)}})
	}
	return side
}

func TestReaderFollowsTheHistoryOfMostNodes(t *testing.T) {
	for _, test := range []struct {
		name, side, opponents string
		want                  bool
	}{
		{"a lone recovery", "a", "- - -", true},
		{"the nodes without it", "- - -", "a", false},
		{"half of the nodes have it", "a a", "- -", true},
		{"half of them lack it", "- -", "a a", false},
		{"most have it", "a a", "-", false},
		{"few lack it", "-", "a a", true},
		{"two recoveries do not add up", "-", "a b", false},
		{"a later recovery makes another history", "-", "a ab", false},
		{"the fewest recoveries win a tie", "a", "- ab", true},
		{"the most lose it", "ab", "- a", true},
		{"most have both", "ab ab", "a", false},
		{"a tie of two recoveries", "a", "b", true},
		{"most nodes have the blocks", "- -", "-", false},
		{"a tie of blocks", "- -", "- -", true},
		{"a lone recovery ends no tie", "-", "- a", true},
		{"nor does it make one", "- -", "- a", false},
	} {
		if got := isOutvoted(sideOf(test.side), sideOf(test.opponents)); got != test.want {
			t.Errorf("%s: want %t for %q against %q, got %t", test.name, test.want, test.side, test.opponents, got)
		}
	}
}
