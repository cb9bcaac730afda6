package defaults

import (
	"crypto/sha256"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ClosedMark is an address whose key nobody has. A genesis that allocates 0 units to it belongs to
// a closed group (protocol §3). It is no field, because verifiers refuse a genesis with one that they do not know.
var ClosedMark = func() chain.Address {
	key := sha256.Sum256([]byte("lp2p closed"))
	return chain.AddressOf(key[:])
}()

// Closed reports whether a genesis has the mark with which its nodes admit only members.
func Closed(p chain.Params) bool {
	_, marked := p.Allocations[ClosedMark]
	return marked
}
