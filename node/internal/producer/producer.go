// Package producer owns the state of the miner's goroutine: the clock by which it dates blocks, the empty blocks that it
// holds back or adds as heartbeats and to decide a tie, and the second half of a pair. Whether the node may produce at all
// is decided by package condition.
package producer

import (
	"context"
	"fmt"
	"log/slog"
	"time"
	"unicode/utf8"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/clockpath"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Peers is what a Producer needs of p2p.Network.
type Peers interface {
	Clocks() map[peer.ID]time.Duration
	Peers() []p2p.Peer
	RefreshStatuses()
}

// Config has the parts of the node that a Producer uses.
type Config struct {
	Ledger    *ledger.Ledger
	Peers     Peers
	Finalizer *finalizer.Finalizer                         // nil on a chain without validators
	Key       finalizer.Signer                             // of the node
	Submit    func(context.Context, ...*chain.Block) error // stores a block and its descendants, and publishes them
	Data      func(parent chain.Header) (string, bool)     // replaces the miner's note, or declines; may be nil
	Heartbeat bool                                         // an idle chain gets a block now and then
	Started   time.Time
	Now       func() time.Time
	Logger    *slog.Logger
}

// Producer stands between the miner and the node. It implements miner.Ledger. Only the miner's goroutine may use it,
// except for SetLags.
type Producer struct {
	cfg   *Config
	slots *slotClock
	hold  *holdback
	beat  *heartbeat
	tie   tiebreak
}

// New returns the Producer of a node.
func New(cfg Config) *Producer {
	hold := newHoldback(&cfg)
	follower := clockpath.Follower{Tolerance: cfg.Ledger.Rules().Params.BlockInterval()}
	return &Producer{cfg: &cfg, slots: &slotClock{cfg: &cfg, follower: follower}, hold: hold, beat: &heartbeat{cfg: &cfg, hold: hold}}
}

// Signer returns the miner's Sealer for a chain whose validators take turns. Call it before the miner runs, and only if
// the miner uses the result.
func (p *Producer) Signer() miner.Sealer {
	p.slots.signer = &miner.Signer{Sign: p.cfg.Key.Sign, Now: p.slots.now}
	return p.slots
}

// SetLags reports how far the clocks of the validators are behind. It is safe for concurrent use.
func (p *Producer) SetLags(lags clockpath.Lags) { p.slots.lags.Store(&lags) }

// Template implements miner.Ledger.
func (p *Producer) Template(payee chain.Address, note string) (b *chain.Block, stale <-chan struct{}, err error) {
	if p.cfg.Data != nil {
		b, stale, err = p.templateWithData(payee)
	} else {
		b, stale, err = p.slots.template(payee, note)
	}
	if err == nil && len(b.Transactions) == 0 {
		err = p.hold.emptyBlock() // here, because the mining policy would notice a leap many slots too late
	}
	return b, stale, err
}

// templateWithData returns a template with the program's data for its parent.
func (p *Producer) templateWithData(payee chain.Address) (*chain.Block, <-chan struct{}, error) {
	changed := p.cfg.Ledger.Changed() // This comes before the read, so that no change is missed.
	parent := p.cfg.Ledger.Tip().Tip
	data, ok := p.cfg.Data(parent)
	if !ok {
		return nil, changed, miner.ErrNoData
	}
	if len(data) > chain.MaxNoteBytes || !utf8.ValidString(data) {
		return nil, nil, fmt.Errorf("NextBlockData: want at most %d bytes of UTF-8, got %d bytes: %.40q", chain.MaxNoteBytes, len(data), data)
	}
	b, stale, err := p.slots.template(payee, data)
	if err == nil && b.PrevHash != parent.Hash { // The program was asked outside the ledger's lock.
		return nil, nil, miner.ErrRenew
	}
	return b, stale, err
}

// NeedsBlock reports whether the miner has to make a block, even one without transactions.
func (p *Producer) NeedsBlock() bool {
	if p.cfg.Ledger.NeedsBlock() {
		p.tie.noteRecord()
		return true
	}
	if p.cfg.Finalizer != nil { // The votes of the validators decide a tie.
		return p.beat.roundsWait() || p.beat.isDue()
	}
	tip := p.cfg.Ledger.Tip()
	return p.tie.isDue(tip.Head(), p.cfg.Peers.Peers())
}

// Submit submits a block of the miner. If the block begins a pair, it signs the second half too, and
// stores both with one sync of the disk (protocol §12.13).
func (p *Producer) Submit(ctx context.Context, b *chain.Block) error {
	p.beat.noteBlock()
	second, ok := p.cfg.Ledger.SecondHalf(b)
	if !ok || p.slots.signer == nil {
		return p.cfg.Submit(ctx, b)
	}
	signer := *p.slots.signer
	signer.Now = func() time.Time { return time.UnixMilli(int64(second.Timestamp)) } // Every node accepts a millisecond ahead.
	second, err := signer.Seal(ctx, second)
	if err != nil {
		return p.cfg.Submit(ctx, b) // The miner tries the second half again, and reports why it fails.
	}
	return p.cfg.Submit(ctx, b, chain.NewBlock(second, nil))
}
