package system_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// slow leaves processor time to other processes on a small machine.
const slow = "--max-hashrate=20000"

// TestFiveNodesInARowAgree gives each node the address of one other. All agree on each block,
// and a sixth node fetches the whole chain.
func TestFiveNodesInARowAgree(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	blocks, interval := tier.Size[uint64](0, 80, 500), 250
	genesis := fastGenesis(t, map[string]any{"block_interval_ms": interval, "initial_difficulty": 5000})
	nodes := []*process{start(t, "node1", "--genesis", genesis, slow)}
	for i := 2; i <= 5; i++ {
		before := nodes[len(nodes)-1]
		nodes = append(nodes, start(t, fmt.Sprintf("node%d", i), "--genesis", genesis, slow, "--bootstrap", before.Addr()))
	}
	worst := time.Duration(0)
	height := uint64(0)
	for height < blocks {
		nodes[0].await("the next block", func() bool { return nodes[0].status().Height > height })
		took, at := awaitSameTip(height+1, nodes...)
		worst, height = max(worst, took), at.Height
	}
	sixth := start(t, "node6", "--genesis", genesis, "--mine=false", "--bootstrap", nodes[2].Addr())
	took := sixth.await("the whole chain", func() bool { return sixth.status().Height >= height })
	t.Logf("%d blocks of %d ms by five miners: one tip at most %s after a block was seen; a sixth node had all %s after its API answered", height, interval, worst, took)
}

// TestTwoGroupsJoin lets two groups mine separately until a node connects them. Then all nodes
// agree on the chain with more work, without a restart. Neither that nor the death of a peer leaks a goroutine.
func TestTwoGroupsJoin(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	apart := tier.Size(8*time.Second, 8*time.Second, time.Minute)
	genesis := fastGenesis(t, nil)
	group := func(name string, rate int) []*process {
		flags := []string{"--genesis", genesis, "--debug", fmt.Sprintf("--max-hashrate=%d", rate)}
		first := start(t, name+"1", flags...)
		with := append(flags, "--bootstrap", first.Addr())
		return []*process{first, start(t, name+"2", with...), start(t, name+"3", with...)}
	}
	heavy, light := group("heavy", 20000), group("light", 8000)
	split := time.NewTimer(apart)
	<-split.C
	_, h := awaitSameTip(3, heavy...)
	_, l := awaitSameTip(2, light...)
	if h.Tip == l.Tip {
		t.Fatal("want separate groups at first")
	}
	joiner := start(t, "joiner", "--genesis", genesis, "--debug", "--mine=false", "--bootstrap", heavy[0].Addr()+","+light[0].Addr())
	all := append(append([]*process{joiner}, heavy...), light...)
	took, tip := awaitSameTip(3, all...)
	silent := func(n *process) bool { return n.reorgs() == 0 }
	joiner.await("a reorg in one group", func() bool {
		// Either group may have the chain with more work.
		return !slices.ContainsFunc(light, silent) || !slices.ContainsFunc(heavy, silent)
	})
	t.Logf("apart for %s at heights %d and %d; one tip at height %d, %s after joining", apart, h.Height, l.Height, tip.Height, took)

	killed, others := all[len(all)-1], all[:len(all)-1]
	killed.requireNoLeakedGoroutine()
	killed.Kill()
	awaitSameTip(joiner.status().Height+2, others...)
	for _, n := range others {
		n.requireNoLeakedGoroutine()
	}
}

// TestKilledMinerKeepsItsBlocks kills a mining node again and again. Its data stays valid and
// has every block that its API showed.
func TestKilledMinerKeepsItsBlocks(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	rounds := tier.Size(5, 10, 25)
	path := fastGenesis(t, map[string]any{"block_interval_ms": 100, "initial_difficulty": 300, "retarget_window": 0})
	rules := rulesOf(t, path)
	node := start(t, "miner", "--genesis", path, "--mine-alone", "--max-hashrate=15000")
	var height uint64
	for round := range rounds {
		goal := height + 3 + rand.Uint64N(40)
		var announced status
		node.await("more blocks", func() bool {
			announced = node.status()
			return announced.Height >= goal
		})
		node.Kill()
		height = requireStored(t, node.Dir, rules, announced)
		t.Logf("round %d: announced %d, stored %d, verified", round, announced.Height, height)
		node.run()
	}
	node.Stop()
}

