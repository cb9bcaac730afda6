package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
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

// inVirtualTime runs a test whose nodes share a simulated LAN.
func inVirtualTime(t *testing.T, test func(t *testing.T, start func(node.Config) simulated)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
		lan := simnet.NewNetwork(simnet.OneLAN(), 1)
		test(t, func(cfg node.Config) simulated {
			m := addMachine(t, lan)
			cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/1", m.Addr())}
			cfg.Libp2p = m.HostOptions()
			n := nodetest.Open(t, cfg)
			synctest.Wait() // libp2p subscribes to events in goroutines
			return simulated{nodetest.Run(t, n), lan}
		})
	})
}

// firstStep returns the first result of Follow, or context.DeadlineExceeded after a time.
func firstStep(t *testing.T, n *node.Node, after chain.Cursor, within time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	for step, err := range n.Follow(ctx, after) {
		if err != nil {
			return "", err
		}
		return describeStep(step), nil
	}
	return "", errors.New("the loop has ended without an error")
}

// lostCursor names a block that no node has.
var lostCursor = chain.Cursor{Height: 1, Hash: chain.Hash{1}}

func requireFollowError(t *testing.T, n *node.Node, after chain.Cursor, within time.Duration, want error) {
	t.Helper()
	if _, err := firstStep(t, n, after, within); !errors.Is(err, want) {
		t.Fatalf("within %s: want %q, got %v", within, want, err)
	}
}

func TestFollowRefusesACursorThatALoneNodeLacks(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		n := start(nodetest.Config()).Node
		stored := grow(t, n, "a")[0]
		for _, cursor := range []chain.Cursor{{Height: 1}, {Hash: chain.Hash{1}}, {Height: 9, Hash: chain.Hash{1}}, {Height: 2, Hash: stored.Hash}} {
			began := time.Now()
			var errs []error
			for _, err := range n.Follow(t.Context(), cursor) {
				errs = append(errs, err)
			}
			if len(errs) != 1 || !errors.Is(errs[0], ledger.ErrUnknownCursor) || !strings.Contains(errs[0].Error(), "begin again with the zero cursor") {
				t.Errorf("%v: want one error with the remedy, got %v", cursor, errs)
			} else if !strings.Contains(errs[0].Error(), "rollback") {
				t.Errorf("%v: want a rollback among the causes, got %v", cursor, errs[0])
			}
			if took := time.Since(began); took != 3*time.Second {
				t.Errorf("%v: want a search of three seconds, got %s", cursor, took)
			}
		}
	})
}

func TestFollowWaitsForABootstrapPeerAndGoesOnAtItsCursor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		cfg := nodetest.Config()
		peer := start(cfg).Node
		saved := grow(t, peer, "a", "b", "c")[1].Cursor()
		cfg.Bootstrap = []string{"/ip4/10.255.0.1/tcp/1"} // no machine of the simulated LAN
		n := start(cfg).Node.Node
		cfg.Bootstrap = peer.Addrs()
		time.AfterFunc(2*time.Minute, func() {
			if err := n.Reload(cfg); err != nil {
				t.Error(err)
			}
		})
		if got, err := firstStep(t, n, saved, 5*time.Minute); got != "+c" {
			t.Fatalf("want +c, got %q and %v", got, err)
		}
		requireFollowError(t, n, lostCursor, 10*time.Second, ledger.ErrUnknownCursor) // The peer lacks it too.
	})
}

func TestFollowWaitsAMinuteAfterItsLastPeerHasLeft(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		cfg := nodetest.Config()
		peer := start(cfg).Node
		joining := cfg
		joining.Bootstrap = peer.Addrs()
		n := start(joining).Node.Node
		time.Sleep(10 * time.Second)
		peer.Stop()
		time.AfterFunc(2*time.Minute, func() { // From then on, the node only remembers its peer.
			if err := n.Reload(cfg); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		requireFollowError(t, n, lostCursor, 190*time.Second, ledger.ErrUnknownCursor)
		if took := time.Since(began); took < 3*time.Minute {
			t.Errorf("want a wait of three minutes, got %s", took)
		}
	})
}

func TestFollowWaitsForTheLastBlockOfAPeer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		n := start(nodetest.Config())
		grow(t, n.Node, strings.Split("abcdefgh", "")...)
		connectClaimant(t, n, "1000000") // It has block 9, and does not send it.
		requireFollowError(t, n.Node.Node, lostCursor, 4500*time.Millisecond, context.DeadlineExceeded)
	})
}

func TestCloseEndsTheWaitForACursorNormally(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		n := start(nodetest.Config()).Node.Node
		time.AfterFunc(time.Second/2, func() { _ = n.Close() }) // The cleanup gets the same error.
		requireFollowError(t, n, lostCursor, time.Second*3/4, node.ErrClosed)
	})
}

func TestFollowDoesNotWaitForEverAtANodeThatDoesNotRun(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, _ func(node.Config) simulated) {
		cfg := nodetest.Config()
		cfg.Libp2p = addMachine(t, simnet.NewNetwork(simnet.OneLAN(), 1)).HostOptions()
		cfg.Bootstrap = []string{"/ip4/10.255.0.1/tcp/1"}
		n := nodetest.Open(t, cfg)
		requireFollowError(t, n, lostCursor, 59*time.Second, context.DeadlineExceeded)
		requireFollowError(t, n, lostCursor, 61*time.Second, ledger.ErrUnknownCursor)
	})
}

func TestFollowWaitsWithoutLimitWhileTheChainIsFetchedAgain(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		d := &damaged{t: t, cfg: nodetest.Config()}
		peer := start(d.cfg).Node
		saved := grow(t, peer, "a")[0].Cursor()
		d.cfg.FS = vfs.NewMem()
		d.cfg.DataDir = "/data"
		d.cfg.Bootstrap = peer.Addrs()
		n := start(d.cfg).Node
		time.Sleep(10 * time.Second) // until it has the block, and remembers the peer
		n.Stop()
		peer.Stop()
		succeed(t, d.cfg.FS.Remove(d.newest("marker.manifest")))
		d.cfg.Bootstrap = nil
		requireFollowError(t, start(d.cfg).Node.Node, saved, 2*time.Minute, context.DeadlineExceeded)
	})
}

func TestFollowOutlastsTheRepairOfADamagedTable(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	n := nodetest.Start(t, d.cfg)
	f, err := d.cfg.FS.OpenReadWrite(d.newest(".sst"), vfs.WriteCategoryUnspecified)
	succeed(t, err)
	info, err := f.Stat()
	succeed(t, err)
	_, err = f.WriteAt(make([]byte, info.Size()), 0)
	succeed(t, err, f.Close())
	if _, _, err := n.Ledger().Since(n.Rules().Genesis().Cursor(), 1); !errors.Is(err, store.ErrDamaged) {
		t.Fatalf("want block 1 damaged, got %v", err)
	}
	requireFollowError(t, n.Node, chain.Cursor{}, 50*time.Millisecond, context.DeadlineExceeded) // No peer can help yet.
	d.cfg.Bootstrap = d.peer.Addrs()
	succeed(t, n.Reload(d.cfg))
	if got, err := firstStep(t, n.Node, chain.Cursor{}, 10*time.Minute); got != "+" {
		t.Errorf("want block 1, got %q and %v", got, err)
	}
}
