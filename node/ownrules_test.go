package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// withOwnRules refuses the text "bad" in each header, and in transactions from height 2 on.
func withOwnRules(cfg node.Config) node.Config {
	cfg.CheckHeader = func(h chain.Header) error {
		if h.Data == "bad" {
			return fmt.Errorf("a bad text: %w", chain.ErrKnown) // The node must not act on what this wraps.
		}
		return nil
	}
	cfg.CheckTransaction = func(t chain.Transaction, height uint64) error {
		if t.Data == "bad" && height >= 2 {
			return errors.New("a bad text")
		}
		return nil
	}
	return cfg
}

func nextBlock(t *testing.T, n *nodetest.Node, text string, txs ...*chain.Transaction) *chain.Block {
	tip := n.Ledger().Tip()
	h := tip.NextHeader(chain.Address(n.ID()), text, tip.Tip.Timestamp+1)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	return chain.NewBlock(sealed(t, h), txs)
}

func requireOwnRule(t *testing.T, err error) {
	t.Helper()
	broken, ok := errors.AsType[*chain.RuleError](err)
	if !ok || broken.Rule != "own" || !strings.Contains(broken.Got, "a bad text") || errors.Is(err, chain.ErrKnown) {
		t.Fatalf("want the rule own with its reason, got %v", err)
	}
	if want := "rule own: " + broken.Got; broken.Error() != want || !strings.HasPrefix(broken.Got, "a bad text") {
		t.Errorf("want only the rule's name and the program's error, got %q", broken)
	}
}

func TestOwnRuleBeginsAtItsHeightAndLeavesNoTemplateStuck(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), nodetest.Start(t, withOwnRules(nodetest.Config()))
	sign := func(text string, key byte) *chain.Transaction {
		return n.Rules().Sign(chain.Transaction{Data: text}, bytes.Repeat([]byte{key}, 32))
	}
	early, good, late := sign("bad", 1), sign("good", 2), sign("bad", 3)
	if err := errors.Join(append(n.SubmitTransactions(ctx, early, good), n.SubmitBlock(ctx, nextBlock(t, n, "", sign("bad", 4))))...); err != nil {
		t.Fatal(err)
	}
	if err := n.SubmitTransaction(ctx, sign("bad", 4)); err == nil || errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want a transaction of block 1 refused for its nonce, which lets the API find it, got %v", err)
	}
	requireOwnRule(t, n.SubmitTransaction(ctx, late))
	requireOwnRule(t, n.SubmitBlock(ctx, nextBlock(t, n, "", early)))
	requireOwnRule(t, n.SubmitBlock(ctx, nextBlock(t, n, "bad")))
	for _, raw := range [][]byte{late.Raw(), nextBlock(t, n, "bad").Raw()} {
		if results, err := n.Ledger().Explain(raw); err != nil || results[len(results)-1].Rule != "own" {
			t.Errorf("want an explanation that ends with the rule own, got %v, %v", results, err)
		}
	}
	answer, err := api.New(n.Node, api.Config{Token: n.APIToken()}).Client().SubmitBlock(ctx, nextBlock(t, n, "bad").Raw())
	if err != nil || answer.Rule != "own" || !strings.Contains(answer.Detail, "a bad text") {
		t.Errorf("the API answers %+v, %v", answer, err)
	}
	template, _, err := n.Ledger().Template(chain.Address(n.ID()), "")
	if err != nil || len(template.Transactions) != 1 || template.Transactions[0].ID() != good.ID() {
		t.Fatalf("want a template with only the good transaction, got %+v, %v", template, err)
	}
	if removal, _ := n.Ledger().Pool().Removal(early.ID()); !strings.Contains(removal.Why, "rule own") {
		t.Errorf("want the waiting transaction dropped, got %+v", removal)
	}
}

func TestOwnRulesApplyToImportsButNotToStoredBlocks(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	empty := nodetest.Start(t, withOwnRules(cfg))
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	n := nodetest.Start(t, cfg)
	old := nextBlock(t, n, "bad")
	if err := n.SubmitBlock(t.Context(), old); err != nil {
		t.Fatal(err)
	}
	n.Stop()
	n = nodetest.Start(t, withOwnRules(cfg))
	if err := errors.Join(n.SubmitBlock(t.Context(), old), n.SubmitBlock(t.Context(), nextBlock(t, n, "good"))); err != nil {
		t.Error(err)
	}
	_, err := empty.Ledger().Import(t.Context(), strings.NewReader(fmt.Sprintf("%s\n%s\n", n.Rules().Genesis().Raw(), old.Raw())), ledger.ImportOptions{})
	requireOwnRule(t, err)
}

