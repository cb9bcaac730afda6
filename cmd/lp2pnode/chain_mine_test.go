package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// blockUser runs commands against a node that does not mine.
type blockUser struct {
	t    *testing.T
	node *node.Node
	env  []string
}

// newBlockUser opens a node. intercept, if not nil, sees each request first, and reports whether it has answered it.
func newBlockUser(t *testing.T, change func(*node.Config), intercept func(http.ResponseWriter, *http.Request) bool) *blockUser {
	cfg := nodetest.Config()
	cfg.Mine, cfg.Params.InitialDifficulty, cfg.Params.RetargetWindow = false, 4, 0
	if change != nil {
		change(&cfg)
	}
	n := nodetest.Open(t, cfg)
	routes := api.New(n, api.Config{Token: n.APIToken()})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept == nil || !intercept(w, r) {
			routes.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return &blockUser{t, n, []string{"HOME=" + t.TempDir(), "LP2P_API=" + server.URL, "LP2P_TOKEN=" + n.APIToken()}}
}

// run checks the exit status of a command and the words in its output, and returns its standard output.
func (u *blockUser) run(stdin, command string, status int, words ...string) string {
	u.t.Helper()
	var out, errs strings.Builder
	got := run(u.t.Context(), strings.Fields(command), u.env, strings.NewReader(stdin), &out, &errs)
	printed := out.String() + errs.String()
	if got != status {
		u.t.Fatalf("%s: want status %d, got %d:\n%s", command, status, got, printed)
	}
	for _, want := range words {
		if !strings.Contains(printed, want) {
			u.t.Errorf("%s: want %q in:\n%s", command, want, printed)
		}
	}
	return out.String()
}

// grow adds blocks on parent, as another miner would.
func (u *blockUser) grow(parent chain.State, count int) {
	blocks := make([]*chain.Block, count)
	for i := range blocks {
		h := parent.NextHeader(chain.Address(u.node.ID()), "rival", parent.Tip.Timestamp+1)
		h, err := miner.NewCPU(1, 0).Seal(u.t.Context(), h)
		if err != nil {
			u.t.Error(err)
		}
		blocks[i], parent = chain.NewBlock(h, nil), parent.Extend(&h)
	}
	if _, err := u.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
		u.t.Error(err)
	}
}

func TestMinedBlockIsSubmittedAndExplainedInAnyLayout(t *testing.T) {
	u := newBlockUser(t, nil, nil)
	block := u.run("", "chain mine --text Hello<é>", exitSuccess, `{"data":"Hello<é>",`, `"miner":"`+u.node.ID())
	late := u.run("", "chain mine --text late", exitSuccess)
	stale := u.run("", "chain mine --text stale", exitSuccess)
	var indented bytes.Buffer
	if err := json.Indent(&indented, []byte(block), "", "  "); err != nil {
		t.Fatal(err)
	}
	saved := "\uFEFF" + strings.NewReplacer("\n", "\r\n", "<", `\u003c`).Replace(indented.String())
	u.run(saved, "chain explain -", exitSuccess, "history_root")
	u.run(saved, "chain submit", exitSuccess, "stored and published block 1, ", "on the best chain")
	u.run(block, "chain submit - --json", exitSuccess, `"outcome": "known"`)

	forged := strings.Replace(saved, "Hello", "Hullo", 1)
	u.run(forged, "chain submit", exitFailure, "lp2pnode: the block is refused: it breaks rule hash: want ")
	u.run(forged, "chain submit --json", exitFailure, `"outcome": "refused"`, `"rule": "hash"`)

	second := u.run("", "chain mine", exitSuccess, `"height":2,`)
	newBlockUser(t, nil, nil).run(second, "chain submit", exitFailure, "block 2 is not stored: the node does not have its parent")
	u.run(second, "chain submit", exitSuccess)
	u.run(late, "chain submit", exitSuccess, "on a side branch")
	u.grow(u.node.Ledger().Tip(), 10)
	u.run(stale, "chain submit", exitFailure, "make a new block on the tip")
}