func requireStored(t testing.TB, dir string, rules *chain.Rules, announced status) uint64 {
	t.Helper()
	lock, err := store.LockDir(dir, vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	st, err := store.Open(lock, rules, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if err := st.Verify(context.Background(), nil); err != nil {
		t.Fatalf("verify the database: %v", err)
	}
	hash, err := st.HashAt(announced.Height)
	if err != nil || hash.String() != announced.Tip {
		t.Fatalf("block %d: want %s as announced, got %s in the database (%v)", announced.Height, announced.Tip, hash, err)
	}
	tip, err := st.Tip()
	if err != nil {
		t.Fatal(err)
	}
	return tip.Tip.Height
}

// TestNodeStopsCleanlyOnSignal checks that the next start continues with the same chain.
func TestNodeStopsCleanlyOnSignal(t *testing.T) {
	tier.Need(t, tier.Processes)
	genesis := fastGenesis(t, map[string]any{"initial_difficulty": 1000})
	node := start(t, "node", "--genesis", genesis, "--mine-alone", slow)
	node.await("a block", func() bool { return node.status().Height >= 1 })
	before := node.status()
	node.Stop()
	node.Args = append(node.Args, "--mine=false")
	node.run()
	if after := node.status(); after.Height < before.Height || after.PeerID != before.PeerID {
		t.Errorf("before the restart %+v, after it %+v", before, after)
	}
}

// TestFiftyProcessesOnOneMachine starts fifty nodes, each with the addresses of three others.
// They fetch a chain, agree on new blocks, and need less than 4 GB of memory together.
func TestFiftyProcessesOnOneMachine(t *testing.T) {
	tier.Need(t, tier.Processes)
	count, blocks, difficulty := 8, 100, 80 // at 80 hashes a second
	if tier.Asked(tier.Release) {
		count, blocks, difficulty = 50, 1000, 400
	}
	const budget = 4 << 30 / 50 // bytes a node
	c := makeChain(t, blocks, 2000, map[string]any{"block_interval_ms": 5000, "initial_difficulty": difficulty})
	first := newProcess(t, "node1", c.copied(t), "--genesis", c.genesis, "--max-hashrate=40", "--profile=pi", "--cache-mib=4")
	first.run()
	nodes, addrs := []*process{first}, []string{first.Addr()}
	for i := 2; i <= count; i++ {
		known := []string{addrs[(i-2)/2], addrs[i/3], addrs[len(addrs)-1]}
		n := start(t, fmt.Sprintf("node%d", i), "--genesis", c.genesis, fmt.Sprintf("--mine=%t", i == 2), "--max-hashrate=40", "--profile=pi", "--cache-mib=4",
			"--bootstrap", strings.Join(slices.Compact(known), ","))
		nodes, addrs = append(nodes, n), append(addrs, n.Addr())
	}
	took, s := awaitSameTip(c.height, nodes...)
	t.Logf("%d processes on the chain of %d blocks, %s after the last one's start", count, s.Height, took.Round(time.Millisecond))
	for range 3 {
		took, s = awaitSameTip(s.Height+1, nodes...)
		t.Logf("one tip at height %d after %s", s.Height, took.Round(time.Millisecond))
	}
	var resident, proportional, most int
	for _, n := range nodes {
		rss, pss := memory(t, n.PID())
		resident, proportional, most = resident+rss, proportional+pss, max(most, rss)
	}
	t.Logf("%d processes: resident %d MB in all, %d MB a node, %d MB the largest; with shared pages counted once %d MB in all, %d MB a node",
		count, resident>>20, resident/count>>20, most>>20, proportional>>20, proportional/count>>20)
	if resident >= count*budget {
		t.Errorf("%d MB are resident, want less than %d", resident>>20, count*budget>>20)
	}
}

// memory returns the resident bytes of a process, and its share if n processes share pages.
func memory(t testing.TB, pid int) (resident, proportional int) {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		t.Skipf("this system does not report the memory of processes: %v", err)
	}
	for line := range bytes.Lines(raw) {
		f := strings.Fields(string(line))
		kb, err := strconv.Atoi(f[1])
		if err != nil {
			continue
		}
		switch f[0] {
		case "Rss:":
			resident = kb << 10
		case "Pss:":
			proportional = kb << 10
		}
	}
	return resident, proportional
}

// TestFloodOfTransactionsLeavesSpaceForOthers has a peer that sends tens of thousands of
// transactions without a fee, and junk. Memory stays bounded, blocks keep coming, and the
// transactions of others are mined.
func TestFloodOfTransactionsLeavesSpaceForOthers(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	withstandFlood(t, tier.Size(0, 20_000, 100_000))
}

// withstandFlood returns the average time between blocks during a flood of so many transactions.
func withstandFlood(t testing.TB, count int) time.Duration {
	genesis, s := fundedGenesis(t, 1, 1_000_000, map[string]any{"initial_difficulty": 5000})
	node := start(t, "node", "--genesis", genesis, "--mine-alone", "--max-hashrate=5000")
	node.await("a block", func() bool { return node.status().Height >= 1 })
	before, heightBefore := residentMB(t, node), node.status().Height
	begin := time.Now()

	params := parse(t, s.rules.Params.Canonical())
	flooder := newProtocolPeer(t, newReplica(t, params), node.Addr())
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	flooded := make(chan int, 1)
	go func() {
		flooded <- flood(ctx, s.rules, count, flooder.publishTransaction)
	}()

	const honest = 10
	for nonce := range uint64(honest) {
		tx := s.rules.Sign(chain.Transaction{Nonce: nonce, Data: "honest"}, s.seeds[0])
		if err := node.submit(tx.Raw()); err != nil {
			t.Fatalf("an honest record during the flood: %v", err)
		}
		node.await("an honest record in the chain", func() bool {
			var account struct{ Nonce uint64 }
			return node.get("/v1/accounts/"+string(s.address(0)), &account) == nil && account.Nonce > nonce
		})
	}
	sent := <-flooded
	after, took := residentMB(t, node), time.Since(begin)
	blocks := node.status().Height - heightBefore
	if after > before+200 {
		t.Errorf("resident memory went from %d to %d MB", before, after)
	}
	t.Logf("%d transactions in %s: memory %d to %d MB, %d blocks, %d honest records mined meanwhile", sent, took.Round(time.Second), before, after, blocks, honest)
	return took / time.Duration(max(blocks, 1))
}

// flood publishes records without a fee, each from a new sender, and junk between them.
func flood(ctx context.Context, rules *chain.Rules, count int, publish func([]byte) error) int {
	for i := range count {
		seed := make([]byte, 32)
		binary.BigEndian.PutUint64(seed, uint64(i)+1)
		raw := rules.Sign(chain.Transaction{Data: fmt.Sprint("flood ", i)}, seed).Raw()
		if i > count/2 && i%10 == 9 { // junk soon ends the connection, so it starts late
			raw = append(raw[:len(raw)-1:len(raw)-1], ' ', '}')
		}
		if err := publish(raw); err != nil && (ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)) {
			return i
		}
	}
	return count
}

