package p2p

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/chain"
)

// An author sends its votes to all connected validators, so GossipSub's copies would be most of the traffic. A node
// therefore withholds a vote from the validators that hear its author directly (protocol §12.7).

const (
	// filterTick is how often a validator renews its list.
	filterTick = time.Second
	// A vote is withheld for up to freshTicks. GossipSub has stopped announcing it by then.
	freshTicks = 3
)

// missedVotes is a Finality that compares late votes with those that it has counted. Without that, a validator
// needs every vote in time, and lists nobody.
type missedVotes interface {
	// AddMissedVote is AddVote, but also returns nil for a new and valid vote of a recent decision.
	AddMissedVote(from peer.ID, raw []byte) error
}

// voteFilter decides which votes a peer does not need. It is safe for concurrent use.
type voteFilter struct {
	n      *Network
	me     chain.Address
	missed missedVotes // or nil

	validators atomic.Pointer[validatorIndex]
	ownList    atomic.Pointer[directList] // nil unless this node is a validator
	newestSeq  atomic.Uint64              // of the last fresh vote

	accepted chan struct{} // holds one: there are unreviewed votes

	mu         sync.Mutex                        // guards all below, and each freshVote
	fresh      [freshTicks]map[string]*freshVote // by age in ticks, and by message id
	unreviewed []*freshVote
	overdue    map[chain.Address]time.Time // the authors that stay out of the list, with the time of their last overdue vote
}

// freshVote is a vote that this node has just accepted, published, or received from its author.
type freshVote struct {
	id          string
	author      chain.Address // "" until the vote is known to be valid
	seq         uint64
	fromAuthor  bool      // the author has sent it to this node, perhaps after another peer
	forAll      bool      // it is withheld from nobody
	announcedTo []peer.ID // the peers to which its id is on the way
}

// newVoteFilter returns nil on a chain without votes. It also does under proof of stake, where evidence costs
// the bond and so has to reach the validators as soon as possible.
func newVoteFilter(n *Network) *voteFilter {
	if n.cfg.Finality == nil || n.rules.Params.Consensus == "stake" {
		return nil
	}
	f := &voteFilter{
		n: n, me: chain.Address(n.host.ID().String()),
		accepted: make(chan struct{}, 1), overdue: map[chain.Address]time.Time{},
	}
	f.missed, _ = n.cfg.Finality.(missedVotes)
	f.validators.Store(newValidatorIndex(n.ledger.Final().Validators))
	for age := range f.fresh {
		f.fresh[age] = map[string]*freshVote{}
	}
	return f
}

// peekVote returns the author and the decision of a canonical vote, much faster than chain.DecodeVote. For other
// bytes, the results mean nothing.
func peekVote(raw []byte) (author chain.Address, seq uint64) {
	_, rest, _ := bytes.Cut(raw, []byte(`,"from":"`))
	address, rest, _ := bytes.Cut(rest, []byte(`"`))
	_, rest, _ = bytes.Cut(rest, []byte(`,"seq":`))
	digits, _, _ := bytes.Cut(rest, []byte(`,`))
	seq, _ = strconv.ParseUint(string(digits), 10, 64)
	return chain.Address(address), seq
}

// find returns a fresh vote, or nil. The caller holds mu.
func (f *voteFilter) find(id string) *freshVote {
	for _, votes := range f.fresh {
		if v := votes[id]; v != nil {
			return v
		}
	}
	return nil
}

// findOrAdd returns a fresh vote, which it adds if necessary. The caller holds mu.
func (f *voteFilter) findOrAdd(id string) *freshVote {
	v := f.find(id)
	if v == nil {
		v = &freshVote{id: id}
		f.fresh[0][id] = v
	}
	return v
}

// noteAuthor notes the votes that a peer has sent as their author. It gets the messages that GossipSub is about
// to validate or to drop as copies, and not those that the node discards.
func (f *voteFilter) noteAuthor(from peer.ID, messages []*pb.Message) {
	for _, m := range messages {
		if m.GetTopic() != topicFinality {
			continue
		}
		author, seq := peekVote(m.Data)
		if !f.validators.Load().isPeer(author, from) {
			continue
		}
		if r := f.n.remote(from); r != nil {
			r.votedSeq.Store(seq)
		}
		id := messageID(m)
		f.mu.Lock()
		f.findOrAdd(id).fromAuthor = true
		f.mu.Unlock()
	}
}

// markRequested lets votes pass that a peer has asked for by IWANT.
func (f *voteFilter) markRequested(ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		if v := f.find(id); v != nil {
			v.forAll = true
		}
	}
}

// addVote passes a peer's vote to the Finality, and returns why it is not relayed.
func (f *voteFilter) addVote(from peer.ID, m *pb.Message) error {
	validators := f.validators.Load()
	author, _ := peekVote(m.Data)
	missed := !validators.isPeer(author, from) && validators.lists(f.ownList.Load(), author)
	add := f.n.cfg.Finality.AddVote
	if missed {
		add = f.missed.AddMissedVote
	}
	if err := add(from, m.Data); err != nil {
		return err
	}
	f.addFresh(m, missed)
	return nil
}

// addFresh notes a valid vote before GossipSub sends it. A missed vote may be of a past decision, and is withheld
// from nobody because others may have missed it too.
func (f *voteFilter) addFresh(m *pb.Message, missed bool) {
	id := messageID(m)
	author, seq := peekVote(m.Data)
	f.mu.Lock()
	defer f.mu.Unlock()
	v := f.findOrAdd(id)
	v.author = author
	v.seq = seq
	if missed {
		v.forAll = true
	} else {
		f.newestSeq.Store(seq)
	}
	if author != f.me {
		f.unreviewed = append(f.unreviewed, v)
		signal(f.accepted)
	}
}

