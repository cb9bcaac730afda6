package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// pinModel knows every block that was mined, and the pin that each node has to keep to.
type pinModel struct {
	*Sim
	random *rand.Rand
	blocks map[chain.Hash]*chain.Block
	mined  []chain.Hash
	given  map[*Node]chain.Hash // to the present run, or zero
	kept   map[*Node]chain.Hash // from an earlier run, or zero
	apis   map[*node.Node]*api.Server
}

// TestNodesKeepToTheirPinsThroughAnySequence draws pins, restarts, partitions, rollbacks and new blocks, which make
// each node's peers lighter or heavier than it is.
func TestNodesKeepToTheirPinsThroughAnySequence(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for seed := range tier.Size[uint64](3, 30, 200) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{Nodes: 4, Seed: seed, Chain: ToyChain(1)}
				cfg.Chain.RetargetWindow = 0
				m := &pinModel{
					Sim: New(t, cfg), random: rand.New(rand.NewPCG(seed, 0)),
					blocks: map[chain.Hash]*chain.Block{}, given: map[*Node]chain.Hash{}, kept: map[*Node]chain.Hash{},
					apis: map[*node.Node]*api.Server{},
				}
				nodes := slices.Clone(m.Nodes)
				m.Partition([]int{0}, []int{1}, []int{2}, []int{3})
				for _, n := range nodes { // Each begins on a branch of its own.
					m.mineOn(n)
				}
				for range 60 {
					t.Log(m.step(nodes[m.random.IntN(len(nodes))]))
					time.Sleep(time.Duration(m.random.IntN(3)) * 5 * time.Second)
					for _, n := range nodes {
						m.requireNothingSettledOffThePin(n)
					}
				}
				for _, n := range nodes {
					m.requirePinIsReached(n)
				}
				for _, line := range m.log.logged() {
					t.Error(line)
				}
			})
		})
	}
}

// step does something to a node or to the network, and says what.
func (m *pinModel) step(n *Node) string {
	switch m.random.IntN(12) {
	case 0, 1, 2:
		return fmt.Sprint(n, " mines ", m.mineOn(n))
	case 3, 4:
		groups := make([][]int, 3)
		for i := range m.Nodes {
			group := m.random.IntN(len(groups))
			groups[group] = append(groups[group], i)
		}
		m.Partition(groups...)
		return fmt.Sprint("partition into ", groups)
	case 5, 6:
		pin := m.mined[m.random.IntN(len(m.mined))]
		m.stop(n)
		m.restart(n, pin, false)
		return fmt.Sprint(n, " pins block ", m.blocks[pin].Height, " ", pin.Short())
	case 7:
		m.stop(n)
		m.restart(n, chain.Hash{1}, false)
		return fmt.Sprint(n, " gets a mistyped pin")
	case 8:
		m.stop(n)
		m.restart(n, chain.Hash{}, true)
		return fmt.Sprint(n, " removes its pin")
	case 9:
		m.stop(n)
		height := m.rollBack(n)
		m.restart(n, chain.Hash{}, false)
		return fmt.Sprint(n, " rolls back to ", height)
	}
	m.stop(n)
	m.restart(n, chain.Hash{}, false)
	return fmt.Sprint(n, " restarts")
}

// mineOn adds a few blocks to a node, unless that would refuse to mine, and returns their number.
func (m *pinModel) mineOn(n *Node) int {
	if !m.isOnPinnedChain(n) {
		return 0
	}
	count := 1 + m.random.IntN(9)
	for range count {
		time.Sleep(time.Second)
		b := m.Mine(n, 1)
		m.blocks[b.Hash] = b
		m.mined = append(m.mined, b.Hash)
	}
	return count
}

// stop ends a node's run, half of the time by a power cut, and notes whether it has reached the pin of that run.
func (m *pinModel) stop(n *Node) {
	synctest.Wait()
	l := n.Ledger()
	tip := l.Tip().Tip.Hash
	if m.random.IntN(2) == 0 {
		m.Crash(n)
	} else {
		m.Leave(n)
		tip = l.Tip().Tip.Hash
	}
	if m.contains(tip, m.given[n]) {
		m.kept[n] = m.given[n]
	}
}

func (m *pinModel) restart(n *Node, pin chain.Hash, unpins bool) {
	n.configure = func(cfg *node.Config) {
		cfg.Trust = pin
		cfg.Unpin = unpins
	}
	m.given[n] = pin
	if unpins {
		delete(m.kept, n)
	}
	m.Restart(n)
}

