package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// joinTime is how long a new node may take to sync.
const joinTime = 2 * time.Minute

// CheckAll checks every running node. Its store is valid, its chain has the most work that it
// knows, the balances add up, the changes that it reported lead to the same chain, it has
// logged no error, and it has not stopped.
func (s *Sim) CheckAll() {
	s.t.Helper()
	s.CheckSome(len(s.Nodes))
}

// CheckSome is like CheckAll, but checks only the first count running nodes.
func (s *Sim) CheckSome(count int) {
	s.t.Helper()
	synctest.Wait()
	running := s.Running()
	for _, n := range running[:min(count, len(running))] {
		if err := n.check(s.t.Context()); err != nil {
			s.t.Errorf("%s: %v", n, err)
		}
		select {
		case err := <-n.done:
			s.t.Errorf("%s stopped by itself: %v", n, err)
			n.done <- err
		default:
		}
	}
	for _, line := range s.log.logged() {
		s.t.Error(line)
	}
}

// RequireOnce checks that the best chain contains each of these transactions exactly once. It
// waits for 12 blocks first.
func (s *Sim) RequireOnce(ids []chain.Hash) {
	s.t.Helper()
	time.Sleep(12 * s.interval())
	s.RequireOneTip(joinTime)
	count := map[chain.Hash]int{}
	for _, h := range s.Nodes[0].headers() {
		b, err := s.Nodes[0].Ledger().Store().Block(h.Hash)
		if err != nil {
			s.t.Fatal(err)
		}
		for _, tx := range b.Transactions {
			count[tx.ID()]++
		}
	}
	for _, id := range ids {
		if count[id] != 1 {
			s.t.Errorf("want transaction %s once on the best chain, got it %d times", id.Short(), count[id])
		}
	}
}

func (n *Node) check(ctx context.Context) error {
	if err := n.Ledger().Store().Verify(ctx, nil); err != nil {
		return fmt.Errorf("verify the store: %w", err)
	}
	if n.sim.cfg.Lean {
		return n.checkWork()
	}
	return errors.Join(n.checkWork(), n.checkBalances(), n.checkFollower())
}

// checkWork checks that no accepted block has more work than the tip, unless it is ahead of
// the clock, or its chain does not contain the last final block.
func (n *Node) checkWork() error {
	latest := uint64(n.Now().UnixMilli()) + n.Node.Rules().Params.MaxAheadMS()
	tip := n.Ledger().Tip()
	stored, err := n.Ledger().Store().Tip()
	if err != nil {
		return fmt.Errorf("read tip: %w", err)
	}
	if stored.Tip.Hash != tip.Tip.Hash {
		return fmt.Errorf("want the stored tip %s, got %s", stored.Tip.Hash, tip.Tip.Hash)
	}
	if ending.Holds(n.Ledger()) { // No block above the last one counts.
		if final := n.Ledger().Final(); tip.Tip.Hash != final.Hash {
			return fmt.Errorf("the ledger has ended with block %d, but its tip is block %d", final.Height, tip.Tip.Height)
		}
		return nil
	}
	final, abandoned := n.Ledger().Final().Cursor, map[chain.Hash]bool{}
	if pin, _ := n.Ledger().Pin(); pin.Height > 0 {
		final = pin
	}
	for height := final.Height; ; height++ {
		blocks, err := n.Ledger().Store().At(height)
		if err != nil {
			return fmt.Errorf("read height %d: %w", height, err)
		}
		if len(blocks) == 0 {
			return nil
		}
		for _, b := range blocks {
			isRival := height > 0 && height == final.Height && b.Header.Hash != final.Hash
			if isRival || abandoned[b.Header.PrevHash] {
				abandoned[b.Header.Hash] = true
			} else if b.Work.Cmp(tip.Work) > 0 && b.Header.Timestamp <= latest {
				return fmt.Errorf("tip %d has work %s, but block %s at %d has %s", tip.Tip.Height, tip.Work, b.Header.Hash, height, b.Work)
			}
		}
	}
}

// checkBalances checks that the sum of all balances equals allocations, first bonds and rewards,
// without what slashed validators have lost.
func (n *Node) checkBalances() error {
	params := n.Node.Rules().Params
	var issued, total uint64
	accounts := n.follower.allAccounts()
	for a, units := range params.Allocations {
		issued += units
		accounts[a] = struct{}{}
	}
	for height := uint64(1); height <= n.Ledger().Tip().Tip.Height; height++ {
		issued += params.RewardAt(height)
	}
	if params.Consensus == "stake" {
		system, err := chain.ReadSystemAccount(n.Ledger().Store().Account)
		if err != nil {
			return err
		}
		issued += params.Validators.Total()
		for _, a := range system.Slashed {
			issued -= params.Validators[a] - params.Validators[a]/20
		}
	}
	for a := range accounts {
		account, err := n.Ledger().Store().Account(a)
		if err != nil {
			return fmt.Errorf("read account %s: %w", a, err)
		}
		total += account.Balance
	}
	if total != issued {
		return fmt.Errorf("want balances of %d coins in total, got %d", issued, total)
	}
	return nil
}

