package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// lackPin restarts the node with the pin of a block that follows its tip, and returns that block.
func (p *payer) lackPin() *chain.Block {
	tip := p.node.Ledger().Tip()
	h := tip.NextHeader(p.rich(), "pinned", tip.Tip.Timestamp+1)
	h.TxCount, h.TxRoot = chain.TxSummary(nil)
	h.Hash = h.ComputeHash()
	p.cfg.Trust = h.Hash
	p.restart()
	return chain.NewBlock(h, nil)
}

// settle adds a payment with enough confirmations, and returns its id.
func (p *payer) settle() string {
	tx := p.node.Rules().Sign(chain.Transaction{To: p.address, Amount: 37}, richSeed)
	tip := p.add(p.node.Ledger().Tip(), p.rich(), tx)
	for range client.SettledConfirmations {
		tip = p.add(tip, p.rich())
	}
	return tx.ID().String()
}

func TestCommandsConfirmNothingWhileThePinIsMissing(t *testing.T) {
	p := newPayer(t)
	id := p.settle()
	pinned := p.lackPin()
	d := &desk{t: t, env: p.env}
	d.want("tx "+id[:12]+" --wait 1 --timeout 1ms", exitFailure, "confirms nothing.*has not reached its pinned block within 1ms")
	d.want("account default", exitFailure, "confirms nothing")
	d.want("status", exitSuccess, "\npin +"+pinned.Hash.String()+", which the node does not have")
	for _, line := range []string{"blocks", "forks", "peers"} {
		d.want(line, exitSuccess, "")
	}
}

func TestWaitsOutlastAMissingPinAndARestart(t *testing.T) {
	for line, polled := range map[string]string{
		"tx ID --wait 6 --timeout 1h": "/v1/pool",
		"receipt ID":                  "/v1/transactions/ID",
		"send default 1":              "/v1/accounts/KEY",
	} {
		p := newPayer(t)
		fill := strings.NewReplacer("ID", p.settle(), "KEY", string(p.address)).Replace
		pinned := p.lackPin()
		var requests atomic.Int64
		p.served.Store(new(func(r *http.Request) {
			if r.URL.Path != fill(polled) {
				return
			}
			switch requests.Add(1) {
			case 2, 3: // The node restarts. The transport may repeat one request by itself.
				panic(http.ErrAbortHandler)
			case 4:
				if _, err := p.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, pinned); err != nil {
					t.Error(err)
				}
			}
		}))
		p.succeed(fill(line))
	}
}

func TestForksShowsTheHashToPinAfterLaterReorgs(t *testing.T) {
	p := newPayer(t)
	fork := p.node.Ledger().Tip()
	p.settle()
	old := p.node.Ledger().Tip().Tip
	tip := fork
	for range 8 {
		tip = p.add(tip, p.address)
	}
	d := &desk{t: t, env: p.env}
	shown := "old tip " + old.Hash.String()
	d.want("forks --depth 1", exitSuccess, shown)
	for range 11 {
		p.add(tip, p.rich())
		tip = p.add(p.add(tip, p.address), p.address)
	}
	printed := p.succeed("forks --depth 1")
	if _, earlier, _ := strings.Cut(printed, "Earlier reorgs of 6 or more blocks"); !strings.Contains(earlier, shown) || strings.Count(earlier, "old tip") != 1 {
		t.Errorf("want only the deep reorg among the earlier ones, got:\n%s", printed)
	}
}

func TestForksSaysThatThePinHasRuledOutABranchThatMayGoOn(t *testing.T) {
	blocks := []client.BlockInfo{{Height: 1, Hash: chain.Hash{1}, Best: true}}
	for height := uint64(1); height <= 1+client.MaxForksAboveTip; height++ {
		side := client.BlockInfo{Height: height, Hash: chain.Hash{2, byte(height), byte(height >> 8)}, Work: chain.Work{}.Add(height)}
		if height > 1 {
			side.Parent = blocks[len(blocks)-1].Hash
		}
		blocks = append(blocks, side)
	}
	for length, want := range map[int]string{len(blocks): `at least 1,?001 blocks`, len(blocks) - 1: `\d +1,?000 blocks`} {
		var b strings.Builder
		err := printTo(&b, printForks, &forkReport{Blocks: blocks[:length], pin: &client.Pin{Height: 1}})
		if err != nil || !regexp.MustCompile(`(?s)Only the best chain has the pinned block.*`+want).MatchString(b.String()) {
			t.Errorf("want %s, got %v and\n%s", want, err, &b)
		}
	}
}

func TestCommandsInADirectoryKeepToThePinOfItsSettings(t *testing.T) {
	pin := chain.Hash{1}
	dir, _ := directoryWith(t, fmt.Sprintf("trust = %q\n", pin))
	s := newSettings(environment{"LP2P_DATA_DIR=" + dir})
	o, err := s.chainOptions()
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	if cfg := s.applyDirectorySettings(&stderr, o.node, storeSettings...); cfg.Trust != pin {
		t.Errorf("got the pin %s: %s", cfg.Trust, &stderr)
	}
}

func TestAdvisedJoinOverridesThePinOfThePresentChain(t *testing.T) {
	pin, genesis := chain.Hash{1}, chain.Hash{2}
	file := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "trust = %q\n", pin), 0o600); err != nil {
		t.Fatal(err)
	}
	for variable, overrides := range map[string]bool{"LP2P_TRUST=" + pin.String(): true, "LP2P_CONFIG=" + file: true, "LP2P_TRUST=": false} {
		o, err := newSettings(environment{"LP2P_DATA_DIR=" + t.TempDir(), variable}).options()
		if err != nil {
			t.Fatal(err)
		}
		command := o.switchCommand()("peer.example", genesis)
		if strings.Contains(command, "--trust") != overrides || overrides && !strings.Contains(command, "--trust "+genesis.String()) {
			t.Errorf("with %s, got %s", variable, command)
		}
	}
}

func TestImportAndRollbackWarnIfTheyEndWithoutThePin(t *testing.T) {
	p := newPayer(t)
	p.mine(p.rich())
	dir := t.TempDir()
	genesis, export := filepath.Join(dir, "genesis.json"), filepath.Join(dir, "blocks.jsonl")
	var blocks []byte
	for height := range uint64(2) {
		hash, err := p.node.Store().HashAt(height + 1)
		p.check(err)
		raw, err := p.node.Ledger().RawBlock(hash)
		p.check(err)
		blocks = fmt.Appendf(blocks, "%s\n", raw)
	}
	p.check(os.WriteFile(export, blocks, 0o600))
	p.check(os.WriteFile(genesis, p.cfg.Params.Canonical(), 0o600))
	warns := func(pin chain.Hash, args ...string) bool {
		t.Helper()
		env := []string{"LP2P_TRUST=" + pin.String(), "LP2P_DATA_DIR=" + filepath.Join(dir, pin.String()), "LP2P_GENESIS=" + genesis, "LP2P_MIN_FREE_MIB=1"}
		code, _, errs := execute(t, env, args...)
		if code != exitSuccess {
			t.Fatal(errs)
		}
		return strings.Contains(errs, "the node will wait for it")
	}
	tip := p.node.Ledger().Tip().Tip.Hash
	if warns(tip, "chain", "import", export) || !warns(chain.Hash{1}, "chain", "import", export) {
		t.Error("want a warning only from the import that lacks its pin")
	}
	if warns(tip, "chain", "rollback", "2") || !warns(tip, "chain", "rollback", "1") {
		t.Error("want a warning only from the rollback that removes the pinned block")
	}
}