func residentMB(t testing.TB, p *process) int {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Skipf("no /proc on this machine: %v", err)
	}
	for line := range strings.SplitSeq(string(raw), "\n") {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "VmRSS:" {
			kb, err := strconv.Atoi(fields[1])
			if err != nil {
				t.Fatal(err)
			}
			return kb / 1024
		}
	}
	t.Fatal("no VmRSS in /proc")
	return 0
}

// TestSlowPeerDeliversLittleOfTheChain lets a new node ask a slow peer first. A fair share for
// that peer would be a quarter, and take 100 s.
func TestSlowPeerDeliversLittleOfTheChain(t *testing.T) {
	tier.Need(t, tier.Processes)
	s := newUnequalServers(t, 500)
	if _, bytes := s.serve(t, true); bytes > int64(s.bytes/8) {
		t.Errorf("want at most an eighth of %d bytes from the slow peer, got %d", s.bytes, bytes)
	}
}

// unequalServers are three quick nodes and a slow one with the same chain.
type unequalServers struct {
	chainOnDisk
	nodes []*process
}

func newUnequalServers(t testing.TB, blocks int) unequalServers {
	s := unequalServers{chainOnDisk: makeChain(t, blocks, 50_000, nil)}
	for _, name := range []string{"quick1", "quick2", "quick3", "slow"} {
		s.nodes = append(s.nodes, newProcess(t, name, s.copied(t), "--genesis", s.genesis, "--mine=false"))
	}
	return s
}