// checkFollower checks that the follower has the best chain.
func (n *Node) checkFollower() error {
	n.follower.pull(n.Ledger())
	hashes, err := n.follower.chain()
	if err != nil {
		return err
	}
	best, err := n.Ledger().Store().Hashes(0, len(hashes)+1)
	if err != nil {
		return fmt.Errorf("read heights: %w", err)
	}
	if !slices.Equal(best, hashes) {
		return fmt.Errorf("the follower has %d blocks, which are not the %d of the best chain", len(hashes), len(best))
	}
	return nil
}

// RequireFinal waits until a block above all present tips is final at every running node, and
// returns how long that took. The time until somebody finds such a block does not count: it
// depends on luck. RequireFinal fails if nodes disagree about final blocks, those that are off
// included.
func (s *Sim) RequireFinal(within time.Duration) time.Duration {
	s.t.Helper()
	began, height := time.Now(), s.Height()+1
	latest := began.Add(3 * within)
	behind := func(n *Node) bool { return n.Ledger().Final().Height < height }
	for slices.ContainsFunc(s.Running(), behind) {
		if s.Height() < height {
			began = time.Now()
		}
		if time.Since(began) > within || time.Now().After(latest) {
			for _, n := range s.Running() {
				s.logf("%s: final %d, tip %d", n, n.Ledger().Final().Height, n.Ledger().Tip().Tip.Height)
			}
			s.t.Fatalf("want block %d final at all nodes within %v", height, within)
		}
		time.Sleep(10 * time.Millisecond)
	}
	var longest []chain.Hash
	for _, n := range s.Nodes {
		hashes, err := n.follower.finalChain()
		if err != nil {
			s.t.Fatalf("%s: %v", n, err)
		}
		if same := min(len(hashes), len(longest)); !slices.Equal(hashes[:same], longest[:same]) {
			s.t.Fatalf("%s has another final chain than the nodes before it", n)
		}
		if len(hashes) > len(longest) {
			longest = hashes
		}
	}
	return time.Since(began)
}

// headers returns the headers of the best chain from height 1.
func (n *Node) headers() []chain.Header {
	n.sim.t.Helper()
	hashes, err := n.Ledger().Store().Hashes(1, 1<<30)
	if err != nil {
		n.sim.t.Fatal(err)
	}
	headers := make([]chain.Header, len(hashes))
	for i, hash := range hashes {
		r, err := n.Ledger().Store().BlockInfo(hash)
		if err != nil {
			n.sim.t.Fatal(err)
		}
		headers[i] = r.Header
	}
	return headers
}

// follower pulls the changes of a node's best chain like a client program, also after a
// restart of the node. It is safe for concurrent use.
type follower struct {
	mu       sync.Mutex
	hashes   []chain.Hash               // by height; guarded by mu
	accounts map[chain.Address]struct{} // of all blocks; guarded by mu
	reverts  int                        // consecutive reverts; guarded by mu
	deepest  int                        // deepest reorg in blocks; guarded by mu
	adopted  []time.Time                // by height; guarded by mu
	final    uint64                     // height of the last final block; guarded by mu
	waits    []time.Duration            // from the adoption of each final block until it was final; guarded by mu
	err      error                      // guarded by mu
}

func newFollower() *follower {
	return &follower{accounts: map[chain.Address]struct{}{}}
}

// follow pulls changes until ctx ends, and then closes the returned channel.
func (f *follower) follow(ctx context.Context, l *ledger.Ledger) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			changed := l.Changed()
			f.pull(l)
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return done
}

func (f *follower) pull(l *ledger.Ledger) {
	const limit = 64
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.hashes) == 0 {
		f.hashes, f.adopted = []chain.Hash{l.Rules().Genesis().Hash}, []time.Time{{}}
	}
	for f.err == nil {
		final := l.Final().Cursor // first, so that the steps lead to it
		steps, next, err := l.Since(f.cursor(), limit)
		if errors.Is(err, store.ErrDamaged) {
			return // until the next change
		}
		if err != nil {
			f.err = fmt.Errorf("pull from %d: %w", f.cursor().Height, err)
			return
		}
		for _, step := range steps {
			f.apply(step)
		}
		if f.err == nil && next != f.cursor() {
			f.err = fmt.Errorf("want the cursor at %d after the steps, got %d", f.cursor().Height, next.Height)
		}
		if len(steps) < limit {
			f.setFinal(final)
			return
		}
	}
}

