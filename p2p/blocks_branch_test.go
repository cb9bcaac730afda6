package p2p

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// measuredLedger notes the most bytes of blocks that were added at a time.
type measuredLedger struct {
	*memory
	sizes   sync.Mutex
	largest int // guarded by sizes
}

func (l *measuredLedger) AddBlocks(src chain.Source, blocks ...*chain.Block) (int, error) {
	size := 0
	for _, b := range blocks {
		size += len(b.Raw())
	}
	l.sizes.Lock()
	l.largest = max(l.largest, size)
	l.sizes.Unlock()
	return l.memory.AddBlocks(src, blocks...)
}

// TestBranchesAreFetchedInBoundedSteps fetches 2 MB of blocks, which follow small ones, by each path.
func TestBranchesAreFetchedInBoundedSteps(t *testing.T) {
	const ahead, blockBytes = 2 << 20, 100_000
	for _, path := range []string{"sync", "best chain", "side branch"} {
		t.Run(path, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				params := testRules(t, "one").Params
				params.MaxBlockBytes = 2 * blockBytes
				params.MaxDataBytes = blockBytes
				rules := must(chain.NewRules(params))
				theirs := fetchedChainOf(t, rules, 40, "small")
				ours := &measuredLedger{memory: newMemory(rules)}
				var last *chain.Block
				for nonce := range uint64(20) {
					tx := rules.Sign(chain.Transaction{Nonce: nonce, Data: strings.Repeat("x", blockBytes-1000)}, make([]byte, 32))
					last = child(theirs.Tip(), "large", tx)
					must(theirs.AddBlocks(chain.Source{}, last))
				}
				limit := ahead/4 + blockBytes
				switch path {
				case "sync":
					limit += ahead / 2 // it joins answers
				case "best chain":
					ours.mine(t, 70, "better") // so that sync stays idle
				case "side branch":
					limit = keptBranchBytes
					ours.mine(t, 70, "better")
					for height := range 70 {
						must(theirs.AddBlocks(chain.Source{}, ours.blocks[ours.best[height+1]]))
					}
				}
				a := start(t, ours.memory, ours, func(cfg *Config) { cfg.Ahead = ahead })
				b := start(t, theirs, nil, func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } })
				a.dial(t, b)
				if path == "sync" {
					awaitTip(t, a, last.Hash)
				} else if err := a.FetchBranch(t.Context(), b.host.ID(), last.Cursor()); err != nil {
					t.Fatal(err)
				}
				ours.sizes.Lock()
				defer ours.sizes.Unlock()
				if !must(ours.Has(last.Hash)) || ours.largest > limit {
					t.Errorf("want the whole branch in steps of at most %d bytes, got one of %d", limit, ours.largest)
				}
			})
		})
	}
}

// servingLedger counts the blocks that it serves.
type servingLedger struct {
	*memory
	served atomic.Int32
}

func (l *servingLedger) RawBlock(hash chain.Hash) ([]byte, error) {
	l.served.Add(1)
	return l.memory.RawBlock(hash)
}

func TestBlockWhoseParentIsMissingIsFetchedOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		theirs := &servingLedger{memory: newMemory(rules)}
		last := theirs.mine(t, shortBranch, "theirs")
		noSync := func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } }
		a := start(t, newMemory(rules), nil, noSync)
		b := start(t, theirs.memory, theirs, noSync)
		a.dial(t, b)
		must(0, a.FetchBranch(t.Context(), b.host.ID(), last.Cursor()))
		if got := theirs.served.Load(); !a.has(last.Hash) || got != shortBranch {
			t.Errorf("want the branch after %d blocks, got %d blocks", shortBranch, got)
		}
	})
}

// The callers bound the height of the block, and with it the number of headers that a peer can make the node keep.
func TestBlockAtAnotherHeightDoesNotLengthenTheFetch(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		theirs := newMemory(rules)
		last := theirs.mine(t, 2*maxSideBranch, "theirs")
		noSync := func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } }
		a := start(t, newMemory(rules), nil, noSync)
		b := start(t, theirs, nil, noSync)
		a.dial(t, b)
		if a.FetchBranch(t.Context(), b.host.ID(), chain.Cursor{Height: 1, Hash: last.Hash}) == nil {
			t.Error("the node has followed the headers far above the height that it was given")
		}
	})
}

// forgingLedger serves a header with another signature, which leaves its hash as it is.
type forgingLedger struct {
	*memory
	right, wrong chain.Signature
}

func (l forgingLedger) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	lines, err := l.memory.RawHeadersAfter(locator, limit)
	for i := range lines {
		lines[i] = bytes.Replace(lines[i], []byte(l.right.String()), []byte(l.wrong.String()), 1)
	}
	return lines, err
}

func TestWrongSignatureStopsOnlyAWalkThatChecksSignatures(t *testing.T) {
	simulate(t, func(t *testing.T) {
		seed, params := make([]byte, 32), testRules(t, "one").Params
		me := testRules(t, "one").Sign(chain.Transaction{}, seed).From
		params.Consensus = "authority"
		params.Validators = chain.Validators{me: 1}
		rules := must(chain.NewRules(params))
		theirs := newMemory(rules)
		state := theirs.Tip()
		h := state.NextHeader(me, "", params.SlotStart(1))
		h.Sign(seed)
		must(theirs.AddBlocks(chain.Source{}, chain.NewBlock(h, nil)))
		wrong := h.Signature
		wrong[0]++

		noSync := func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } }
		a := start(t, newMemory(rules), nil, noSync)
		b := start(t, theirs, forgingLedger{theirs, h.Signature, wrong}, noSync)
		a.dial(t, b)
		locator := []chain.Hash{h.PrevHash}
		var blocks []chain.Cursor
		err := a.FetchHashes(t.Context(), b.host.ID(), locator, h.Cursor(), func(block chain.Cursor, _ chain.Hash) { blocks = append(blocks, block) })
		if err != nil || len(blocks) != 1 || blocks[0] != h.Cursor() {
			t.Errorf("want the hash, which does not depend on the signature, got %v: %v", blocks, err)
		}
		err = a.walkHeaders(t.Context(), b.host.ID(), locator, h.Cursor(), rules.DecodeHeader, func(*chain.Header) { t.Error("a header with a wrong signature is visited") })
		if !errors.Is(err, chain.ErrInvalid) {
			t.Errorf("want an invalid header, got %v", err)
		}
	})
}
