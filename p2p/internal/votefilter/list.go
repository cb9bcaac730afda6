package votefilter

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/bitmap"
)

// List is the line of /lp2p/direct/1, with which a validator tells its peers whose votes it gets from their authors.
type List struct {
	Direct     bitmap.Set `json:"direct"`     // by the position in a validatorIndex
	Validators chain.Hash `json:"validators"` // of the set to which the positions refer
}

// validatorIndex numbers a set of validators in the order of their addresses. It is not changed.
type validatorIndex struct {
	powers    chain.Validators
	hash      chain.Hash
	positions map[chain.Address]int
	ids       []peer.ID // by position
}

func newValidatorIndex(validators chain.Validators) *validatorIndex {
	index := &validatorIndex{powers: validators, hash: validators.Hash(), positions: map[chain.Address]int{}}
	for position, address := range slices.Sorted(maps.Keys(validators)) {
		id, _ := peer.Decode(string(address)) // every address is a peer id
		index.positions[address] = position
		index.ids = append(index.ids, id)
	}
	return index
}

// isPeer reports whether an address is that of a validator with this peer id.
func (x *validatorIndex) isPeer(address chain.Address, id peer.ID) bool {
	position, found := x.positions[address]
	return found && x.ids[position] == id
}

// lists reports whether a list names a validator. A list for another set names nobody.
func (x *validatorIndex) lists(list *List, address chain.Address) bool {
	position, found := x.positions[address]
	return found && list != nil && list.Validators == x.hash && list.Direct.Has(uint64(position))
}

// deliveredList is a list with the connection that has carried it. It holds only while that connection is open,
// because the peer may come back as another process or release.
type deliveredList struct {
	List
	over network.Conn
}

// inForce returns the list, or nil if it no longer holds. d may be nil.
func (d *deliveredList) inForce() *List {
	if d == nil || d.over.IsClosed() {
		return nil
	}
	return &d.List
}

// Peer is what a Filter knows about a connected peer. The zero value is ready for use.
type Peer struct {
	VotedSeq atomic.Uint64 // of the last vote that it has sent as the author

	theirList   atomic.Pointer[deliveredList] // the validators that it hears directly
	ourList     atomic.Pointer[deliveredList] // what it has confirmed of this node; nil while that is uncertain
	sendingList atomic.Bool
}

// List returns the peer's list, or nil if it has none that still holds.
func (p *Peer) List() *List { return p.theirList.Load().inForce() }

// ForgetList lets the peer get all votes again.
func (p *Peer) ForgetList() { p.theirList.Store(nil) }

// SetList replaces the list of the peer at the other end of a connection, and offers the votes that the peer may be
// waiting for.
func (f *Filter) SetList(p *Peer, list List, over network.Conn) {
	before := p.theirList.Swap(&deliveredList{list, over}).inForce()
	if before != nil && before.Validators == list.Validators {
		f.announce(f.nowWanted(before, &list), over.RemotePeer())
	}
}

// sendList sends this node's list to a peer in the background, unless the peer has it. Only one list is
// on its way at a time, so that an older one cannot overtake it. After a failure, the next call tries again.
func (f *Filter) sendList(ctx context.Context, tasks *sync.WaitGroup, id peer.ID, p *Peer, list List) {
	if p.sendingList.Load() {
		return
	}
	sent := p.ourList.Load().inForce()
	if sent != nil && sent.Validators == list.Validators && bytes.Equal(sent.Direct, list.Direct) {
		return
	}
	p.ourList.Store(nil)
	p.sendingList.Store(true)
	tasks.Go(func() {
		defer p.sendingList.Store(false)
		if over := f.net.SendList(ctx, id, list); over != nil {
			p.ourList.Store(&deliveredList{list, over})
		}
	})
}