// setFinal requires that the last final block is on the chain, and notes how long the new final
// blocks took. The caller holds mu.
func (f *follower) setFinal(c chain.Cursor) {
	if c.Height <= f.final || c.Height >= uint64(len(f.hashes)) { // a change is under way
		return
	}
	if f.hashes[c.Height] != c.Hash {
		f.err = fmt.Errorf("want the final block %d %s on the chain, got %s", c.Height, c.Hash, f.hashes[c.Height])
	}
	for _, adopted := range f.adopted[f.final+1 : c.Height+1] {
		f.waits = append(f.waits, time.Since(adopted))
	}
	f.final = c.Height
}

func (f *follower) cursor() chain.Cursor {
	top := len(f.hashes) - 1
	return chain.Cursor{Height: uint64(top), Hash: f.hashes[top]}
}

func (f *follower) apply(step chain.Step) {
	at := f.cursor()
	switch b := step.Block; {
	case step.Revert && at.Height <= f.final:
		f.err = fmt.Errorf("final block %d %s was reverted", at.Height, at.Hash)
	case step.Revert && b.Hash == at.Hash:
		f.hashes, f.adopted = f.hashes[:at.Height], f.adopted[:at.Height]
		f.reverts++
		f.deepest = max(f.deepest, f.reverts)
	case !step.Revert && b.PrevHash == at.Hash && b.Height == at.Height+1:
		f.reverts = 0
		f.hashes, f.adopted = append(f.hashes, b.Hash), append(f.adopted, time.Now())
		f.accounts[b.Miner] = struct{}{}
		for _, tx := range b.Transactions {
			f.accounts[tx.From] = struct{}{}
			if tx.To != "" {
				f.accounts[tx.To] = struct{}{}
			}
		}
	default:
		f.err = errors.Join(f.err, fmt.Errorf("step (revert %v) to block %d %s does not follow %d %s", step.Revert, b.Height, b.Hash.Short(), at.Height, at.Hash))
	}
}

func (f *follower) allAccounts() map[chain.Address]struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.accounts)
}

func (f *follower) chain() ([]chain.Hash, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.hashes), f.err
}

// finalChain returns the hashes of the final blocks, genesis first.
func (f *follower) finalChain() ([]chain.Hash, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.hashes[:f.final+1]), f.err
}

// finalWaits returns how long blocks took from their adoption until they were final.
func (f *follower) finalWaits() []time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.waits)
}

// deepestReorg returns how many blocks the deepest reorg reverted.
func (f *follower) deepestReorg() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.deepest
}

// logHandler is the slog.Handler of all nodes. It prints lines from a minimum level and
// collects errors, because no node should log any.
type logHandler struct {
	level  slog.Level
	print  func(string)
	began  time.Time
	prefix string

	mu     *sync.Mutex
	errors *[]string // guarded by mu
}

func newLogHandler(level slog.Level, print func(string)) *logHandler {
	return &logHandler{level: level, print: print, began: time.Now(), mu: new(sync.Mutex), errors: new([]string)}
}

// named returns the logger of one node.
func (h logHandler) named(name string) *slog.Logger {
	h.prefix = name
	return slog.New(&h)
}

// Enabled implements slog.Handler.
func (h *logHandler) Enabled(_ context.Context, l slog.Level) bool {
	return l >= min(h.level, slog.LevelError)
}

// Handle implements slog.Handler.
func (h *logHandler) Handle(_ context.Context, r slog.Record) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%10.3fs %s %s %s", time.Since(h.began).Seconds(), h.prefix, r.Level, r.Message)
	r.Attrs(func(a slog.Attr) bool {
		fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)
		return true
	})
	if r.Level >= h.level {
		h.print(b.String())
	}
	if r.Level >= slog.LevelError {
		h.mu.Lock()
		defer h.mu.Unlock()
		*h.errors = append(*h.errors, b.String())
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.prefix += fmt.Sprint(" ", attrs)
	return &with
}

// WithGroup implements slog.Handler.
func (h *logHandler) WithGroup(string) slog.Handler { return h }

// logged returns the collected errors.
func (h *logHandler) logged() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(*h.errors)
}
