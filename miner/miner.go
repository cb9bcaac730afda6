// Package miner makes blocks: it asks a ledger for a template, lets a Sealer find
// the proof of work or sign it, and submits the block like any other node's. Package node
// decides with a Policy whether to mine. Simulations replace the Sealer.
package miner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// renewAfter limits how long one template is mined: its timestamp, and with it
	// the difficulty (protocol §6), must follow the clock.
	renewAfter = time.Second
	// emptyRenewAfter is how long the miner waits for a template without transactions
	// to become stale. A later template can have some of those in the pool, because
	// the space for transactions without a fee grows with time.
	emptyRenewAfter = 10 * time.Second

	firstRetry = 100 * time.Millisecond // after an error; doubles
	lastRetry  = 10 * time.Second

	rateWindow  = 10 * time.Second
	sampleEvery = 100 * time.Millisecond
)

// Ledger is what a miner needs of the chain. It is safe for concurrent use.
type Ledger interface {
	// Template returns a block on the best tip without nonce and hash, and a
	// channel that closes when the tip or the pool has changed. The error matches
	// chain.ErrFuture while the tip is too far ahead of this clock, and chain.ErrPolicy
	// while only others may make blocks. After ErrRenew, the miner asks again at once. After ErrNoData,
	// which comes with the channel, it rests until that closes, but at most for a second.
	Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error)
}

// Sealer finds proofs of work, or signs blocks.
type Sealer interface {
	// Seal returns h with a valid proof, or ctx.Err() as soon as ctx ends. After
	// ErrRenew, the miner calls it at once with a new template. Any other error means that
	// it cannot work now; the miner calls it again later. Only one call runs at a time.
	Seal(ctx context.Context, h chain.Header) (chain.Header, error)
	// Hashes returns how many hashes were tried since the Sealer was made. It is
	// safe for concurrent use.
	Hashes() uint64
}

// Policy decides whether to mine. It is safe for concurrent use.
type Policy interface {
	// Blocked returns why not to mine, or the zero Pause, and a channel that closes when the
	// answer changes.
	Blocked() (why Pause, changed <-chan struct{})
}

// Pause says why a miner does not mine.
type Pause struct {
	Reason string // for people
	Cause  Cause
}

// Cause tells a program why a miner does not mine.
type Cause int

// The causes of a Pause.
const (
	OtherCause     Cause = iota // only the reason tells, or the miner is mining
	PausedByUser                // the user has asked for the pause
	NoTransactions              // the miner makes no empty blocks, and waits for a transaction or for data
)

// Config configures a Miner.
type Config struct {
	Address chain.Address // gets reward and fees
	Note    string        // the block's data, at most chain.MaxNoteBytes of UTF-8
	Sealer  Sealer        // required; NewCPU makes one
	Empty   bool          // also make blocks without transactions
	Policy  Policy        // nil allows mining always
	Logger  *slog.Logger  // nil logs nothing

	Now func() time.Time // nil is time.Now
	// Needed reports whether to make a block without transactions although Empty is false. nil: never.
	Needed func() bool

	HasSchedule bool // validators take turns, so the log does not speak of mining
}

// Idle is the Reason of a miner that makes no empty blocks and has no transactions.
const Idle = "waiting for transactions"

// State is what a miner is doing.
type State struct {
	Mining bool      // searching for a proof of work, or waiting for its turn
	Pause            // why not, if it is not
	Since  time.Time // when Mining and Pause last changed
	Blocks uint64    // mined since New and accepted by our own ledger
}

// Miner makes blocks while Run runs. Call Run once; the other methods are safe for
// concurrent use.
type Miner struct {
	ledger Ledger
	submit func(context.Context, *chain.Block) error
	cfg    Config

	isRunning atomic.Bool

	parent  chain.Hash // of the last template; owned by Run
	started time.Time  // when mining on parent began; owned by Run
	paused  bool       // the policy has blocked mining since the last template; owned by Run
	logged  uint64     // the timestamp of the last block in the ordinary log; owned by Run

	pauseLog pauseLog // since the last template; owned by Run

	mu      sync.Mutex
	state   State        // guarded by mu
	changed waits.Signal // notified when state.Pause changes
	samples []sample     // of the last rateWindow, oldest first; guarded by mu
}

// sample is the number of hashes at some time.
type sample struct {
	at     time.Time
	hashes uint64
}

