package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// grow adds a block for each text to the chain of a node.
func grow(t *testing.T, n *nodetest.Node, texts ...string) (blocks []*chain.Block) {
	t.Helper()
	for _, text := range texts {
		b := nextBlock(t, n, text)
		succeed(t, n.SubmitBlock(t.Context(), b))
		blocks = append(blocks, b)
	}
	return blocks
}

func describeStep(step chain.Step) string {
	if step.Revert {
		return "-" + step.Block.Data
	}
	return "+" + step.Block.Data
}

func TestFollowResumesAfterEachStepOfAReorgThatItHasMissed(t *testing.T) {
	t.Parallel()
	// g─a─b─c
	//   └─x─y─z
	cfg := nodetest.Config()
	rival := nodetest.Start(t, cfg)
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	n := nodetest.Start(t, cfg)
	succeed(t, rival.SubmitBlock(t.Context(), grow(t, n, "a", "b", "c")[0]))

	var saved chain.Cursor
	var got []string
	takeSteps := func(count int) {
		for range count {
			for step, err := range n.Follow(t.Context(), saved) {
				succeed(t, err)
				got = append(got, describeStep(step))
				saved = step.Cursor()
				break
			}
		}
	}
	takeSteps(3)
	for _, b := range grow(t, rival, "x", "y", "z") {
		succeed(t, n.SubmitBlock(t.Context(), b))
	}
	n.Stop()
	n = nodetest.Start(t, cfg)
	takeSteps(5)
	if want := "+a +b +c -c -b +x +y +z"; strings.Join(got, " ") != want || saved.Hash != n.State().Tip {
		t.Errorf("want %s up to the tip, got %v up to %v", want, got, saved)
	}
}

func TestFollowWaitsAtTheTipUntilItIsEnded(t *testing.T) {
	for want, end := range map[string]func(*node.Node, context.CancelFunc){
		"context canceled":   func(_ *node.Node, cancel context.CancelFunc) { cancel() },
		"the node is closed": func(n *node.Node, _ context.CancelFunc) { _ = n.Close() }, // The cleanup gets the same error.
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
				n := simulate(t, nodetest.Config()).Node
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				seen := make(chan string, 10)
				follow := func() {
					for step, err := range n.Follow(ctx, chain.Cursor{}) {
						if err != nil {
							seen <- err.Error()
							continue
						}
						seen <- describeStep(step)
						step.Block.Hash = chain.Hash{} // The block belongs to the loop.
					}
					seen <- "end"
				}
				requireSeen := func(all ...string) {
					t.Helper()
					synctest.Wait()
					if len(seen) != len(all) {
						t.Fatalf("want %q, got %d results", all, len(seen))
					}
					for _, want := range all {
						if got := <-seen; got != want {
							t.Fatalf("want %q, got %q", want, got)
						}
					}
				}
				go follow()
				requireSeen()
				grow(t, n, "a", "b")
				requireSeen("+a", "+b")
				succeed(t, n.SubmitTransaction(ctx, newRecord(n.Node)))
				requireSeen()
				end(n.Node, cancel)
				requireSeen(want, "end")
				follow() // It does not begin with the stored blocks.
				requireSeen(want, "end")
			})
		})
	}
}

func TestBodyOfFollowMayAddBlocks(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.Config())
	grow(t, n, "a")
	for step, err := range n.Follow(t.Context(), chain.Cursor{}) {
		succeed(t, err)
		if step.Block.Data == "aaa" {
			break
		}
		grow(t, n, step.Block.Data+"a")
	}
	if height := n.State().Height; height != 3 {
		t.Errorf("want 3 blocks, got %d", height)
	}
}

func TestFollowRefusesACursorThatTheNodeLacks(t *testing.T) {
	t.Parallel()
	n := nodetest.Start(t, nodetest.Config())
	stored := grow(t, n, "a")[0]
	for _, cursor := range []chain.Cursor{{Height: 1}, {Hash: chain.Hash{1}}, {Height: 9, Hash: chain.Hash{1}}, {Height: 2, Hash: stored.Hash}} {
		var errs []error
		for _, err := range n.Follow(t.Context(), cursor) {
			errs = append(errs, err)
		}
		if len(errs) != 1 || !errors.Is(errs[0], ledger.ErrUnknownCursor) || !strings.Contains(errs[0].Error(), "begin again with the zero cursor") {
			t.Errorf("%v: want one error with the remedy, got %v", cursor, errs)
		} else if !strings.Contains(errs[0].Error(), "rollback") {
			t.Errorf("%v: want a rollback among the causes, got %v", cursor, errs[0])
		}
	}
}
