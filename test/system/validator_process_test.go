package system_test

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// validatorNetwork is a network whose first nodes are the validators of its chain.
type validatorNetwork struct {
	*splitNetwork
	genesis   string
	addresses []string
	final     finalBlocks
}

// startValidators creates a chain by `genesis new` with these flags, and starts its validators and
// some other nodes.
func startValidators(t testing.TB, validators, others int, genesisFlags []string, flags func(i int) []string) *validatorNetwork {
	t.Helper()
	n := &validatorNetwork{genesis: filepath.Join(t.TempDir(), "genesis.json")}
	args := append([]string{"genesis", "new", n.genesis, "--chain-id", "test"}, genesisFlags...)
	var dirs []string
	for i := range validators + others {
		dirs = append(dirs, t.TempDir())
		n.addresses = append(n.addresses, validatorAddress(t, dirs[i]))
		if i < validators {
			args = append(args, "--validator", n.addresses[i])
		}
	}
	command(t, args...)
	n.splitNetwork = startSplitNetwork(t, dirs, n.genesis, flags)
	n.final.follow(t, n.nodes)
	return n
}

// finalBlocks are the blocks that nodes have reported as final.
type finalBlocks struct {
	mu     sync.Mutex
	blocks map[uint64]chain.Hash // by height; guarded by mu
	last   map[*process]uint64   // highest one of each node; guarded by mu
}