// New returns a miner that takes templates from ledger and passes its blocks to
// submit, which returns the ledger's error. The error names the bad field of cfg.
func New(ledger Ledger, submit func(context.Context, *chain.Block) error, cfg Config) (*Miner, error) {
	if _, err := chain.ParseAddress(string(cfg.Address)); err != nil {
		return nil, fmt.Errorf("miner's address: %w", err)
	}
	if n := len(cfg.Note); n > chain.MaxNoteBytes {
		return nil, fmt.Errorf("block data: want at most %d bytes, got %d", chain.MaxNoteBytes, n)
	}
	if !utf8.ValidString(cfg.Note) {
		return nil, errors.New("block data: want UTF-8")
	}
	if cfg.Sealer == nil {
		return nil, errors.New("miner: want a sealer")
	}
	if cfg.Policy == nil {
		cfg.Policy = always{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Needed == nil {
		cfg.Needed = func() bool { return false }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	state := State{Reason: "not started", Since: cfg.Now()}
	return &Miner{ledger: ledger, submit: submit, cfg: cfg, state: state}, nil
}

// always is the Policy that allows mining always.
type always struct{}

func (always) Blocked() (Pause, <-chan struct{}) { return Pause{}, nil }

// State returns what the miner is doing now.
func (m *Miner) State() State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// Changed returns a channel that is closed when the Pause of State changes.
func (m *Miner) Changed() <-chan struct{} {
	return m.changed.Next()
}

// setState sets why the miner does not mine, which is the zero Pause if it does, and reports whether
// that has changed.
func (m *Miner) setState(why Pause) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.Pause == why {
		return false
	}
	m.state.Mining = why.Reason == ""
	m.state.Pause = why
	m.state.Since = m.cfg.Now()
	m.changed.Notify()
	return true
}

// Hashrate returns the hashes per second over the last ten seconds, or since
// mining began if that is later.
func (m *Miner) Hashrate() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.cfg.Now()
	for _, s := range m.samples {
		if age := now.Sub(s.at); age > 0 && age <= rateWindow {
			return float64(m.cfg.Sealer.Hashes()-s.hashes) / age.Seconds()
		}
	}
	return 0
}

// sample records the number of hashes for Hashrate.
func (m *Miner) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.cfg.Now()
	if n := len(m.samples); n > 0 && now.Sub(m.samples[n-1].at) < sampleEvery {
		return
	}
	m.samples = slices.DeleteFunc(m.samples, func(s sample) bool { return now.Sub(s.at) > rateWindow })
	m.samples = append(m.samples, sample{now, m.cfg.Sealer.Hashes()})
}

// Run mines until ctx ends, then returns nil. It logs errors and tries again,
// after longer and longer pauses. While it runs, another call returns an error.
func (m *Miner) Run(ctx context.Context) error {
	if m.isRunning.Swap(true) {
		return errors.New("the miner is running already")
	}
	defer m.isRunning.Store(false)
	defer m.setState(Pause{Reason: "stopped"})
	retry := firstRetry
	for ctx.Err() == nil {
		why, changed := m.cfg.Policy.Blocked()
		if why.Reason != "" {
			m.paused = true
			lineIsDue := m.pause(why)
			select {
			case <-ctx.Done():
			case <-changed:
			case <-lineIsDue:
			}
			continue
		}
		err := m.mine(ctx, changed)
		switch {
		case err == nil || ctx.Err() != nil:
			retry = firstRetry
		case errors.Is(err, chain.ErrFuture), errors.Is(err, chain.ErrPolicy): // a clock was set back, or this is not a validator; both may change soon
			m.pause(Pause{Reason: err.Error()})
			waits.Sleep(ctx, renewAfter)
		default:
			m.setState(Pause{Reason: err.Error()})
			m.cfg.Logger.Error(m.messages().failed, "error", err, "retry_in", retry)
			waits.Sleep(ctx, retry)
			retry = min(2*retry, lastRetry)
		}
	}
	return nil
}

// mine works on one template until it has a block, or the template is stale, or
// the policy changes.
func (m *Miner) mine(ctx context.Context, policyChanged <-chan struct{}) error {
	block, stale, err := m.ledger.Template(m.cfg.Address, m.cfg.Note)
	lacksData := errors.Is(err, ErrNoData)
	switch {
	case errors.Is(err, ErrRenew):
		return nil
	case errors.Is(err, chain.ErrPolicy):
		return err // no failure: users read it as the reason for the pause
	case err != nil && !lacksData:
		return fmt.Errorf("make a template: %w", err)
	}
	m.pauseLog = pauseLog{}
	if m.paused { // not earlier, because a node that is no validator gets no template
		m.paused = false
		m.cfg.Logger.Info(m.messages().resumed)
	}
	if lacksData {
		m.awaitData(ctx, stale, policyChanged)
		return nil
	}
	if !m.cfg.Empty && len(block.Transactions) == 0 && !m.isNeeded(stale) {
		m.rest(ctx, stale, policyChanged)
		return nil
	}
	if m.parent != block.PrevHash {
		m.parent, m.started = block.PrevHash, m.cfg.Now()
	}
	m.setState(Pause{})
	m.sample()

	sealing, cancel := untilRenewal(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		wait(sealing, stale, policyChanged)
		cancel()
	})
	sealed, err := m.cfg.Sealer.Seal(sealing, block.Header)
	if err != nil && sealing.Err() != nil || errors.Is(err, ErrRenew) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("seal block %d: %w", block.Height, err)
	}
	return m.submitBlock(ctx, chain.NewBlock(sealed, block.Transactions))
}

