package system_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// releaseBuilds has a function for each commit, which builds it once for all tests.
var releaseBuilds sync.Map

// releasedProgram builds lp2pnode of a release from the history of this clone. A release between
// the oldest and the newest needs the tier long.
func releasedProgram(t *testing.T, commit string) string {
	t.Helper()
	releases.Need(t, commit)
	return builtRelease(t, commit)
}

// builtRelease is releasedProgram for a test that every change has to pass, however many releases follow.
func builtRelease(t *testing.T, commit string) string {
	t.Helper()
	path := filepath.Join(filepath.Dir(os.Getenv(builtMark)), commit, "lp2pnode")
	build, _ := releaseBuilds.LoadOrStore(commit, sync.OnceValues(exec.Command("../compat/build.sh", commit, path).CombinedOutput))
	out, err := build.(func() ([]byte, error))()
	if exitCode(err) == 3 {
		t.Skipf("%s", out)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

// freeAddr returns a multiaddr on which a node can listen over its restarts.
func freeAddr(t testing.TB) string {
	t.Helper()
	needLoopback(t, 200)
	return fmt.Sprintf("/ip4/%s/tcp/%s", loopback(200), testenv.FreePort())
}

// needLoopback skips the test unless the machine has that further loopback address.
func needLoopback(t testing.TB, i int) {
	t.Helper()
	ln, err := net.Listen("tcp", loopback(i).String()+":0")
	if err != nil {
		t.Skipf("this machine has no loopback address %s: %v", loopback(i), err)
	}
	_ = ln.Close() // nobody has connected
}

// countsAny returns the metrics above 0 whose lines match.
func (p *process) countsAny(pattern string) []string {
	p.t.Helper()
	resp, err := http.Get(p.API.URL() + "/metrics")
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || !bytes.Contains(text, []byte("lp2pnode_info")) {
		p.t.Fatalf("metrics of %s: %v\n%s", p.name, err, text)
	}
	return regexp.MustCompile(`(?m)^lp2pnode_.*`+pattern+`.*\} [1-9].*$`).FindAllString(string(text), -1)
}

func requireNoPenalty(t *testing.T, nodes ...*process) {
	t.Helper()
	for _, p := range nodes {
		if found := p.countsAny(`="(reject|penalized|banned)"`); found != nil {
			t.Fatalf("%s blames a peer: %q", p.name, found)
		}
	}
}

// TestReleasesShareANetwork connects a node of a release to a current one, which relays between it
// and a second current one. Either end mines small blocks, and one of 1 MB.
func TestReleasesShareANetwork(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		program := releasedProgram(t, release)
		t.Run("mines", func(t *testing.T) { testMixedNetwork(t, program, "lp2pnode") })
		t.Run("follows", func(t *testing.T) { testMixedNetwork(t, "lp2pnode", program) })
	})
}

func testMixedNetwork(t *testing.T, minerProgram, followerProgram string) {
	t.Parallel() // it mostly waits
	seed := bytes.Repeat([]byte{9}, ed25519.SeedSize)
	genesis := fastGenesis(t, map[string]any{
		"initial_difficulty": 2000, "retarget_window": 0, "max_block_bytes": 1_100_000, "max_data_bytes": 1_000_000,
		"allocations": map[string]any{address(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)): int64(1 << 40)},
	})
	middle := start(t, "middle", "--genesis", genesis, "--mine=false")
	nodes := []*process{middle}
	for i, program := range []string{minerProgram, followerProgram} {
		p := newProcess(t, program, t.TempDir(), "--genesis", genesis, "--bootstrap", middle.Addr(), "--max-hashrate=3000", fmt.Sprint("--mine=", i == 0))
		p.Program = []string{program}
		p.run()
		nodes = append(nodes, p)
	}
	miner, follower := nodes[1], nodes[2]
	await := func(p *process, what string, ok func() bool) {
		p.await(what, func() bool { requireNoPenalty(t, nodes...); return ok() })
	}
	await(follower, "a block by gossip", func() bool { return follower.countsAny(`"accept".*topic="blocks"`) != nil })

	rules, nonce := rulesOf(t, genesis), uint64(0)
	for _, step := range []struct {
		through *process
		size    int
	}{{follower, 100}, {miner, 1_000_000}} {
		// On a busy machine sync may overtake gossip, so the step is repeated until it does not.
		await(follower, "a block with a record by gossip", func() bool {
			tx := rules.Sign(chain.Transaction{Nonce: nonce, Fee: 1 << 20, Data: strings.Repeat("x", step.size)}, seed)
			nonce++
			if _, err := step.through.API.Submit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			await(follower, "the record in a block", func() bool {
				account, err := follower.API.Account(t.Context(), tx.From)
				return err == nil && account.Nonce == nonce
			})
			return follower.originOfLastRecord() == chain.FromGossip
		})
	}
	awaitSameTip(miner.status().Height, nodes...)
	requireNoPenalty(t, nodes...)
}

