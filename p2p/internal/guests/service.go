// Package guests serves libp2p programs that use the topics with their library's default settings, and know nothing
// else of the protocol (protocol §8, "Guests").
//
// Such programs refuse the unsigned messages that nodes exchange, and in GossipSub's router they would affect the mesh
// and its scores. So this package speaks just enough of GossipSub for them, beside that router. As in GossipSub, each
// side writes only to the stream that it has opened.
//
// A guest has a position in the best chain instead of a queue. A slow guest therefore holds up nothing, and blocks
// from sync or a reorg reach it like any others.
package guests

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"log/slog"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// The topics on which a guest may publish. It can read only the first one.
const (
	topicBlocks       = "blocks"
	topicTransactions = "transactions"
)

var topics = [...]string{topicBlocks, topicTransactions}

const (
	keptFrames = 4 // of the last blocks, so that guests in step share them
	maxChecks  = 2 // messages of all guests together that are checked at a time
)

// Message is what a guest has published on one of the two topics.
type Message struct {
	Topic string
	Data  []byte
	// IsRelayed says that the message names another author. Libraries relay such messages without checking them.
	IsRelayed bool
}

// Config is what a Service needs.
type Config struct {
	// NewStream opens a stream to a connected peer, with the first of the protocols that the peer speaks.
	NewStream  func(context.Context, peer.ID, ...protocol.ID) (network.Stream, error)
	Ledger     Ledger
	Genesis    chain.Hash
	MaxMessage int // bytes of an RPC
	// Check validates a guest's message and passes it on. It returns why the message was dropped, or nil.
	Check  func(ctx context.Context, from peer.ID, m Message) error
	Logger *slog.Logger
}

// Service has what the guests of a node share. It is safe for concurrent use, and has no goroutines.
type Service struct {
	Log *Log

	cfg    Config
	key    ed25519.PrivateKey
	author peer.ID
	frames lru.Cache[chain.Hash, func() ([]byte, error)]
	checks chan struct{} // has a value for each message that is being checked
}

// New returns a Service.
//
// Libraries demand a signature, and recognize the copies of a message by its author and sequence number. All nodes of a
// chain derive the author from the genesis, and the number from the block, so a guest of several nodes gets each block
// once. The author's key is no secret, so its signature proves nothing. The node's own key could not serve, also
// because it may be in a slow external signer.
func New(cfg Config) *Service {
	seed := sha256.Sum256(append([]byte("lp2p guests"), cfg.Genesis[:]...))
	s := &Service{Log: newLog(cfg.Logger), cfg: cfg, key: ed25519.NewKeyFromSeed(seed[:]), checks: make(chan struct{}, maxChecks)}
	public, _ := crypto.UnmarshalEd25519PublicKey(s.key.Public().(ed25519.PublicKey)) // The key and the size are valid.
	s.author, _ = peer.IDFromPublicKey(public)
	s.frames, _ = lru.New[chain.Hash, func() ([]byte, error)](keptFrames)
	return s
}

// frameOf returns the RPC that carries a block. The guests that ask at about the same time wait for one copy.
func (s *Service) frameOf(hash chain.Hash) ([]byte, error) {
	build := sync.OnceValues(func() ([]byte, error) { return s.buildFrame(hash) })
	if earlier, found, _ := s.frames.PeekOrAdd(hash, build); found {
		build = earlier
	}
	frame, err := build()
	if err != nil {
		s.frames.Remove(hash) // The node may repair its store.
	}
	return frame, err
}

func (s *Service) buildFrame(hash chain.Hash) ([]byte, error) {
	raw, err := s.cfg.Ledger.RawBlock(hash)
	if err != nil {
		return nil, err
	}
	const seqnoBytes = 8 // from the end of the hash, because proof of work fills its beginning with zeros
	m := &pb.Message{From: []byte(s.author), Data: raw, Seqno: hash[len(hash)-seqnoBytes:], Topic: new(topicBlocks)}
	signed, _ := proto.MarshalOptions{}.MarshalAppend([]byte(pubsub.SignPrefix), m) // It has no required fields.
	m.Signature = ed25519.Sign(s.key, signed)
	return encodeRPC(&pb.RPC{Publish: []*pb.Message{m}}), nil
}