// isNeeded reports whether a template without transactions has to become a block.
func (m *Miner) isNeeded(stale <-chan struct{}) bool {
	needed := m.cfg.Needed()
	select {
	case <-stale: // the answer may be about a later tip
		return false
	default:
		return needed
	}
}

// rest waits until there may be a reason to make a block.
func (m *Miner) rest(ctx context.Context, stale, policyChanged <-chan struct{}) {
	m.setState(Pause{Reason: Idle, Cause: NoTransactions})
	for range emptyRenewAfter / renewAfter {
		select {
		case <-ctx.Done():
		case <-stale:
		case <-policyChanged:
		case <-time.After(renewAfter):
			if !m.cfg.Needed() {
				continue
			}
		}
		return
	}
}

// awaitData rests until it is time to ask the ledger for data again.
func (m *Miner) awaitData(ctx context.Context, stale, policyChanged <-chan struct{}) {
	m.setState(Pause{Reason: ErrNoData.Error(), Cause: NoTransactions})
	ctx, cancel := context.WithTimeout(ctx, renewAfter)
	defer cancel()
	wait(ctx, stale, policyChanged)
}

// submitBlock submits a block even if its template is stale by now: our own
// ledger validates it like every other.
func (m *Miner) submitBlock(ctx context.Context, b *chain.Block) error {
	took := m.cfg.Now().Sub(m.started).Round(time.Millisecond)
	switch err := m.submit(ctx, b); {
	case err == nil:
		m.mu.Lock()
		m.state.Blocks++
		m.mu.Unlock()
		m.logBlock(ctx, b, took)
	case isStale(err):
		m.cfg.Logger.Debug(m.messages().late, "height", b.Height, "hash", b.Hash, "took", took, "error", err)
	default:
		return fmt.Errorf("submit block %d, %s: %w", b.Height, b.Hash, err)
	}
	return nil
}

// isStale reports whether err means that another miner was faster.
func isStale(err error) bool {
	return errors.Is(err, chain.ErrKnown) || errors.Is(err, chain.ErrUnknownParent) || errors.Is(err, chain.ErrPolicy)
}

// wait returns when ctx ends or one of the channels closes.
func wait(ctx context.Context, a, b <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-a:
	case <-b:
	}
}

// ErrNoData is returned by a Ledger that has nothing to put into a block now.
var ErrNoData = errors.New("waiting for data from the program")

// ErrRenew is returned by a Sealer that needs a new template now, and by a Ledger whose tip has just changed.
var ErrRenew = errors.New("the template is out of date")

// Signer is the Sealer where validators take turns (protocol §12.3). It signs instead of
// searching for a proof of work.
type Signer struct {
	Seed []byte           // of the miner's Ed25519 key, 32 bytes
	Now  func() time.Time // decides when a slot begins

	// Sign, if not nil, signs instead of Seed, with a key that may be outside the program. It must
	// return when ctx ends.
	Sign func(ctx context.Context, message []byte) (chain.Signature, error)
}

// Hashes returns 0.
func (s *Signer) Hashes() uint64 { return 0 }

// Seal implements Sealer. If the slot of h has not begun, Seal waits for it, and then returns
// ErrRenew, so that the block gets the latest transactions.
func (s *Signer) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	early := time.UnixMilli(int64(h.Timestamp)).Sub(s.Now())
	if early <= 0 {
		return s.sign(ctx, h)
	}
	waits.Sleep(ctx, early)
	if ctx.Err() != nil {
		return h, ctx.Err()
	}
	return h, ErrRenew
}

// sign gives up when ctx ends, but not when a miner only wants to renew its template, because a slow
// signer would never finish one.
func (s *Signer) sign(ctx context.Context, h chain.Header) (_ chain.Header, err error) {
	if s.Sign == nil {
		h.Sign(s.Seed)
		return h, nil
	}
	signing, cancel := withoutRenewal(ctx)
	defer cancel()
	h.Nonce = 0
	hash := h.ComputeHash()
	h.Hash = hash
	h.Signature, err = s.Sign(signing, hash[:])
	return h, err
}