// originOfLastRecord returns how the newest block with a transaction reached a node.
func (p *process) originOfLastRecord() (origin chain.Origin) {
	var forks []struct {
		Height  uint64
		TxCount int `json:"tx_count"`
		Source  struct{ Origin chain.Origin }
	}
	if err := p.get("/v1/forks?depth=100", &forks); err != nil {
		p.t.Fatal(err)
	}
	var height uint64
	for _, b := range forks {
		if b.TxCount > 0 && b.Height > height {
			height, origin = b.Height, b.Source.Origin
		}
	}
	return origin
}

// TestValidatorsAreUpgradedUnderLoad replaces the binaries of the tutorial's four validators one by
// one, and rolls one of them back. While one is off, a block needs the votes of all others, of both versions.
func TestValidatorsAreUpgradedUnderLoad(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		t.Parallel()
		testUpgradeUnderLoad(t, releasedProgram(t, release))
	})
}

func testUpgradeUnderLoad(t *testing.T, old string) {
	genesis := filepath.Join(t.TempDir(), "union.json")
	create := []string{"genesis", "new", genesis, "--chain-id", "union", "--consensus", "authority", "--interval", "2s"}
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)}
	var nodes []*process
	for i, addr := range addrs {
		p := newProcess(t, fmt.Sprint("validator ", i), t.TempDir(), "--genesis", genesis, "--listen", addr, "--bootstrap", addrs[0]+","+addrs[1])
		p.Program = []string{old}
		create = append(create, "--validator", validatorAddress(t, p.Dir))
		nodes = append(nodes, p)
	}
	command(t, create...)
	apis := make([]atomic.Pointer[client.Client], len(nodes))
	for i, p := range nodes {
		p.run()
		apis[i].Store(p.API)
	}
	var final finalBlocks
	final.follow(t, nodes)
	awaitFinal(t, 0, nodes...)

	finish := recordSteadily(t, rulesOf(t, genesis), apis)
	replace := func(i int, program string) {
		requireNoPenalty(t, nodes...)
		requireHonest(t, nodes...)
		p, other := nodes[i], nodes[(i+1)%len(nodes)]
		p.Stop()
		awaitFinal(t, other.status().Height, other)
		p.Program = []string{program}
		p.run()
		apis[i].Store(p.API)
		awaitFinal(t, other.status().Height, nodes...)
	}
	for i := range nodes {
		replace(i, "lp2pnode")
	}
	replace(0, old)
	replace(1, "lp2pnode") // While this one is off, the others need the votes of the one that was rolled back.
	accepted := finish()
	for _, p := range nodes {
		p.requireFinalOnce(accepted)
	}
	requireNoPenalty(t, nodes...)
	requireHonest(t, nodes...)
	t.Logf("%d records, each once in %d final blocks", len(accepted), final.highest())
}

// recordSteadily sends 20 records a second through each API. finish returns the accepted texts.
func recordSteadily(t *testing.T, rules *chain.Rules, apis []atomic.Pointer[client.Client]) (finish func() []string) {
	ctx, stop := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	var mu sync.Mutex
	var accepted []string
	most := tier.Size[uint64](5000, 50_000, 50_000) // A long test on a busy machine needs records for more than ten minutes.
	for i := range apis {
		senders.Go(func() {
			seed := bytes.Repeat([]byte{byte(i + 1)}, ed25519.SeedSize)
			for nonce, tick := uint64(0), time.Tick(50*time.Millisecond); ctx.Err() == nil && nonce < most; <-tick {
				tx := rules.Sign(chain.Transaction{Nonce: nonce, Data: fmt.Sprint("record ", i, " ", nonce)}, seed)
				if _, err := apis[i].Load().Submit(ctx, tx); err == nil { // otherwise the node is off
					nonce++
					mu.Lock()
					accepted = append(accepted, tx.Data)
					mu.Unlock()
				}
			}
		})
	}
	return func() []string {
		stop()
		senders.Wait()
		return accepted
	}
}

// requireFinalOnce waits until final blocks have all these texts, and fails if one is there twice.
func (p *process) requireFinalOnce(texts []string) {
	p.t.Helper()
	if len(texts) == 0 {
		p.t.Fatal("no record was accepted")
	}
	found, height := map[string]int{}, uint64(1)
	p.await("all records in final blocks", func() bool {
		for last := p.Status().Final.Height; height <= last; height++ {
			b, err := p.API.Block(p.t.Context(), fmt.Sprint(height))
			if err != nil {
				p.t.Fatal(err)
			}
			for _, tx := range b.Transactions {
				if found[tx.Data]++; found[tx.Data] > 1 && tx.To == "" {
					p.t.Fatalf("%s has %q twice", p.name, tx.Data)
				}
			}
		}
		for len(texts) > 0 && found[texts[0]] > 0 {
			texts = texts[1:]
		}
		return len(texts) == 0
	})
}