// withheldAuthor returns the author of a vote that may be withheld, and "" for every other message.
func (f *voteFilter) withheldAuthor(id string) chain.Address {
	f.mu.Lock()
	defer f.mu.Unlock()
	if v := f.find(id); v != nil && !v.forAll {
		return v.author
	}
	return ""
}

// run renews this node's list and reviews votes, until ctx ends.
func (f *voteFilter) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { f.reviewVotes(ctx) })
	var due uint64 // the decision that was under way a tick ago
	for tick := time.Tick(filterTick); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if now := f.n.ledger.Final().Validators; !maps.Equal(now, f.validators.Load().powers) {
			f.validators.Store(newValidatorIndex(now))
		}
		list := f.heardDirectly(due)
		due = f.newestSeq.Load()
		f.ownList.Store(list)
		if list != nil {
			for _, r := range f.filteringPeers(f.n.Handshaked()) {
				r.sendDirectList(ctx, &tasks, *list)
			}
		}
		f.expire()
	}
}

// filteringPeers returns those of the peers that are connected and speak /lp2p/direct/1.
func (f *voteFilter) filteringPeers(ids []peer.ID) (peers []*remote) {
	for _, id := range ids {
		if r := f.n.remote(id); r != nil && supports(f.n.host, id, directProtocol) {
			peers = append(peers, r)
		}
	}
	return peers
}

// heardDirectly lists the validators that have themselves sent a vote of a decision or of a later one, unless a
// vote of theirs was overdue. It leaves out those without the protocol, because releases up to 2234fc0 send only
// to their mesh. It returns nil if this node makes no list.
func (f *voteFilter) heardDirectly(seq uint64) *directList {
	validators := f.validators.Load()
	if f.missed == nil || validators.powers[f.me] == 0 {
		return nil
	}
	var heard []int
	for _, r := range f.filteringPeers(validators.ids) {
		if r.votedSeq.Load() >= max(seq, 1) && !f.isOverdue(chain.Address(r.ID.String())) {
			heard = append(heard, slices.Index(validators.ids, r.ID))
		}
	}
	return &directList{Direct: newBitmap(uint64(len(validators.ids)), heard), Validators: validators.hash}
}

// expire ages the fresh votes by a tick, and forgets former validators.
func (f *voteFilter) expire() {
	powers := f.validators.Load().powers
	f.mu.Lock()
	defer f.mu.Unlock()
	copy(f.fresh[1:], f.fresh[:])
	f.fresh[0] = map[string]*freshVote{}
	maps.DeleteFunc(f.overdue, func(author chain.Address, _ time.Time) bool { return powers[author] == 0 })
}

// nowWanted returns the ids of the newest decision's votes whose authors have dropped out of a peer's list.
func (f *voteFilter) nowWanted(before, now *directList) (ids []string) {
	validators := f.validators.Load()
	newest := f.newestSeq.Load()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, votes := range f.fresh {
		for id, v := range votes {
			if v.seq == newest && validators.lists(before, v.author) && !validators.lists(now, v.author) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// withhold removes the votes of the authors that a peer lists from an RPC, and GossipSub's announcements of them.
// It reports whether there were any.
func (f *voteFilter) withhold(rpc *pb.RPC, to peer.ID, list *directList) bool {
	validators := f.validators.Load()
	size := proto.Size(rpc)
	rpc.Publish = slices.DeleteFunc(rpc.Publish, func(m *pb.Message) bool {
		if m.GetTopic() != topicFinality {
			return false
		}
		author := f.withheldAuthor(messageID(m))
		return author != f.me && validators.lists(list, author)
	})
	if control := rpc.Control; control != nil {
		for _, ihave := range control.Ihave {
			ihave.MessageIDs = slices.DeleteFunc(ihave.MessageIDs, func(id string) bool {
				announced := f.takeAnnouncement(id, to)
				return !announced && validators.lists(list, f.withheldAuthor(id))
			})
		}
		control.Ihave = slices.DeleteFunc(control.Ihave, func(ihave *pb.ControlIHave) bool { return len(ihave.MessageIDs) == 0 })
		if proto.Size(control) == 0 {
			rpc.Control = nil
		}
	}
	return proto.Size(rpc) < size
}

// filteredHost is a host for GossipSub whose streams pass through a voteFilter.
type filteredHost struct {
	host.Host
	filter *voteFilter
}

// NewStream implements host.Host.
func (h filteredHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := h.Host.NewStream(ctx, id, protocols...)
	if err != nil {
		return nil, err
	}
	return &filteredStream{Stream: st, filter: h.filter, id: id, address: chain.Address(id.String())}, nil
}

// filteredStream is GossipSub's stream to a peer.
type filteredStream struct {
	network.Stream
	filter  *voteFilter
	id      peer.ID
	address chain.Address
}

// list returns the peer's list if it has one and is a validator, and otherwise nil.
func (s *filteredStream) list() *directList {
	r := s.filter.n.remote(s.id)
	if r == nil || s.filter.validators.Load().powers[s.address] == 0 {
		return nil
	}
	return r.theirList.Load().inForce()
}

// Write filters one RPC with its length, which is what GossipSub writes at a time.
func (s *filteredStream) Write(frame []byte) (int, error) {
	list := s.list()
	if list == nil || !bytes.Contains(frame, []byte(topicFinality)) {
		return s.Stream.Write(frame)
	}
	rpc, err := decodeRPC(frame)
	if err != nil {
		return 0, err
	}
	if !s.filter.withhold(rpc, s.id, list) {
		return s.Stream.Write(frame)
	}
	return len(frame), writeRPC(s.Stream, rpc)
}