func TestBlocksOnDemandConfirmAPaymentAndPayTheMinerAddress(t *testing.T) {
	payer, shop := keys.Generate(), keys.Generate()
	u := newBlockUser(t, func(cfg *node.Config) { cfg.MinerAddress = payer.Address() }, nil)
	if payee, isOther := otherPayee(u.node); !isOther || payee != payer.Address() {
		t.Errorf("want the miner address in the banner, got %s, %t", payee, isOther)
	}
	u.run("", "chain mine --blocks 1", exitSuccess, "mined block 1 with 0 transactions: ")
	payment := payer.Sign(u.node.Rules(), chain.Transaction{To: shop.Address(), Amount: 5})
	if err := u.node.SubmitTransaction(t.Context(), payment); err != nil {
		t.Fatal(err)
	}
	paysPayer := `"miner":"` + string(payer.Address())
	u.run("", "chain mine", exitSuccess, `"height":2,`, `"tx_count":1,`, paysPayer)
	u.run("", "chain mine --miner-address "+u.node.ID(), exitSuccess, `"miner":"`+u.node.ID())
	blocks := u.run("", "chain mine --blocks 3 --json", exitSuccess, `"tx_count":1,`)
	if strings.Count(blocks, "\n") != 3 || strings.Count(blocks, paysPayer) != 3 || u.node.Ledger().Tip().Tip.Height != 4 {
		t.Errorf("want three more blocks for the miner address, got\n%s", blocks)
	}
	if account, err := u.node.Ledger().Account(shop.Address()); err != nil || account.Balance != 5 {
		t.Errorf("want the payment at the shop, got %+v, %v", account, err)
	}
}

func TestBranchOnAnOlderBlockRevertsAPaymentOnceItIsLonger(t *testing.T) {
	payer := keys.Generate()
	u := newBlockUser(t, func(cfg *node.Config) { cfg.MinerAddress = payer.Address() }, nil)
	u.run("", "chain mine --blocks 1", exitSuccess)
	payment := payer.Sign(u.node.Rules(), chain.Transaction{To: keys.Generate().Address(), Amount: 5})
	if err := u.node.SubmitTransaction(t.Context(), payment); err != nil {
		t.Fatal(err)
	}
	u.run("", "chain mine --blocks 2", exitSuccess, "mined block 2 with 1 transaction")
	before := u.node.Ledger().Tip().Tip
	u.run("", "chain mine --blocks 2 --parent 1", exitSuccess, "there was no reorg", "had 2 blocks after block 1")
	if u.node.Ledger().Tip().Tip.Hash != before.Hash {
		t.Fatal("want a branch of equal length to lose")
	}
	blocks := u.run("", "chain mine --blocks 4 --parent 1 --json", exitSuccess)
	isEmpty := strings.Count(blocks, `"tx_count":0`) == 4
	paysMinerAddress := strings.Count(blocks, `"miner":"`+string(payer.Address())) == 4
	if !isEmpty || !paysMinerAddress || u.node.Ledger().Tip().Tip.Height != 5 {
		t.Errorf("want four empty blocks for the miner address after block 1, got\n%s", blocks)
	}
	u.run("", "chain mine --blocks 1", exitSuccess, "mined block 6 with 1 transaction")
}

func TestOnlyADevelopmentChainTakesAnyFork(t *testing.T) {
	for name, c := range map[string]struct {
		anyFork, hasValidators bool
		status                 int
	}{
		"development chain":     {anyFork: true, status: exitSuccess},
		"other mined chain":     {status: exitFailure},
		"chain with validators": {anyFork: true, hasValidators: true, status: exitFailure},
	} {
		t.Run(name, func(t *testing.T) {
			u := newBlockUser(t, func(cfg *node.Config) {
				cfg.AnyFork = c.anyFork
				if c.hasValidators {
					cfg.Params.Validators = chain.Validators{keys.Generate().Address(): 1}
				}
			}, nil)
			var tooDeep, tooMany string
			if c.status == exitFailure {
				tooDeep = "more than 10 below the tip"
				tooMany = "has 8 children already"
			}
			u.grow(u.node.Ledger().Tip(), 12)
			for range 7 {
				u.run("", "chain mine --blocks 1 --parent 1", exitSuccess)
			}
			u.run("", "chain mine --blocks 1 --parent 1", c.status, tooMany)
			u.run("", "chain mine --blocks 13 --parent 0", c.status, tooDeep)
			if hasWon := u.node.Ledger().Tip().Tip.Height == 13; hasWon != (c.status == exitSuccess) {
				t.Errorf("the deep branch has won: %t", hasWon)
			}
		})
	}
}

func TestSubmitTakesTheBlocksThatMinePrints(t *testing.T) {
	first := newBlockUser(t, nil, nil)
	second := newBlockUser(t, func(cfg *node.Config) { cfg.Params = first.node.Rules().Params }, nil)
	blocks := first.run("", "chain mine --blocks 3 --json", exitSuccess)
	_, withoutFirst, _ := strings.Cut(blocks, "\n")
	second.run(withoutFirst, "chain submit", exitFailure, "the node does not have its parent")
	for range 2 { // The second time changes nothing.
		second.run(blocks, "chain submit", exitSuccess, "block 3")
		if got, want := second.node.Ledger().Tip().Tip, first.node.Ledger().Tip().Tip; got.Hash != want.Hash {
			t.Errorf("want the tip %s, got block %d, %s", want.Hash, got.Height, got.Hash)
		}
	}
}