// serve lets a new node catch up. It returns how long that took, and what the slow server sent.
func (s unequalServers) serve(t testing.TB, withSlow bool) (took time.Duration, slowBytes int64) {
	var addrs []string
	for _, p := range s.nodes {
		// The servers meet through a new node, and would then suggest the slow one without its wire.
		if err := os.RemoveAll(filepath.Join(p.Dir, "peers.json")); err != nil {
			t.Fatal(err)
		}
		p.run()
		defer p.Stop()
		addrs = append(addrs, p.Addr())
	}
	if !withSlow {
		return s.catchUp(t, addrs[:3], "", nil), 0
	}
	slow, brought := behindSlowWire(t, addrs[3], 64_000)
	took = s.catchUp(t, addrs[:3], slow, brought)
	return took, brought.Load()
}

// behindSlowWire returns an address that leads to a node over a slow connection. brought
// counts the bytes that the node sends.
func behindSlowWire(t testing.TB, addr string, rate int) (slow string, brought *atomic.Int64) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	brought = new(atomic.Int64)
	ended := make(chan struct{})
	parts := strings.Split(addr, "/") // /ip4/127.0.0.1/tcp/PORT/p2p/ID
	go func() {
		defer close(ended)
		slowness{delay: 100 * time.Millisecond, rate: rate, brought: brought}.relay(ln, "127.0.0.1:"+parts[4])
	}()
	t.Cleanup(func() { _ = ln.Close(); <-ended }) // after the new nodes have ended
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%s", ln.Addr().(*net.TCPAddr).Port, parts[6]), brought
}

// catchUp starts a new node, which first asks the slow peer if there is one. It returns the
// time that the node needs for the chain after it knows the other peers.
func (c chainOnDisk) catchUp(t testing.TB, quick []string, slow string, brought *atomic.Int64) time.Duration {
	t.Helper()
	peers, file := []string{}, filepath.Join(t.TempDir(), "node.toml")
	know := func(more ...string) {
		t.Helper()
		peers = append(peers, more...)
		list, err := json.Marshal(peers)
		if err == nil {
			err = os.WriteFile(file, fmt.Appendf(nil, "bootstrap = %s\n", list), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	know()
	if slow != "" {
		know(slow)
	}
	n := start(t, "newcomer", "--config", file, "--genesis", c.genesis, "--mine=false")
	if slow != "" {
		n.await("headers from the slow peer", func() bool { return n.status().Peers == 1 && brought.Load() > 30_000 })
	}
	if at := n.status().Height; at > 0 {
		t.Errorf("at height %d before it knows a quick peer", at)
	}
	know(quick...)
	began := time.Now()
	if err := n.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	n.await("the whole chain", func() bool { return n.status().Height == c.height })
	took := time.Since(began)
	n.await("all peers", func() bool { return n.status().Peers == len(peers) })
	n.Stop()
	return took
}
