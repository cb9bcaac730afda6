// Package hashlimit keeps a fast newcomer from stalling slow miners. Its blocks would raise the difficulty so
// far that the others need hours for the next block once it has left. So before a node mines for the first
// time, it compares its hash rate with theirs, and limits itself to their rate for good if it is far faster.
package hashlimit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/hashlimitfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/miner"
)

const (
	measureFor = 100 * time.Millisecond
	askFor     = 2 * time.Second
	// A peer's status arrives a moment before sync pauses the miner. A claim that leads to no sync is ignored
	// after maxWaits.
	waitForSync = 100 * time.Millisecond
	maxWaits    = 30
	// maxSearched is how many of the latest blocks are searched for one of this node.
	maxSearched = 100_000
)

// Limitable is a Sealer whose speed can be limited, like miner.CPU.
type Limitable interface {
	miner.Sealer
	SetMaxHashrate(perSecond float64)
}

// Config is what a Sealer needs.
type Config struct {
	Sealer Limitable
	Params chain.Params
	Header func(chain.Hash) (chain.Header, chain.Source, error) // of a stored block
	Self   chain.Address                                        // of the node's key
	FS     vfs.FS
	Path   string // of hashlimitfile.Name
	Logger *slog.Logger
	Advice string // says in the log how to lift the limit

	PeerHeight func() uint64                 // returns the greatest height that a peer claims
	PeerLimit  func(context.Context) float64 // returns the limit of a bootstrap peer's miner, or 0
}

// Sealer is a miner.Sealer that decides on its limit before its first proof.
type Sealer struct {
	cfg      Config
	decided  bool          // owned by Seal
	waits    int           // owned by Seal
	measured atomic.Uint64 // hashes that only served to measure the speed

	mu         sync.Mutex
	limit      float64 // guarded by mu; 0 is none
	overridden bool    // guarded by mu; the operator has chosen a limit, or none
}

// New returns a Sealer with the limit of an earlier run, if there was one.
func New(cfg Config) *Sealer {
	s := &Sealer{cfg: cfg}
	limit, err := hashlimitfile.Read(cfg.FS, cfg.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		cfg.Logger.Warn("the saved limit of the hash rate is damaged, so it is ignored", "path", cfg.Path, "error", err, "fix", "remove the file, or set a limit with --max-hashrate")
	default:
		s.decided = true
		s.setLimit(limit)
	}
	return s
}

func (s *Sealer) setLimit(limit float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = limit
	if s.overridden || limit == 0 {
		return
	}
	s.cfg.Sealer.SetMaxHashrate(limit)
	s.cfg.Logger.Info("mining is limited to the hash rate of the other miners, so that they do not stall when this node leaves",
		"hashes_per_second", uint64(limit), "hint", s.cfg.Advice)
}

// Reload applies the operator's limit if isGiven is true, and otherwise the Sealer's own.
func (s *Sealer) Reload(limit float64, isGiven bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overridden = isGiven
	if !isGiven {
		limit = s.limit
	}
	s.cfg.Sealer.SetMaxHashrate(limit)
}

// Limit returns the Sealer's own limit, or 0 if it has none or the operator has overridden it.
func (s *Sealer) Limit() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.overridden {
		return 0
	}
	return s.limit
}

// Hashes implements miner.Sealer.
func (s *Sealer) Hashes() uint64 {
	measured := s.measured.Load() // first, so that the difference is never negative
	return s.cfg.Sealer.Hashes() - measured
}

// Seal implements miner.Sealer.
func (s *Sealer) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	if s.decided {
		return s.cfg.Sealer.Seal(ctx, h)
	}
	if s.cfg.PeerHeight() >= h.Height && s.waits < maxWaits {
		s.waits++
		waits.Sleep(ctx, waitForSync)
		return h, miner.ErrRenew
	}
	if err := s.decide(context.WithoutCancel(ctx), h); err != nil { // New blocks of the others must not interrupt it.
		return h, fmt.Errorf("compare the hash rate with that of the other miners: %w", err)
	}
	s.decided = true
	return h, miner.ErrRenew
}

// decide sets the limit, if the node needs one to mine this header.
func (s *Sealer) decide(ctx context.Context, next chain.Header) error {
	headers, hasMined, err := s.readChain(next)
	if err != nil || hasMined {
		return err
	}
	var peerLimit float64
	if len(headers) < enoughBlocks {
		asking, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		peerLimit = s.cfg.PeerLimit(asking)
	}
	if limitFor(s.cfg.Params, headers, peerLimit, math.Inf(1)) == 0 { // There is no sign of another miner.
		return nil
	}
	limit := limitFor(s.cfg.Params, headers, peerLimit, s.measure(ctx, next))
	if limit == 0 {
		return nil
	}
	if err := datadir.Replace(s.cfg.FS, s.cfg.Path, fmt.Appendln(nil, uint64(limit))); err != nil {
		return err
	}
	s.setLimit(limit)
	return nil
}

// readChain returns the latest headers before next, without genesis, or reports that this node has mined
// one of the blocks.
func (s *Sealer) readChain(next chain.Header) (headers []chain.Header, hasMined bool, err error) {
	hash := next.PrevHash
	for range min(next.Height-1, maxSearched) {
		header, source, err := s.cfg.Header(hash)
		if err != nil {
			return nil, false, err
		}
		if source.Origin == chain.FromMiner || header.Miner == s.cfg.Self {
			return nil, true, nil
		}
		if len(headers) <= maxBlocks {
			headers = append(headers, header)
		}
		hash = header.PrevHash
	}
	slices.Reverse(headers)
	return headers, false, nil
}

// measure returns the hashes per second of this machine. It searches for a proof that it will not find.
func (s *Sealer) measure(ctx context.Context, h chain.Header) float64 {
	ctx, cancel := context.WithTimeout(ctx, measureFor)
	defer cancel()
	h.Difficulty = canonical.MaxInteger
	began := time.Now()
	before := s.cfg.Sealer.Hashes()
	_, _ = s.cfg.Sealer.Seal(ctx, h)
	hashes := s.cfg.Sealer.Hashes() - before
	s.measured.Add(hashes)
	return float64(hashes) / max(time.Since(began), measureFor).Seconds()
}
