// Package recoveries finds the recoveries that a user has not named, and has the words for
// them. Nobody signs a recovery, so one operator can make it alone, and no proof can tell it from an agreed one.
package recoveries

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrOther is matched by the error about a node that does not have exactly the recoveries that the user has named.
var ErrOther = errors.New("the node has other recoveries")

// Adopted returns the hashes of the recoveries in the rules of a node, the oldest first.
func Adopted(rules *chain.Rules) (hashes []chain.Hash) {
	bySeq := func(a, b chain.Recovery) int { return cmp.Compare(a.Seq, b.Seq) }
	for _, r := range slices.SortedFunc(maps.Values(rules.Recoveries), bySeq) {
		hashes = append(hashes, r.Hash())
	}
	return hashes
}

// Unnamed returns those of the adopted recoveries that are not among the named ones, or nil.
func Unnamed(adopted, named []chain.Hash) (unnamed []chain.Hash) {
	for _, hash := range adopted {
		if !slices.Contains(named, hash) {
			unnamed = append(unnamed, hash)
		}
	}
	return unnamed
}

// NodeHasUnnamed is what a verdict or an audit says about a node that it has refused for its recoveries.
const NodeHasUnnamed = "the node has adopted a recovery that you have not named"

// Suffix returns the end of the first line about a local chain that rests on unnamed recoveries. Without any, it returns "".
func Suffix(unnamed []chain.Hash) string {
	if len(unnamed) == 0 {
		return ""
	}
	return "; this rests on a recovery that you have not named"
}

// Advice returns the sentences that give the hashes of unnamed recoveries, and say whom to ask. Without any, it returns "".
func Advice(unnamed []chain.Hash) string {
	if len(unnamed) == 0 {
		return ""
	}
	var names []string
	for _, hash := range unnamed {
		names = append(names, "the recovery "+hash.String())
	}
	return fmt.Sprintf("This copy of the chain depends on %s. Nobody signs a recovery, so one operator can make one alone and leave out records. "+
		"Ask the operators of other validators which recoveries they have agreed on, and name only those, "+
		"in LP2P_RECOVERY or with lp2pnode verify --recovery HASH.",
		strings.Join(names, " and "))
}
