package p2p

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Over /lp2p/direct/1, a validator tells its peers whose votes it gets from their authors (protocol §12.7).
// The peers' voteFilter then leaves these votes out.

// maxDirectLine limits the line of a directList, in bytes.
const maxDirectLine = 128

// directList is the line of /lp2p/direct/1.
type directList struct {
	Direct     bitmap     `json:"direct"`     // by the position in a validatorIndex
	Validators chain.Hash `json:"validators"` // of the set to which the positions refer
}

// readDirectList reads the line of a peer.
func readDirectList(r io.Reader) (directList, error) {
	raw, err := readLine(bufio.NewReaderSize(r, maxDirectLine), maxDirectLine)
	if err != nil {
		return directList{}, err
	}
	return parse[directList](raw)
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
func (x *validatorIndex) lists(list *directList, address chain.Address) bool {
	position, found := x.positions[address]
	return found && list != nil && list.Validators == x.hash && list.Direct.has(uint64(position))
}

// deliveredList is a list with the connection that has carried it. It holds only while that connection is open,
// because the peer may come back as another process or release.
type deliveredList struct {
	directList
	over network.Conn
}

// inForce returns the list, or nil if it no longer holds. d may be nil.
func (d *deliveredList) inForce() *directList {
	if d == nil || d.over.IsClosed() {
		return nil
	}
	return &d.directList
}

// serveDirectList replaces the list of a peer, and offers the votes that the peer may be waiting for. After an
// invalid list, the peer gets all votes.
func serveDirectList(_ context.Context, r *remote, st deadlineStream) error {
	if !r.n.reputation.Limits(r.ID).Statuses.Allow() {
		r.refuse("lists of validators")
		return errors.New("too many lists of validators")
	}
	list, err := readDirectList(st)
	if err != nil {
		r.theirList.Store(nil)
		return fmt.Errorf("read the list of validators: %w", err)
	}
	before := r.theirList.Swap(&deliveredList{list, st.Conn()}).inForce()
	if before != nil && before.Validators == list.Validators {
		f := r.n.gossip.voteFilter
		f.announce(f.nowWanted(before, &list), r.ID)
	}
	return nil
}

// sendDirectList sends this node's list to a peer in the background, unless the peer has it. Only one list is
// on its way at a time, so that an older one cannot overtake it. After a failure, the next call tries again.
func (r *remote) sendDirectList(ctx context.Context, tasks *sync.WaitGroup, list directList) {
	if r.sendingList.Load() {
		return
	}
	if sent := r.ourList.Load().inForce(); sent != nil && sent.Validators == list.Validators && bytes.Equal(sent.Direct, list.Direct) {
		return
	}
	r.ourList.Store(nil)
	r.sendingList.Store(true)
	tasks.Go(func() {
		defer r.sendingList.Store(false)
		err := r.n.client.withStream(ctx, r.ID, nil, directProtocol, func(st deadlineStream) error {
			if err := st.send(line(list)); err != nil {
				return err
			}
			if _, err := st.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				return errors.Join(errors.New("the peer has not closed the stream"), err)
			}
			r.ourList.Store(&deliveredList{list, st.Conn()})
			return nil
		})
		if err != nil {
			r.n.log.Debug("cannot send the list of validators that are heard directly", "peer", r.ID, "error", err)
		}
	})
}
