package p2p

import (
	"strings"
	"sync"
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
				theirs := newMemory(rules)
				ours := &measuredLedger{memory: newMemory(rules)}
				last := theirs.mine(t, 40, "small")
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
