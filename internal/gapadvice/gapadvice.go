// Package gapadvice says what to do about a missing nonce of a key, so that the node, the client and the commands give
// the same advice. Resuming the transaction that had the nonce loses nothing, so the advice names that first. Any other
// transaction fills the gap too, but forfeits the dropped one.
package gapadvice

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

const fillerPrefix = "nonce-"

// Filler returns the text of the record that is advised for a missing nonce.
func Filler(nonce uint64) string { return fmt.Sprint(fillerPrefix, nonce) }

// IsFiller reports whether a text begins like those of Filler.
func IsFiller(text string) bool { return strings.HasPrefix(text, fillerPrefix) }

// Commands has what follows the arguments of the advised commands, such as " --key alice".
type Commands struct {
	ResumeFlags, FillFlags string

	isForPayment bool
}

// ForPayment returns the commands for somebody who pays. Both commands that resume do the same, but a payer knows send.
func (c Commands) ForPayment() Commands {
	c.isForPayment = true
	return c
}

// ForKey returns the commands that name only a key.
func ForKey(key chain.Address) Commands {
	flags := " --key " + string(key)
	return Commands{ResumeFlags: flags, FillFlags: flags}
}

// Resume returns the command that resumes a transaction. id is the argument of --resume.
func (c Commands) Resume(id string) string {
	if c.isForPayment {
		return "lp2pnode send --resume " + id + c.ResumeFlags
	}
	return "lp2pnode record --resume " + id + c.ResumeFlags
}

// Advise says how to fill the gap at a nonce. dropped is the transaction that had the nonce, or zero if that is not known.
//
// The advice always ends with the filler, because nobody may have kept the bytes of a transaction whose id is known.
func (c Commands) Advise(nonce uint64, dropped chain.Hash) string {
	fill := "lp2pnode record --text " + Filler(nonce) + c.FillFlags
	if dropped == (chain.Hash{}) {
		return "the node remembers no transaction with that nonce that can be resumed; if a payment had it, filling the gap forfeits that payment, " +
			"so resume it if you have its ID (lp2pnode forks lists the payments that reorgs have dropped), and otherwise run " + fill
	}
	return fmt.Sprintf("run %s, which completes the dropped transaction with that nonce; "+
		"if you cannot resume it, forfeit it with %s", c.Resume(dropped.String()), fill)
}

// Forfeit says what a new transaction with the missing nonce costs. dropped is as for Advise.
func Forfeit(dropped chain.Hash) string {
	if dropped == (chain.Hash{}) {
		return "if a dropped payment had that nonce, filling the gap forfeits it"
	}
	return fmt.Sprintf("filling the gap forfeits the dropped transaction %s, which had that nonce", dropped)
}