// follow reads the status of the nodes until the test ends. The test fails if there are two final
// blocks of one height, or if a node forgets one.
func (f *finalBlocks) follow(t testing.TB, nodes []*process) {
	f.blocks, f.last = map[uint64]chain.Hash{}, map[*process]uint64{}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() { stop(); wg.Wait() })
	for _, p := range nodes {
		wg.Go(func() {
			for ctx.Err() == nil {
				if final, err := p.final(ctx); err == nil {
					f.add(t, p, final)
				}
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
	}
}

func (f *finalBlocks) add(t testing.TB, p *process, final chain.Cursor) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if before, known := f.blocks[final.Height]; known && before != final.Hash {
		t.Errorf("two final blocks of height %d: %s and, by %s, %s", final.Height, before, p.name, final.Hash)
	}
	if final.Height < f.last[p] {
		t.Errorf("%s reported block %d as final, and then block %d", p.name, f.last[p], final.Height)
	}
	f.blocks[final.Height], f.last[p] = final.Hash, final.Height
}

func (f *finalBlocks) highest() (height uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for h := range f.blocks {
		height = max(height, h)
	}
	return height
}

// final returns the node's last final block.
func (p *process) final(ctx context.Context) (chain.Cursor, error) {
	holder, err := store.ReadHolder(vfs.Default, p.Dir) // p.API changes when the node is started again
	if err != nil {
		return chain.Cursor{}, err
	}
	status, err := client.New(holder.API).UseLocalToken(p.Dir).Status(ctx)
	if err != nil || status.Final == nil {
		return chain.Cursor{}, errors.Join(err, errors.New("no final block"))
	}
	return *status.Final, nil
}

// awaitFinal waits until all these nodes have a final block above a height.
func awaitFinal(t testing.TB, above uint64, nodes ...*process) time.Duration {
	t.Helper()
	begin := time.Now()
	for _, p := range nodes {
		p.await(fmt.Sprintf("a final block above %d", above), func() bool {
			final, err := p.final(t.Context())
			return err == nil && final.Height > above
		})
	}
	return time.Since(begin)
}

// requireHonest fails if a node has seen a validator that contradicts itself.
func requireHonest(t testing.TB, nodes ...*process) {
	t.Helper()
	for _, p := range nodes {
		v, err := p.API.Validators(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, one := range v.Validators {
			if one.Contradict {
				t.Errorf("%s says that %s contradicts itself", p.name, one.Address)
			}
		}
		if v.Conflict != "" {
			t.Errorf("%s: %s", p.name, v.Conflict)
		}
	}
}

func hashrate(n int) []string { return []string{fmt.Sprintf("--max-hashrate=%d", n)} }

// TestValidatorsSurvivePowerCuts kills each validator in turn, and then all at once.
func TestValidatorsSurvivePowerCuts(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	rounds := tier.Size(5, 15, 100)
	n := startValidators(t, 4, 0, []string{"--interval", "500ms", "--difficulty", "8000", "--window", "20"}, func(int) []string { return hashrate(4000) })
	awaitFinal(t, 0, n.nodes...)
	var took []time.Duration
	for round := range rounds {
		victims := n.nodes
		if i := round % 5; i < 4 {
			victims = victims[i : i+1]
		}
		for _, p := range victims {
			p.Kill()
		}
		for _, p := range victims {
			p.run()
		}
		took = append(took, awaitFinal(t, n.final.highest()+1, n.nodes...))
		requireHonest(t, n.nodes...)
		if t.Failed() {
			t.FailNow()
		}
	}
	slices.Sort(took)
	t.Logf("%d power cuts, %d final blocks; all nodes were behind a new one after %v (median) and %v (most)", rounds, n.final.highest(), took[len(took)/2], took[len(took)-1])
}

// TestMostHashPowerCannotRevertFinalBlocks cuts off a miner with 90 % of the hash power. When it
// comes back with a chain of more work, it follows the final one.
func TestMostHashPowerCannotRevertFinalBlocks(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	cutOffStrongMiner(t, tier.Size(0, time.Minute, 2*time.Minute))
}

// cutOffStrongMiner returns how long after its first connection the miner had the final chain again.
func cutOffStrongMiner(t testing.TB, alone time.Duration) time.Duration {
	const strong = 4
	n := startValidators(t, 4, 1, []string{"--interval", "500ms", "--difficulty", "10000", "--window", "20"}, func(i int) []string {
		if i == strong {
			return hashrate(36000)
		}
		return hashrate(1000)
	})
	awaitFinal(t, 0, n.nodes...)
	n.cutOff(strong)
	miner := n.nodes[strong]
	miner.await("the loss of all peers", func() bool { return miner.status().Peers == 0 })
	final := n.final.highest()
	over := time.NewTimer(alone)
	<-over.C
	awaitFinal(t, final+1, n.nodes[:strong]...)
	own := miner.Status()
	others := n.nodes[0].Status()
	if own.Work.Cmp(others.Work) <= 0 {
		t.Fatalf("the miner has work %s, and the others %s: want more", own.Work, others.Work)
	}
	n.rejoin()
	connected := miner.await("a peer", func() bool { return miner.status().Peers > 0 })
	took := awaitFinal(t, others.Final.Height-1, miner)
	awaitFinal(t, n.final.highest(), n.nodes...)
	requireHonest(t, n.nodes...)
	t.Logf("alone for %v: %d blocks with work %s, the others %d with %s; connected after %v, on the final chain %v later", alone, own.Height, own.Work, others.Height, others.Work, connected, took)
	return took
}

// TestValidatorsTakeTurns makes blocks final on chains with authority, and nobody contradicts itself.
func TestValidatorsTakeTurns(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	for _, interval := range []time.Duration{200 * time.Millisecond, time.Second} {
		t.Run(interval.String(), func(t *testing.T) {
			if interval == time.Second {
				tier.Need(t, tier.Long)
			}
			t.Logf("block to final: %.0f ms at the median", median(takeTurns(t, interval)))
		})
	}
}

// takeTurns runs four validators for the blocks of eight seconds. It returns the time from each
// block until it was final.
func takeTurns(t testing.TB, interval time.Duration) (took []time.Duration) {
	n := startValidators(t, 4, 0, []string{"--interval", interval.String(), "--consensus", "authority"}, func(int) []string { return nil })
	awaitFinal(t, 2, n.nodes...)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	added := map[uint64]time.Time{}
	for e, err := range n.nodes[0].API.Events(ctx, chain.Cursor{}) {
		if err != nil {
			t.Fatal(err)
		}
		switch e.Kind {
		case client.EventBlock:
			added[e.Block.Height] = time.Now()
		case client.EventFinal:
			if at, ok := added[e.Final.Height]; ok {
				took = append(took, time.Since(at))
			}
		}
		if len(took) == int(8*time.Second/interval) {
			break
		}
	}
	requireHonest(t, n.nodes...)
	return took
}

// TestStake bonds, pays, unbonds and slashes on a chain with stake.
func TestStake(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const epoch = 10
	n := startValidators(t, 4, 1, []string{"--consensus", "stake", "--interval", "500ms", "--reward", "100", "--epoch", fmt.Sprint(epoch), "--unbonding", fmt.Sprint(2 * epoch)},
		func(int) []string { return nil })
	first, late := n.nodes[0], n.nodes[4]
	awaitFinal(t, 2, n.nodes...)
	power := func(address string) uint64 {
		v, err := first.API.Validators(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, one := range v.Validators {
			if string(one.Address) == address {
				return one.Power
			}
		}
		return 0
	}
	balance := func(address string) uint64 {
		account, err := first.API.Account(t.Context(), chain.Address(address))
		if err != nil {
			t.Fatal(err)
		}
		return account.Balance
	}

	first.await("a reward", func() bool { return balance(n.addresses[0]) >= 100 })
	command(t, "key", "import", "miner", filepath.Join(first.Dir, "node.key"), "--no-passphrase", "--data-dir", first.Dir)
	payment := regexp.MustCompile(`[0-9a-f]{64}`).FindString(first.command("send", n.addresses[4], "60"))
	first.command("tx", payment, "--wait", "final")
	if got := balance(n.addresses[4]); got != 60 {
		t.Errorf("want 60 units after the payment is final, got %d", got)
	}
	awaitFinal(t, first.Status().Height, late)
	late.command("validator", "bond", "50")
	first.await("the new validator at the next epoch", func() bool { return power(n.addresses[4]) == 50 })
	late.command("validator", "unbond", "50")
	unbonding := func() bool {
		v, err := first.API.Validators(t.Context())
		return err != nil || slices.ContainsFunc(v.Unbonding, func(u chain.Unbonding) bool { return u.Amount == 50 && string(u.Address) == n.addresses[4] })
	}
	first.await("its bond among the amounts that will be paid out", unbonding)
	first.await("the end of its power", func() bool { return power(n.addresses[4]) == 0 })
	first.await("the payment of its bond", func() bool { return !unbonding() })
	if got := balance(n.addresses[4]); got%100 != 60 {
		t.Errorf("want its 60 units and rewards of 100, got %d", got)
	}

	n.nodes[3].Stop()
	n.contradict(t, 3)
	first.await("the end of the liar's power", func() bool { return power(n.addresses[3]) == 0 })
	awaitFinal(t, n.final.highest(), n.nodes[0], n.nodes[1], n.nodes[2], late)
	if out := first.command("validator", "list"); strings.Contains(out, n.addresses[3]) {
		t.Errorf("want no trace of the slashed validator, got\n%s", out)
	}
}

// contradict publishes votes of a stopped validator for two blocks, until a node has noticed.
func (n *validatorNetwork) contradict(t testing.TB, i int) {
	t.Helper()
	seed := nodeSeed(t, n.nodes[i].Dir)
	rules, first := rulesOf(t, n.genesis), n.nodes[0]
	publish := newProtocolPeer(t, newReplica(t, parse(t, rules.Params.Canonical())), first.Addr()).joinTopic("finality")
	var voted uint64 // in this decision
	first.await("the contradiction", func() bool {
		v, err := first.API.Validators(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		voters := chain.Validators{}
		for _, one := range v.Validators {
			if voters[one.Address] = one.Power; one.Contradict {
				return true
			}
		}
		if voters[chain.Address(n.addresses[i])] == 0 {
			return true // slashed already
		}
		if v.Decision == voted {
			return false
		}
		voted = v.Decision
		for _, block := range []chain.Hash{{1}, {2}} {
			vote := chain.NewVote(chain.Address(n.addresses[i]), v.Decision, v.Round, chain.Notarize, chain.Candidate{Block: block, Height: 1})
			vote.Sign(rules.Genesis().Hash, voters.Hash(), seed)
			publish(vote.Canonical())
		}
		return false
	})
}

// nodeSeed returns the secret key of the node in a data directory.
func nodeSeed(t testing.TB, dir string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	key, err := crypto.UnmarshalPrivateKey(raw)
	if err != nil {
		t.Fatal(err)
	}
	if raw, err = key.Raw(); err != nil {
		t.Fatal(err)
	}
	return raw[:ed25519.SeedSize]
}

// loseChain removes everything in the data directory of a stopped node except for its key.
func (n *validatorNetwork) loseChain(t testing.TB, p *process) {
	t.Helper()
	files, err := os.ReadDir(p.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Name() != "node.key" {
			if err := os.RemoveAll(filepath.Join(p.Dir, f.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
	n.final.mu.Lock()
	defer n.final.mu.Unlock()
	delete(n.final.last, p)
}

// TestValidatorsComeAndGo adds and removes a validator while all nodes run. Then two of four are
// gone for good, and the others recover.
func TestValidatorsComeAndGo(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	for _, consensus := range []string{"pow", "authority"} {
		t.Run(consensus, func(t *testing.T) {
			flags := []string{"--consensus", consensus, "--interval", "500ms"}
			if consensus == "pow" {
				tier.Need(t, tier.Long)
				flags = append(flags, "--difficulty", "8000", "--window", "20")
			}
			n := startValidators(t, 4, 1, flags, func(i int) []string { return append(hashrate(4000), fmt.Sprintf("--name=node-%d", i)) })
			awaitFinal(t, 0, n.nodes...)
			late := n.nodes[4]
			isValidator := func(p *process, address string) bool {
				v, err := p.API.Validators(t.Context())
				return err == nil && slices.ContainsFunc(v.Validators, func(one client.Validator) bool {
					return string(one.Address) == address && !one.LastVote.IsZero()
				})
			}
			for i, want := range []string{"1 of 3 needed votes", " of 3 needed votes", "has taken effect"} {
				if out := n.nodes[i].command("validator", "propose", n.addresses[4], "--wait"); !strings.Contains(out, want) {
					t.Errorf("want %q, got\n%s", want, out)
				}
			}
			n.nodes[0].await("votes of the new validator", func() bool { return isValidator(n.nodes[0], n.addresses[4]) })
			if out, err := exec.Command("lp2pnode", "validator", "propose", n.addresses[4], "--data-dir", late.Dir).CombinedOutput(); err == nil || !strings.Contains(string(out), "is a validator already") {
				t.Errorf("want no second proposal, got %v\n%s", err, out)
			}
			for _, p := range append(n.nodes[:3:3], late) {
				p.command("validator", "propose", n.addresses[3], "--power", "0")
			}
			n.nodes[0].await("the end of the old validator", func() bool { return !isValidator(n.nodes[0], n.addresses[3]) })
			awaitFinal(t, n.final.highest(), n.nodes...)
			requireHonest(t, n.nodes...)

			// Validators are now 0, 1, 2 and 4. Two of them are lost.
			late.Kill()
			n.nodes[2].Kill()
			rest := n.nodes[:2]
			stuck := rest[0].Status().Final.Height
			rest[0].await("blocks that do not become final", func() bool { return rest[0].status().Height > stuck+3 })
			rest[0].await("the name of each validator, and the lost ones not connected", func() bool {
				v, err := rest[0].API.Validators(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for _, one := range v.Validators {
					i := slices.Index(n.addresses, string(one.Address))
					if lost := i == 2 || i == 4; one.Connected == lost || one.Name != fmt.Sprintf("node-%d", i) {
						return false
					}
				}
				return true
			})

			// One of the others loses its disk, except for the key, and must not vote twice.
			rest[1].Stop()
			n.loseChain(t, rest[1])
			rest[1].run()
			awaitFinal(t, stuck-1, rest[1])
			again := rest[0].status().Height
			rest[1].await("blocks for which it has voted before", func() bool { return rest[1].status().Height > again+3 })
			requireHonest(t, rest...)

			file := filepath.Join(t.TempDir(), "recovery.json")
			t.Log(rest[0].command("validator", "recover", "--validator", n.addresses[0], "--validator", n.addresses[1], "--out", file))
			for i, p := range rest {
				if i > 0 {
					p.await("the ban of the node that has recovered", func() bool { return strings.Contains(p.command("ban", "list"), rest[0].status().PeerID) })
				}
				p.Stop()
				t.Log(command(t, "validator", "recover", file, "--data-dir", p.Dir))
				p.run()
			}
			t.Logf("new blocks are final after %v", awaitFinal(t, rest[0].status().Height+1, rest...))
			requireHonest(t, rest...)

			// A record says how others can verify it, in spite of the recovery.
			command(t, "key", "new", "--no-passphrase", "--data-dir", rest[0].Dir)
			agreed, receipt := rest[0].Status().Recoveries[0].String(), filepath.Join(t.TempDir(), "receipt.json")
			out := rest[0].command("record", "--text", "still here", "--recovery", agreed, "--receipt", receipt)
			_, hint, _ := strings.Cut(out, "\n    lp2pnode ")
			if verdict := command(t, strings.Fields(hint)...); !strings.HasPrefix(verdict, "VALID: ") || !strings.Contains(hint, "--recovery") {
				t.Errorf("want a command that verifies the receipt, got\n%s\n%s", out, verdict)
			}
			for _, p := range rest {
				p.stopAndVerify(n.genesis)
			}
		})
	}
}

// TestRestoredValidatorWaits loses the disk of a validator after a backup. The restored one does
// not know how it voted since, so it votes again only after the others have made a block final.
func TestRestoredValidatorWaits(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	n := startValidators(t, 4, 0, []string{"--interval", "500ms", "--difficulty", "8000", "--window", "20"}, func(int) []string { return hashrate(4000) })
	awaitFinal(t, 0, n.nodes...)
	absent, lost, others := n.nodes[2], n.nodes[3], n.nodes[:2]
	backup := filepath.Join(t.TempDir(), "backup")
	lost.command("backup", backup)
	awaitFinal(t, n.final.highest(), lost)
	lost.Kill()
	absent.Kill()

	n.loseChain(t, lost)
	command(t, "restore", backup, "--data-dir", lost.Dir)
	lost.run()
	stuck := n.final.highest()
	lost.await("blocks that do not become final", func() bool { return lost.status().Height > stuck+3 })
	if out := lost.command("validator", "list"); !strings.Contains(out, "restored from a backup") {
		t.Errorf("want to read why it does not vote, got\n%s", out)
	}
	absent.run()
	awaitFinal(t, stuck+3, others...)
	lost.await("its next vote", func() bool { return !strings.Contains(lost.command("validator", "list"), "restored from a backup") })
	absent.Kill()
	awaitFinal(t, n.final.highest()+1, others...)
	requireHonest(t, others...)
}
