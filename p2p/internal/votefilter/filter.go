// Package votefilter withholds the copies of votes that a validator does not need (protocol §12.7).
//
// An author sends its votes to all connected validators, so GossipSub's copies would be most of the traffic. Each
// validator therefore lists the authors that it hears directly, and its peers leave their votes out. A review of
// each vote makes up for what the copies would have achieved.
//
// Copies of blocks are not withheld, although that would save more traffic. A faulty producer could then delay a
// receipt by a round trip if it left out some validators, and the fetching of blocks would get one more rule.
package votefilter

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/bitmap"
	"github.com/lp2pnode/lp2pnode/p2p/internal/frames"
)

const (
	// Tick is how often a validator renews its list.
	Tick = time.Second
	// A vote is withheld for up to FreshTicks. GossipSub has stopped announcing it by then.
	FreshTicks = 3
)

// Network is what a Filter needs of its node's network.
type Network interface {
	// Validators returns those of the decision under way.
	Validators() chain.Validators
	// Nodes returns the connected nodes of this chain.
	Nodes() []peer.ID
	// Peer returns the state of a connected peer, and nil for any other.
	Peer(id peer.ID) *Peer
	// Filters reports whether a peer speaks /lp2p/direct/1.
	Filters(id peer.ID) bool
	// SendList returns the connection over which the peer has confirmed a list, or nil after a failure.
	SendList(ctx context.Context, id peer.ID, list List) network.Conn
	// Announce sends an IHAVE with the ids of votes to a peer.
	Announce(ids []string, to peer.ID)
}

// Config connects a Filter to its node.
type Config struct {
	Network   Network
	Self      peer.ID
	Topic     string // of the votes
	MessageID func(*pb.Message) string
	AddVote   func(from peer.ID, raw []byte) error // returns why a vote is not relayed

	// AddMissedVote is AddVote, but also returns nil for a new and valid vote of a recent decision.
	AddMissedVote func(from peer.ID, raw []byte) error
}

