// Package nodeerr identifies errors of a node and its store against which a flag or a command of
// lp2pnode helps. The libraries name no flags, because other programs use them too. The command
// recognises these errors, and adds its advice.
package nodeerr

import "errors"

// Each error is a part of the message that wraps it.
var (
	ErrNoChain        = errors.New("has no chain")
	ErrNoMemberList   = errors.New("admits only members, and this node has no member list")
	ErrLostMemberList = errors.New("this node belongs to a permissioned network")
	ErrTrustFile      = errors.New("write the hash of a final block into this file")
	ErrPinFile        = errors.New("write the block's hash into this file, or delete the file to remove the pin")
	ErrNoPin          = errors.New("only a mined chain has a pin to remove")
	ErrMinerAddress   = errors.New("a validator can only make blocks for its own address")
	ErrNoValidators   = errors.New("has no validators, so no block is final")
	ErrFinalBlock     = errors.New("no rollback removes it")
	ErrNoMiner        = errors.New("this node has no miner")
	ErrNoPause        = errors.New("this node cannot pause its block production")
)

// OwnerError means that the files of a backup cannot be moved into a data directory, because they would keep their owner.
type OwnerError struct{ Backup, Dir string }

func (e *OwnerError) Error() string {
	return "the files in " + e.Backup + " belong to another user than " + e.Dir + ", and would keep their owner"
}

// UndoError means that an order cannot be withdrawn, but that another order undoes it.
type UndoError struct {
	Advice  string // what to do, in words
	Command string // the command that does it, without flags
	Key     string // the address of the key that has to sign, or "" for the node's own key
}

func (e *UndoError) Error() string {
	if e.Key == "" {
		return e.Advice + " with the node's key"
	}
	return e.Advice + " with the key " + e.Key
}