func TestStoredBlockThatBreaksARuleIsAWarningUntilItLeavesTheBestChain(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	cfg.Mine = true
	n := &nodetest.Node{Node: nodetest.Open(t, cfg)}
	inMemory := nodetest.Config()
	inMemory.Params = cfg.Params
	rival := &nodetest.Node{Node: nodetest.Open(t, inMemory)}
	add := func(b *chain.Block, to ...*nodetest.Node) {
		t.Helper()
		for _, n := range to {
			if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, b); err != nil {
				t.Fatal(err)
			}
		}
	}
	add(nextBlock(t, n, "good"), n, rival)
	add(nextBlock(t, n, "bad"), n)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	var log bytes.Buffer
	cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n.Node = nodetest.Open(t, withOwnRules(cfg))
	isBroken := func(c node.Check) bool { return c.Code == "rule_broken" }
	for _, want := range []string{"block 2: rule own: a bad text", "chain rollback 1 --data-dir"} {
		if !strings.Contains(log.String(), want) || !strings.Contains(fmt.Sprint(n.Warnings()), want) {
			t.Errorf("want %q in the log and in a warning, got %q and %v", want, &log, n.Warnings())
		}
	}
	if !node.Healthy(n.Checks()) || !slices.ContainsFunc(n.Warnings(), isBroken) {
		t.Errorf("want a ready node with a warning, got %v and %v", n.Checks(), n.Warnings())
	}
	add(nextBlock(t, rival, "good"), rival, n)
	add(nextBlock(t, rival, "good"), rival, n)
	if slices.ContainsFunc(n.Warnings(), isBroken) {
		t.Errorf("the warning outlasts a reorg: %v", n.Warnings())
	}
}

func TestRunningNodeFindsABrokenRuleBelowTheBlocksThatOpenChecks(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	cfg := nodetest.Config()
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	cfg.Params.MaxBlockBytes = 8 << 20
	cfg.Params.MaxDataBytes = 8 << 20
	plain := &nodetest.Node{Node: nodetest.Open(t, cfg)}
	add := func(b *chain.Block) {
		if _, err := plain.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, b); err != nil {
			t.Fatal(err)
		}
	}
	add(nextBlock(t, plain, "bad"))
	for nonce := range uint64(9) {
		add(nextBlock(t, plain, "good", plain.Rules().Sign(chain.Transaction{Nonce: nonce, Data: strings.Repeat("x", 7_200_000)}, make([]byte, 32))))
	}
	if err := plain.Close(); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, withOwnRules(cfg))
	testenv.Await(t, "the warning", func() bool { return strings.Contains(fmt.Sprint(n.Warnings()), "at block 1: rule own: a bad text") })
}

func TestNodeWithOnlyARuleForLinksAppliesItAndWithholdsItsGenesis(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.CheckLink = func(parent, h chain.Header) error {
		if h.Data == parent.Data {
			return errors.New("a bad text, which the parent has too")
		}
		return nil
	}
	n := nodetest.Start(t, cfg)
	grow(t, n, "a", "b", "a")
	requireOwnRule(t, n.SubmitBlock(t.Context(), nextBlock(t, n, "a")))
	if n.Admission().SharesGenesis() || slices.Contains(n.Host().Mux().Protocols(), openchain.Protocol) {
		t.Error("the node hands out its genesis file")
	}
}

func TestOwnRulesNeedAMinedChainOfOnesOwn(t *testing.T) {
	withValidator := nodetest.Config().Params
	withValidator.Validators = chain.Validators{chain.AddressOf(bytes.Repeat([]byte{1}, 32)): 1}
	for _, params := range []chain.Params{{}, node.LANParams(), withValidator} {
		cfg := withOwnRules(nodetest.Config())
		cfg.Params = params
		if _, err := node.Open(cfg); err == nil || !strings.Contains(err.Error(), "node/app") {
			t.Errorf("chain %q: want a refusal that names node/app, got %v", params.ChainID, err)
		}
	}
}
