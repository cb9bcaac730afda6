package failover

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Proof is what the verified decisions of a node show.
type Proof struct {
	Genesis    chain.Hash
	Block      chain.Cursor // the last final one
	Recoveries []chain.Hash // on which it depends
}

// voter is a node with its history. A node that gives no proof in time, like one of an earlier release with a
// long ledger, votes with its claim. Otherwise a recovery, which has no signatures either, would win by default.
type voter struct {
	answer
	proof    Proof
	isProved bool
}

// Side is the nodes that have one history.
type Side struct {
	Nodes      []int
	Block      chain.Cursor // the last settled block of the first of them; zero if it is not known
	Recoveries []chain.Hash // which not all sides have
}

// Dispute is the error of nodes whose histories differ.
type Dispute struct{ Sides []Side }

func (d *Dispute) Error() string {
	return d.Describe(func(node int) string { return fmt.Sprint("node ", node+1) })
}

// Describe names the sides, with a name for each node.
func (d *Dispute) Describe(name func(node int) string) string {
	var sides []string
	for _, side := range d.Sides {
		var names []string
		for _, node := range side.Nodes {
			names = append(names, name(node))
		}
		text := "another one at " + strings.Join(names, " and ")
		if side.Block != (chain.Cursor{}) {
			text = fmt.Sprintf("one up to block %d (%s) at %s", side.Block.Height, side.Block.Hash.Short(), strings.Join(names, " and "))
		}
		for _, hash := range side.Recoveries {
			text += ", after the recovery " + hash.String()
		}
		sides = append(sides, text)
	}
	return "the nodes have different histories: " + strings.Join(sides, "; ")
}

// decide returns the dispute among the voters, or nil, and the voters that may be used. Those are the side with
// more than half of the votes, or else the side that lacks a recovery of each other one. There may be none.
// A voter that has only the blocks before the fork agrees with everybody, and has no vote.
func decide(voters []voter, agree func(a, b voter) bool) (*Dispute, []voter) {
	opposed := make([][]bool, len(voters))
	for i := range voters {
		opposed[i] = make([]bool, len(voters))
		for j := range i {
			opposed[i][j] = !agree(voters[i], voters[j])
			opposed[j][i] = opposed[i][j]
		}
	}
	var sides [][]voter
	var first []int // the index of each side's first voter
	var neutral []voter
	for i, v := range voters {
		side := slices.IndexFunc(first, func(j int) bool { return !opposed[i][j] })
		switch {
		case !slices.Contains(opposed[i], true):
			neutral = append(neutral, v)
		case side >= 0:
			sides[side] = append(sides[side], v)
		default:
			sides = append(sides, []voter{v})
			first = append(first, i)
		}
	}
	if len(sides) < 2 {
		return nil, voters
	}
	winner := slices.IndexFunc(sides, func(side []voter) bool { return 2*len(side) > len(voters)-len(neutral) })
	if winner < 0 {
		winner = slices.IndexFunc(sides, func(side []voter) bool { return lacksTheirRecoveries(side[0], sides) })
	}
	if winner < 0 {
		return disputeOf(sides), nil
	}
	return disputeOf(sides), slices.Concat(sides[winner], neutral)
}

// lacksTheirRecoveries reports whether each other side has the recoveries of a voter, and a further one.
func lacksTheirRecoveries(v voter, sides [][]voter) bool {
	for _, side := range sides {
		own, theirs := v.proof.Recoveries, side[0].proof.Recoveries
		hasMore := len(theirs) > len(own) && slices.Equal(theirs[:len(own)], own)
		if side[0].node != v.node && !hasMore {
			return false
		}
	}
	return true
}

func disputeOf(sides [][]voter) *Dispute {
	isCommon := func(hash chain.Hash) bool {
		return !slices.ContainsFunc(sides, func(side []voter) bool { return !slices.Contains(side[0].proof.Recoveries, hash) })
	}
	d := &Dispute{}
	for _, voters := range sides {
		proof := voters[0].proof
		side := Side{Block: proof.Block, Recoveries: slices.DeleteFunc(slices.Clone(proof.Recoveries), isCommon)}
		for _, v := range voters {
			side.Nodes = append(side.Nodes, v.node)
		}
		d.Sides = append(d.Sides, side)
	}
	return d
}
