package node

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// keptAddresses is as many peers as the largest profile allows.
const keptAddresses = 1024

// peerAddresses remembers the addresses of recent peers. Most requests to the API need those of all peers for
// Node.CutOff, and Base58 is slow. It is safe for concurrent use.
type peerAddresses struct {
	recent lru.Cache[peer.ID, chain.Address]
}

func newPeerAddresses() peerAddresses {
	recent, _ := lru.New[peer.ID, chain.Address](keptAddresses) // The size is valid.
	return peerAddresses{recent}
}

// of returns the address of a peer.
func (p peerAddresses) of(id peer.ID) chain.Address {
	address, known := p.recent.Get(id)
	if !known {
		address = chain.Address(id.String())
		p.recent.Add(id, address)
	}
	return address
}
