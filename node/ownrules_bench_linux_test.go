package node_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// BenchmarkOpenWithOwnRules opens a node on 66 full blocks of the smallest records, which cost most for their bytes. Each
// start has a process of its own, so that its processor time and peak memory do not include the making of the chain.
func BenchmarkOpenWithOwnRules(b *testing.B) {
	cfg := nodetest.Config()
	cfg.Params.Timestamp = 1_700_000_000_000
	cfg.Params.InitialDifficulty = 1
	cfg.Params.MaxBlockBytes = 1_000_000
	cfg.CacheSize = 12 << 20 // as on a machine with 128 MB
	cfg.DataDir = os.Getenv("BENCHMARK_DIR")
	if cfg.DataDir != "" {
		openAndReportPeak(b, cfg)
		return
	}
	cfg.DataDir = b.TempDir()
	fillBlocks(b, cfg, 66)
	for _, rules := range []string{"none", "own"} {
		b.Run(rules, func(b *testing.B) {
			var cpu time.Duration
			var peak float64
			for b.Loop() {
				child := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkOpenWithOwnRules$", "-test.benchtime=1x")
				child.Env = append(os.Environ(), "BENCHMARK_DIR="+cfg.DataDir, "BENCHMARK_RULES="+rules)
				out, err := child.CombinedOutput()
				found := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(out)
				if err != nil || found == nil {
					b.Fatalf("%v\n%s", err, out)
				}
				kib, _ := strconv.ParseFloat(string(found[1]), 64)
				peak = max(peak, kib/1024)
				cpu += child.ProcessState.UserTime() + child.ProcessState.SystemTime()
			}
			b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/op")
			b.ReportMetric(peak, "peak-MiB")
		})
	}
}

func openAndReportPeak(b *testing.B, cfg node.Config) {
	if os.Getenv("BENCHMARK_RULES") == "own" {
		cfg.CheckTransaction = func(_ chain.Transaction, height uint64) error {
			if height == 4 {
				return errors.New("an early block")
			}
			return nil
		}
	}
	if warnings := nodetest.Open(b, cfg).Warnings(); cfg.CheckTransaction != nil && len(warnings) == 0 {
		b.Fatal("the check has not reached block 4")
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		b.Fatal(err)
	}
	fmt.Printf("%s", status)
}

func fillBlocks(b *testing.B, cfg node.Config, count int) {
	n := nodetest.Open(b, cfg)
	defer n.Close()
	seed := make([]byte, ed25519.SeedSize)
	nonce := uint64(0)
	for range count {
		var txs []*chain.Transaction
		for size := 2000; size < int(cfg.Params.MaxBlockBytes); nonce++ {
			tx := n.Rules().Sign(chain.Transaction{Nonce: nonce, Data: "20 C"}, seed)
			txs = append(txs, tx)
			size += len(tx.Raw()) + 1
		}
		tip := n.Ledger().Tip()
		h := tip.NextHeader(chain.Address(n.ID()), "", tip.Tip.Timestamp+1)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash() // At difficulty 1, every hash is valid.
		if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs)); err != nil {
			b.Fatal(err)
		}
	}
}