// Filter decides which votes a peer does not need. It is safe for concurrent use.
type Filter struct {
	cfg Config
	net Network
	me  chain.Address

	validators atomic.Pointer[validatorIndex]
	ownList    atomic.Pointer[List] // nil unless this node is a validator
	newestSeq  atomic.Uint64        // of the last fresh vote

	accepted chan struct{} // holds one: there are unreviewed votes

	mu         sync.Mutex                        // guards all below, and each freshVote
	fresh      [FreshTicks]map[string]*freshVote // by age in ticks, and by message id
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

var _ frames.Rewriter = (*Filter)(nil)

// New returns a Filter, which withholds nothing until a peer has sent a list.
func New(cfg Config) *Filter {
	f := &Filter{
		cfg: cfg, net: cfg.Network, me: chain.Address(cfg.Self.String()),
		accepted: make(chan struct{}, 1), overdue: map[chain.Address]time.Time{},
	}
	f.validators.Store(newValidatorIndex(f.net.Validators()))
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
func (f *Filter) find(id string) *freshVote {
	for _, votes := range f.fresh {
		if v := votes[id]; v != nil {
			return v
		}
	}
	return nil
}

// findOrAdd returns a fresh vote, which it adds if necessary. The caller holds mu.
func (f *Filter) findOrAdd(id string) *freshVote {
	v := f.find(id)
	if v == nil {
		v = &freshVote{id: id}
		f.fresh[0][id] = v
	}
	return v
}

// NoteAuthor notes the votes that a peer has sent as their author. It gets the messages that GossipSub is about
// to validate or to drop as copies, and not those that the node discards.
func (f *Filter) NoteAuthor(from peer.ID, messages []*pb.Message) {
	for _, m := range messages {
		if m.GetTopic() != f.cfg.Topic {
			continue
		}
		author, seq := peekVote(m.Data)
		if !f.validators.Load().isPeer(author, from) {
			continue
		}
		if p := f.net.Peer(from); p != nil {
			p.VotedSeq.Store(seq)
		}
		id := f.cfg.MessageID(m)
		f.mu.Lock()
		f.findOrAdd(id).fromAuthor = true
		f.mu.Unlock()
	}
}

// MarkRequested lets votes pass that a peer has asked for by IWANT.
func (f *Filter) MarkRequested(ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range ids {
		if v := f.find(id); v != nil {
			v.forAll = true
		}
	}
}

// AddVote passes a peer's vote to the Finality, and returns why it is not relayed.
func (f *Filter) AddVote(from peer.ID, m *pb.Message) error {
	validators := f.validators.Load()
	author, _ := peekVote(m.Data)
	missed := !validators.isPeer(author, from) && validators.lists(f.ownList.Load(), author)
	add := f.cfg.AddVote
	if missed {
		add = f.cfg.AddMissedVote
	}
	if err := add(from, m.Data); err != nil {
		return err
	}
	f.addFresh(m, missed)
	return nil
}

// AddOwnVote notes a vote of this node before GossipSub sends it.
func (f *Filter) AddOwnVote(m *pb.Message) { f.addFresh(m, false) }

// addFresh notes a valid vote before GossipSub sends it. A missed vote may be of a past decision, and is withheld
// from nobody because others may have missed it too.
func (f *Filter) addFresh(m *pb.Message, missed bool) {
	id := f.cfg.MessageID(m)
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
		select {
		case f.accepted <- struct{}{}:
		default:
		}
	}
}

// withheldAuthor returns the author of a vote that may be withheld, and "" for every other message.
func (f *Filter) withheldAuthor(id string) chain.Address {
	f.mu.Lock()
	defer f.mu.Unlock()
	if v := f.find(id); v != nil && !v.forAll {
		return v.author
	}
	return ""
}

// Run renews this node's list and reviews votes, until ctx ends.
func (f *Filter) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { f.reviewVotes(ctx) })
	var due uint64 // the decision that was under way a tick ago
	for tick := time.Tick(Tick); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if now := f.net.Validators(); !maps.Equal(now, f.validators.Load().powers) {
			f.validators.Store(newValidatorIndex(now))
		}
		list := f.heardDirectly(due)
		due = f.newestSeq.Load()
		f.ownList.Store(list)
		if list != nil {
			for id, p := range f.filteringPeers(f.net.Nodes()) {
				f.sendList(ctx, &tasks, id, p, *list)
			}
		}
		f.expire()
	}
}

// filteringPeers returns those of the peers that are connected and speak /lp2p/direct/1.
func (f *Filter) filteringPeers(ids []peer.ID) iter.Seq2[peer.ID, *Peer] {
	return func(yield func(peer.ID, *Peer) bool) {
		for _, id := range ids {
			if p := f.net.Peer(id); p != nil && f.net.Filters(id) && !yield(id, p) {
				return
			}
		}
	}
}

// heardDirectly lists the validators that have themselves sent a vote of a decision or of a later one, unless a
// vote of theirs was overdue. It leaves out those without the protocol, because those may send only
// to their mesh. It returns nil if this node makes no list.
func (f *Filter) heardDirectly(seq uint64) *List {
	validators := f.validators.Load()
	if validators.powers[f.me] == 0 {
		return nil
	}
	var heard []int
	for id, p := range f.filteringPeers(validators.ids) {
		if p.VotedSeq.Load() >= max(seq, 1) && !f.isOverdue(chain.Address(id.String())) {
			heard = append(heard, slices.Index(validators.ids, id))
		}
	}
	return &List{Direct: bitmap.New(uint64(len(validators.ids)), heard), Validators: validators.hash}
}

// expire ages the fresh votes by a tick, and forgets former validators.
func (f *Filter) expire() {
	powers := f.validators.Load().powers
	f.mu.Lock()
	defer f.mu.Unlock()
	copy(f.fresh[1:], f.fresh[:])
	f.fresh[0] = map[string]*freshVote{}
	maps.DeleteFunc(f.overdue, func(author chain.Address, _ time.Time) bool { return powers[author] == 0 })
}

// nowWanted returns the ids of the newest decision's votes whose authors have dropped out of a peer's list.
func (f *Filter) nowWanted(before, now *List) (ids []string) {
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