func TestMiningKeepsToTheNodesHashrateWhereTheDifficultyAdjusts(t *testing.T) {
	for _, c := range []struct {
		window    uint64
		flags     string
		keepsToIt bool
	}{
		{20, "", true},
		{20, " --max-hashrate 0", false},
		{20, " --max-hashrate 1000000", false},
		{0, "", false},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		var templates atomic.Int32
		u := newBlockUser(t, func(cfg *node.Config) {
			cfg.Params.RetargetWindow = c.window
			cfg.Params.InitialDifficulty = 1
			cfg.Params.Timestamp = uint64(time.Now().UnixMilli())
			cfg.MaxHashrate = 1e-6 // It allows one hash, so the first block is the last.
		}, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/template" && templates.Add(1) == 6 && c.keepsToIt { // Without a limit, the command ends after five.
				interrupt()
			}
			return false
		})
		var out strings.Builder
		run(ctx, strings.Fields("chain mine --blocks 2"+c.flags), u.env, strings.NewReader(""), &out, &out)
		interrupt()
		isLimited := u.node.Ledger().Tip().Tip.Height < 2
		if saysSo := strings.Contains(out.String(), "node's hash rate of 0.000001 a second"); isLimited != c.keepsToIt || saysSo != c.keepsToIt {
			t.Errorf("%+v: got\n%s", c, &out)
		}
	}
}

func TestOnlyAMissingTokenLeadsToAnEmptyBlock(t *testing.T) {
	for status, want := range map[int]int{
		http.StatusForbidden:           exitSuccess, // a reading token
		http.StatusUnauthorized:        exitFailure, // a wrong token
		http.StatusConflict:            exitFailure,
		http.StatusUnprocessableEntity: exitFailure,
	} {
		u := newBlockUser(t, nil, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/template" {
				return false
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status":%d,"detail":"no template"}`, status)
			return true
		})
		if block := u.run("", "chain mine", want, "no template"); (block != "") != (want == exitSuccess) {
			t.Errorf("status %d: got the block %q", status, block)
		}
	}
}

func TestEphemeralNodeWithoutATokenSaysHowToGetOne(t *testing.T) {
	u := newBlockUser(t, func(cfg *node.Config) { cfg.Agent = p2p.EphemeralAgent }, nil)
	u.env = u.env[:len(u.env)-1]
	u.run("", "chain mine --blocks 1", exitFailure, "is ephemeral", "--log-format human", "--dev")
	u.run("", "token add app", exitFailure, "ephemeral")
}

func TestLostResponseAddsNoBlockTwiceButASecondRunAddsNewOnes(t *testing.T) {
	var u *blockUser
	var demands, submissions atomic.Int32
	u = newBlockUser(t, nil, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/v1/blocks" {
			submissions.Add(1)
		}
		if r.URL.Path != "/v1/admin/blocks" || demands.Add(1) > 1 {
			return false
		}
		api.New(u.node, api.Config{Token: u.node.APIToken()}).ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
		return true
	})
	for _, height := range []uint64{5, 10} {
		out := u.run("", "chain mine --blocks 5", exitSuccess, fmt.Sprint("mined block ", height))
		if got := u.node.Ledger().Tip().Tip.Height; got != height || strings.Count(out, "\n") != 5 {
			t.Errorf("want height %d and five lines, got %d and\n%s", height, got, out)
		}
	}
	u.run("", "chain mine --blocks 2 --max-hashrate 1000000", exitSuccess, "mined block 12 ")
	if demands.Load() != 3 || submissions.Load() != 2 {
		t.Errorf("want one request for each run and its repetition, and submissions only under a limit, got %d and %d", demands.Load(), submissions.Load())
	}
}

func TestOnlySubmittedBlocksNeedTheRecoveriesNamed(t *testing.T) {
	recovery := chain.Hash{1}.String()
	u := newBlockUser(t, nil, func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set(chainview.RecoveriesHeader, recovery)
		return false
	})
	u.run("", "chain mine", exitSuccess, `"height":1,`)
	u.run("", "chain mine --recovery none", exitFailure, "a recovery that you have not named")
	u.run("", "chain mine --blocks 1", exitFailure, "a recovery that you have not named")
	u.run("", "chain mine --blocks 1 --recovery "+recovery, exitSuccess, "mined block 1 ")
}

