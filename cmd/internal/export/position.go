package export

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Position is the place of a record in the chain. It names the hash of the block, so that a stream
// cannot be continued on a chain that no longer has the record.
type Position struct {
	Height, Index uint64
	Block         chain.Hash
}

// String returns HEIGHT:INDEX:HASH.
func (p Position) String() string { return fmt.Sprintf("%d:%d:%s", p.Height, p.Index, p.Block) }

// MarshalText implements encoding.TextMarshaler.
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// ParsePosition reads what String returns.
func ParsePosition(text string) (Position, error) {
	height, rest, _ := strings.Cut(text, ":")
	index, block, _ := strings.Cut(rest, ":")
	var p Position
	var heightErr, indexErr, blockErr error
	p.Height, heightErr = strconv.ParseUint(height, 10, 53)
	p.Index, indexErr = strconv.ParseUint(index, 10, 32)
	p.Block, blockErr = chain.ParseHash(strings.ToLower(block))
	if heightErr != nil || indexErr != nil || blockErr != nil || p.Block == (chain.Hash{}) {
		return Position{}, fmt.Errorf("want HEIGHT:INDEX:HASH, with the whole hash of the block; got %.100q", text)
	}
	return p, nil
}

func (p Position) cursor() chain.Cursor { return chain.Cursor{Height: p.Height, Hash: p.Block} }

// after returns the position as RecordQuery.After.
func (p Position) after() string {
	if p == (Position{}) {
		return ""
	}
	return fmt.Sprintf("%d:%d", p.Height, p.Index)
}
