// Package ending says when the validators have ended a ledger (protocol §12.14).
//
// They end it with an ordinary ballot, which elects a validator that cannot sign and gives it a third of the power.
// The decision that makes this ballot final still belongs to the former set, and no quorum can follow it. So the end
// needs no rule of its own, and only a recovery can continue the ledger.
package ending

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Code names the end for programs, in refusals and in the warnings of verdicts.
const Code = "ledger_ended"

// ErrEnded is a part of each error with which an ended ledger refuses something.
var ErrEnded = errors.New("the validators have ended this ledger")

// Address is the keyless validator. Its public key is no point of the curve, so no signature is valid for it.
var Address = func() chain.Address {
	key := sha256.Sum256([]byte("lp2p end of ledger"))
	return chain.AddressOf(key[:])
}()

// HasEnded reports whether a set of validators includes the keyless one, and is no quorum without it. Such a set can
// neither make a decision nor pass a ballot.
func HasEnded(v chain.Validators) bool {
	return v[Address] > 0 && !v.HasQuorum(v.Total()-v[Address])
}

// Ends reports whether a ballot ends the ledger if it passes among these validators.
func Ends(v chain.Validators, b chain.Ballot) bool {
	after := chain.Validators{}
	maps.Copy(after, v)
	after[b.Validator] = b.Power
	return HasEnded(after)
}

// Power returns the least power with which the keyless validator ends a ledger. It should get no more, because it owns
// turns too, and the others still have to produce the last block.
func Power(v chain.Validators) uint64 { return (v.Total() - v[Address] + 1) / 2 }

// Ballot returns the ballot with which these validators end their ledger, or why they cannot.
func Ballot(v chain.Validators) (chain.Ballot, error) {
	b := chain.Ballot{Validator: Address, Power: Power(v)}
	if v[Address] == 0 && len(v) >= chain.MaxValidators {
		return b, fmt.Errorf("the end takes the place of a validator, and all %d places are taken: remove a validator first", chain.MaxValidators)
	}
	if b.Power > chain.MaxPower {
		return b, fmt.Errorf("the end needs half of the validators' power, which is %d, but the limit is %d: lower their powers first",
			b.Power, uint64(chain.MaxPower))
	}
	return b, nil
}

// Block is the last block of an ended ledger.
type Block struct {
	Height    uint64     `json:"height"`
	Hash      chain.Hash `json:"hash"`
	Timestamp uint64     `json:"timestamp"` // Unix ms
}

// Ledger is the part of ledger.Ledger that shows the end.
type Ledger interface {
	Final() chain.Final
	Rules() *chain.Rules
	StateAt(hash chain.Hash) (chain.State, error)
}

// Holds reports whether a ledger has ended. It never blocks.
func Holds(l Ledger) bool { return IsLast(l.Final().ProofStart, l.Rules()) }

// IsLast reports whether nothing can follow a decision. That is not so for a node that has adopted a later recovery,
// even before it has the block of that recovery.
func IsLast(after chain.ProofStart, rules *chain.Rules) bool {
	if !HasEnded(after.Validators) {
		return false
	}
	for _, r := range rules.Recoveries {
		if r.Seq > after.Seq {
			return false
		}
	}
	return true
}

// Err returns an error that matches ErrEnded and names the last block, or nil if the ledger has not ended. It never blocks.
func Err(l Ledger) error {
	if !Holds(l) {
		return nil
	}
	return fmt.Errorf("%w with block %d", ErrEnded, l.Final().Height)
}

// LastBlock returns the last block of a ledger, or nil if the ledger has not ended. The timestamp is 0 while a damaged
// store cannot read it.
func LastBlock(l Ledger) *Block {
	if !Holds(l) {
		return nil
	}
	final := l.Final()
	if final.Height == 0 { // The genesis file names the keyless validator.
		final.Hash = l.Rules().Genesis().Hash
	}
	state, _ := l.StateAt(final.Hash) // The store reports its damage itself.
	return &Block{Height: final.Height, Hash: final.Hash, Timestamp: state.Tip.Timestamp}
}
