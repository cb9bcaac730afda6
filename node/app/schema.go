package app

import (
	"encoding/binary"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// format is the version of the directory and its rows.
const format = 1

// The first byte of a row's key. Numbers are big-endian.
const (
	hashRow     = 'h' // height → the running hash after that block, if it has transactions
	outcomeRow  = 'o' // id → height, 1 if it was refused or else 0, and the refusal or result
	positionRow = 'p' // → the position
	stateRow    = 's' // the application's key → its value
)

// position is how far the state is.
type position struct {
	chain.Cursor            // the last block that is applied completely
	Running      chain.Hash // the running hash
	Partial      chain.Hash // the block after Cursor, if Done is not 0
	Done         uint64     // how many of the application's transactions in that block are applied
}

func stateKey(key string) []byte {
	return append(append(make([]byte, 0, 1+len(key)), stateRow), key...)
}

func outcomeKey(id chain.Hash) []byte { return append([]byte{outcomeRow}, id[:]...) }
func hashKey(height uint64) []byte    { return binary.BigEndian.AppendUint64([]byte{hashRow}, height) }

// after changes a prefix of rows into the lowest key above all that have it.
func after(prefix []byte) []byte {
	for prefix[len(prefix)-1] == 0xff { // the first byte is a letter
		prefix = prefix[:len(prefix)-1]
	}
	prefix[len(prefix)-1]++
	return prefix
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}

func encodeOutcome(o Outcome) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 9+len(o.Result)+len(o.Refusal)), o.Height)
	return append(append(append(b, flag(o.Refusal != "")), o.Result...), o.Refusal...)
}

func decodeOutcome(id chain.Hash, row string) (Outcome, error) {
	if len(row) < 9 || row[8] > 1 || row[8] == 1 && len(row) == 9 {
		return Outcome{}, fmt.Errorf("the outcome of transaction %s is damaged", id)
	}
	o := Outcome{ID: id, Height: binary.BigEndian.Uint64([]byte(row[:8])), Result: row[9:]}
	if row[8] == 1 {
		o.Result, o.Refusal = "", o.Result
	}
	return o, nil
}
