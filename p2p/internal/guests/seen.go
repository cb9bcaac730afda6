package guests

import (
	"hash/maphash"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// These are the sizes of the two caches, which all guests share. Blocks have their own, because a node can catch up
// many minutes late, and transactions would have pushed them out by then.
const (
	keptMessages = 1 << 14 // Libraries announce a message for three seconds.
	keptBlocks   = 1 << 14
)

// seen remembers the messages that have passed between the node and one visit of a guest. It knows a message by its
// author and sequence number, which together are also the default id in Go. It is safe for concurrent use.
type seen struct {
	seed     maphash.Seed                // keeps the keys of different visits apart
	messages lru.Cache[uint64, uint64]   // the hash of the data, or 0 if the node has only asked for the message
	blocks   lru.Cache[uint64, struct{}] // the messages of nodes that the guest has got
}

func newSeen() seen {
	messages, _ := lru.New[uint64, uint64](keptMessages) // The sizes are valid.
	blocks, _ := lru.New[uint64, struct{}](keptBlocks)
	return seen{messages: messages, blocks: blocks}
}

// forVisit returns a view of the same caches in which nothing has been seen yet.
func (s seen) forVisit() seen {
	s.seed = maphash.MakeSeed()
	return s
}

func (s seen) keyOf(author, seqno []byte) uint64 {
	return maphash.Bytes(s.seed, slices.Concat(author, seqno))
}

// noteAnnouncement records an id of an IHAVE, and reports whether the node has to ask for its message.
func (s seen) noteAnnouncement(id []byte) (isNew bool) {
	key := maphash.Bytes(s.seed, id)
	if s.blocks.Contains(key) {
		return false
	}
	isKnown, _ := s.messages.ContainsOrAdd(key, 0)
	return !isKnown
}

// forgetAnnouncements makes the node ask again for messages that have not come by their next announcement.
func (s seen) forgetAnnouncements(ids []string) {
	for _, id := range ids {
		key := maphash.String(s.seed, id)
		if content, _ := s.messages.Peek(key); content == 0 {
			s.messages.Remove(key)
		}
	}
}

// noteMessage records a message of the guest, and reports whether it has arrived before. A library can send a message
// and announce it too, which must not cost two penalties.
func (s seen) noteMessage(author, seqno, data []byte) (isCopy bool) {
	if len(seqno) == 0 {
		return false
	}
	key := s.keyOf(author, seqno)
	content := maphash.Bytes(s.seed, data)
	earlier, _ := s.messages.Peek(key)
	s.messages.Add(key, content)
	return earlier == content
}

// noteBlock records that the guest has the message of a block, and reports whether that was known.
func (s seen) noteBlock(author, seqno []byte) (isCopy bool) {
	isCopy, _ = s.blocks.ContainsOrAdd(s.keyOf(author, seqno), struct{}{})
	return isCopy
}