func TestMiningFollowsTheTipThroughAReorg(t *testing.T) {
	for _, depth := range []int{0, 2, 70} { // the last is more than the command remembers
		var u *blockUser
		var fork chain.State
		var requests atomic.Int32
		u = newBlockUser(t, nil, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/headers" && requests.Add(1) == 3 {
				fork.Tip.Timestamp++ // so that the branches differ
				u.grow(fork, depth+1)
			}
			return false
		})
		u.grow(u.node.Ledger().Tip(), 3)
		fork = u.node.Ledger().Tip()
		u.grow(fork, depth)
		withToken := u.env
		u.env = u.env[:len(u.env)-1] // so that the command reads headers
		block := u.run("", "chain mine", exitSuccess)
		u.env = withToken
		u.run(block, "chain submit", exitSuccess, "on the best chain")
		if got, want := u.node.Ledger().Tip().Tip.Height, uint64(3+depth+2); got != want {
			t.Errorf("depth %d: want height %d, got %d", depth, want, got)
		}
	}
}

func TestBlockCommandsSayWhatToDoInstead(t *testing.T) {
	u := newBlockUser(t, nil, nil)
	block := u.run("", "chain mine", exitSuccess)
	u.run("", "chain mine --text "+strings.Repeat("x", 257), exitUsage, "--text: want at most 256 bytes")
	u.run("\r\n", "chain submit", exitUsage, "standard input is empty")
	u.run("", "chain mine --blocks 0", exitUsage, "--blocks: want a number of at least 1")
	u.run("", "chain mine --parent 0", exitUsage, "--parent needs --blocks")
	u.run("", "chain mine --blocks 1 --parent 1", exitFailure, "there is no block 1, because the chain ends at block 0")
	u.env = u.env[:len(u.env)-1]
	u.run(block, "chain submit", exitFailure, "set LP2P_TOKEN")
	u.run("", "chain mine --blocks 1", exitFailure, "set LP2P_TOKEN")
	u.run("", "chain mine --blocks 1 --parent 0", exitFailure, "set LP2P_TOKEN")
	u.run("", "chain mine", exitSuccess, "will be empty", "pays the node key", `"miner":"`+u.node.ID())

	signed := newBlockUser(t, func(cfg *node.Config) {
		cfg.MinerAddress = chain.Address(u.node.ID())
		p := &cfg.Params
		p.Consensus, p.Validators, p.InitialDifficulty, p.Reward = "authority", chain.Validators{chain.Address(u.node.ID()): 1}, 1, 0
		p.Timestamp -= p.Timestamp % p.BlockIntervalMS
	}, nil)
	signed.run("", "chain mine --text Hello", exitFailure, "has no proof of work", "record --text")
	signed.run("", "chain mine --blocks 1", exitFailure, "has no proof of work", "record --text")
	if _, isOther := otherPayee(signed.node); isOther {
		t.Error("want no miner address in the banner of a chain whose validators take turns")
	}
}

// silentInput is a pipe whose writer is still mining. It interrupts the command that reads it.
type silentInput struct {
	interrupt func()
	closed    <-chan struct{}
}

func (in silentInput) Read([]byte) (int, error) {
	in.interrupt()
	<-in.closed
	return 0, io.EOF
}

func TestInterruptEndsBothSidesOfThePipeSilently(t *testing.T) {
	for _, command := range []string{"mine", "submit"} {
		ctx, interrupt := context.WithCancel(t.Context())
		var requests atomic.Int32
		u := newBlockUser(t, func(cfg *node.Config) { cfg.Params.InitialDifficulty = 1 << 50 }, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/template" && requests.Add(1) == 3 {
				interrupt()
			}
			return false
		})
		var out strings.Builder
		env := append(u.env, "LP2P_MAX_HASHRATE=100")
		status := run(ctx, []string{"chain", command}, env, silentInput{interrupt, t.Context().Done()}, &out, &out)
		if status != exitInterrupted || out.Len() > 0 {
			t.Errorf("%s: want status %d and no output, got %d, %q", command, exitInterrupted, status, &out)
		}
		interrupt()
	}
}

func TestCommandMinesByItselfAtANodeWithPeers(t *testing.T) {
	for peers, wantDemands := range []int32{1, 0} {
		var demands atomic.Int32
		var u *blockUser
		u = newBlockUser(t, nil, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/admin/blocks" {
				demands.Add(1)
			}
			if r.URL.Path != "/v1/status" {
				return false
			}
			answer := httptest.NewRecorder()
			api.New(u.node, api.Config{}).ServeHTTP(answer, r)
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, strings.Replace(answer.Body.String(), `"peers":0`, fmt.Sprintf(`"peers":%d`, peers), 1))
			return true
		})
		u.run("", "chain mine --blocks 3", exitSuccess, "mined block 3")
		if got := demands.Load(); got != wantDemands {
			t.Errorf("%d peers: want %d requests for blocks on demand, got %d", peers, wantDemands, got)
		}
	}
}