func (m *pinModel) rollBack(n *Node) uint64 {
	n.configure = nil
	d, err := node.OpenDirectory(n.config(), node.ReadWrite)
	if err != nil {
		m.t.Fatal(err)
	}
	height := m.random.Uint64N(d.Ledger().Tip().Tip.Height + 1)
	if height < d.Ledger().Tip().Tip.Height {
		must(0, d.Store().Rollback(m.t.Context(), height, func(uint64, uint64) {}))
	}
	must(0, d.Close())
	n.follower = newFollower() // Its cursor is a block that is gone.
	return height
}

// pinOf returns the pin that is in force at a node, or zero.
func (m *pinModel) pinOf(n *Node) chain.Hash {
	if m.given[n] != (chain.Hash{}) {
		return m.given[n]
	}
	return m.kept[n]
}

// chainOf returns the blocks that lead to a tip, in ascending order and without the genesis.
func (m *pinModel) chainOf(tip chain.Hash) (blocks []*chain.Block) {
	for b := m.blocks[tip]; b != nil; b = m.blocks[b.PrevHash] {
		blocks = append(blocks, b)
	}
	slices.Reverse(blocks)
	return blocks
}

func (m *pinModel) contains(tip, block chain.Hash) bool {
	return slices.ContainsFunc(m.chainOf(tip), func(b *chain.Block) bool { return b.Hash == block })
}

func (m *pinModel) isOnPinnedChain(n *Node) bool {
	return m.pinOf(n) == chain.Hash{} || m.contains(n.Ledger().Tip().Tip.Hash, m.pinOf(n))
}

// requireNothingSettledOffThePin asks a node's API and Node.Follow. It also requires that a node on its pinned chain does answer.
func (m *pinModel) requireNothingSettledOffThePin(n *Node) {
	m.t.Helper()
	if m.apis[n.Node] == nil {
		m.apis[n.Node] = apiOf(n.Node)
	}
	server := m.apis[n.Node]
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		server.ServeHTTP(w, httptest.NewRequestWithContext(m.t.Context(), http.MethodGet, "http://localhost"+path, nil))
		return w
	}
	synctest.Wait()
	mayConfirm := m.isOnPinnedChain(n)
	var status client.Status
	must(0, json.Unmarshal(get("/v1/status").Body.Bytes(), &status))
	if settled := status.SettledHeight(); settled > 0 && !mayConfirm {
		m.t.Fatalf("%s calls block %d settled, but its chain lacks the pin %s", n, settled, m.pinOf(n).Short())
	}
	if code := get("/v1/accounts/" + n.Node.ID()).Code; (code == http.StatusOK) != mayConfirm {
		m.t.Fatalf("%s answers a request for a balance with status %d; its chain has the pin: %t", n, code, mayConfirm)
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Nanosecond)
	defer cancel()
	for _, err := range n.Node.Follow(ctx, chain.Cursor{}) {
		if err == nil && !m.isOnPinnedChain(n) {
			m.t.Fatalf("Follow of %s yields a block, but its chain lacks the pin", n)
		}
		break
	}
}

// requirePinIsReached gives a node one peer, which has no pin itself and whose chain ends with the node's pinned block.
// A node that has no pin of a real block first gets one on a branch with less work than its own, if there is one.
func (m *pinModel) requirePinIsReached(n *Node) {
	m.t.Helper()
	if tip := n.Ledger().Tip().Tip; m.blocks[m.pinOf(n)] == nil {
		pin := m.mined[0]
		for _, hash := range m.mined {
			if m.blocks[hash].Height < tip.Height && !m.contains(tip.Hash, hash) {
				pin = hash
			}
		}
		m.stop(n)
		m.restart(n, pin, false)
	}
	source := m.addNode()
	m.Partition([]int{source.Index}, []int{n.Index})
	source.entries = addrsOf([]*Node{n})
	m.start(source)
	for _, b := range m.chainOf(m.pinOf(n)) {
		must(0, source.Node.SubmitBlock(m.t.Context(), b))
	}
	m.Partition([]int{source.Index, n.Index})
	m.await(fmt.Sprint("the pin at ", n), 10*time.Minute, func() bool { return m.isOnPinnedChain(n) })
	m.requireNothingSettledOffThePin(n)
	m.Leave(source)
}
