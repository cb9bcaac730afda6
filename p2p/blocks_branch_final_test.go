package p2p

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func (m *memory) makeTipFinal() {
	tip := m.Tip()
	tip.Final = tip.Tip.Cursor()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.states[tip.Tip.Hash] = tip
}

// trickleBlocks makes a node's answers with blocks endless, and counts those that have begun and ended.
func trickleBlocks(t *testing.T, n *testNode) (begun, ended *atomic.Int32) {
	begun = new(atomic.Int32)
	ended = new(atomic.Int32)
	n.host.RemoveStreamHandler(compressedProtocol)
	n.server.handle(t.Context(), syncProtocol, func(ctx context.Context, r *remote, st lineStream) error {
		request, err := io.ReadAll(st)
		if !bytes.Contains(request, []byte(`"blocks"`)) {
			stream := &syncStream{lineStream: st}
			defer n.server.slots.leave(stream)
			return n.server.respond(ctx, r, stream, st, bytes.TrimSpace(request))
		}
		begun.Add(1)
		defer ended.Add(1)
		for err == nil {
			waits.Sleep(ctx, time.Second)
			_, err = st.Write(bytes.Repeat([]byte("x"), 3*transfer.Floor))
		}
		return err
	})
	return begun, ended
}

func TestDownloadEndsOnceARivalIsFinal(t *testing.T) {
	for path, length := range map[string]int{"sync": 10, "one block": 2, "branch": 10} {
		t.Run(path, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				rules.Params.MaxBlockBytes = megabyte
				ours := newMemory(rules)
				theirs := fetchedChainOf(t, rules, length, "theirs")
				last := theirs.blocks[theirs.best[length]].Cursor()
				shared := theirs.blocks[theirs.best[1]]
				a := start(t, ours, nil, func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return path == "sync" } })
				b := start(t, theirs, nil, func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } })
				begun, ended := trickleBlocks(t, b)
				a.dial(t, b)
				fetched := make(chan error, 1)
				if path != "sync" {
					go func() { fetched <- a.FetchBranch(t.Context(), b.host.ID(), last) }()
				}
				await(t, "the download", func() bool { return begun.Load() == 1 })

				must(ours.AddBlocks(chain.Source{}, shared))
				ours.makeTipFinal()
				time.Sleep(90 * time.Second) // Sync looks for a stalled download after a minute.
				if ended.Load() > 0 {
					t.Fatal("the download has ended although its branch has the final block")
				}
				if got, want := a.downloads.AwaitsBlock(), path != "sync"; got != want {
					t.Errorf("want a stranger's block awaited only if validators have voted for it, got %v", got)
				}

				ours.mine(t, 1, "rival")
				ours.makeTipFinal()
				awaitWithin(t, 5*time.Second, "the end of the download", func() bool { return ended.Load() == 1 })
				if path != "sync" && !errors.Is(<-fetched, chain.ErrPolicy) {
					t.Error("want the error with which the ledger would refuse the branch")
				}
				if err := a.FetchBranch(t.Context(), b.host.ID(), last); !errors.Is(err, chain.ErrPolicy) || begun.Load() > 1 {
					t.Errorf("want a refusal without a second download, got %d downloads: %v", begun.Load(), err)
				}
				for _, e := range a.EventCounts() {
					if e.Event == reputation.EventPaused || e.Event == reputation.EventPenalized {
						t.Errorf("the peer is blamed: %+v", e)
					}
				}
			})
		})
	}
}
