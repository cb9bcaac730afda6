package system_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestPrintsSmallAndLargeBlocksWhole(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	for _, example := range []string{"subscribe", "guest"} {
		t.Run(example, func(t *testing.T) { requireBlocksFrom(t, example) })
	}
}

// requireBlocksFrom runs an example that prints the blocks of the topic.
func requireBlocksFrom(t *testing.T, example string) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), example+".exe")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, "../../examples/"+example)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cfg := nodetest.Config()
	cfg.Mine, cfg.MineAlone, cfg.Params.MaxDataBytes = true, true, 30_000
	cfg.MaxHashrate = 1000 // That is a block a second, so that few pile up while a busy machine holds the example back.
	n := nodetest.Start(t, cfg)
	subscriber := exec.CommandContext(t.Context(), program, n.Addrs()[0])
	subscriber.Stderr = os.Stderr
	printed, err := subscriber.StdoutPipe()
	if err == nil {
		err = subscriber.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = subscriber.Wait() }) // The end of the test kills it.
	lines, rules := bufio.NewReader(printed), n.Ledger().Rules()
	next := func() *chain.Block {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			t.Fatal(err)
		}
		b, err := rules.DecodeBlock(line[:len(line)-1])
		if err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		return b
	}
	b := next()
	for nonce, text := range []string{"small", strings.Repeat("large", 5000)} {
		tx := rules.Sign(chain.Transaction{Nonce: uint64(nonce), Data: text}, make([]byte, 32))
		if err := n.SubmitTransaction(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		for b.TxCount == 0 || b.Transactions[0].Data != text {
			if at, err := n.Store().Transaction(tx.ID()); err == nil && at.Height+10 < b.Height {
				t.Fatalf("the example has printed block %d, but not block %d with the record", b.Height, at.Height)
			}
			b = next()
		}
	}
}
