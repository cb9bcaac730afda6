package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// waitCase is a consortium with the limits for its waits.
type waitCase struct {
	name string
	consortium
	tier            string // of the test
	records         int
	median, longest time.Duration
}

// faultCases returns faults that a ledger has to tolerate without long waits.
func faultCases() []waitCase {
	const ms = time.Millisecond
	return underAllRules(rulesModes, []waitCase{
		{"lost-followers", consortium{validators: 4, roundTrip: 10 * ms, lostFollowers: 20, pause: 1130 * ms}, tier.Simulation, 15, 500 * ms, 1000 * ms},
		{"7-distant-2-dead", consortium{validators: 7, roundTrip: 300 * ms, dead: 2}, tier.Simulation, 50, 1600 * ms, 3000 * ms},
		{"16-distant-5-dead", consortium{validators: 16, roundTrip: 300 * ms, dead: 5}, tier.Long, 100, 1600 * ms, 3000 * ms},
		{"40-regions-13-dead", consortium{validators: 40, dead: 13}, tier.Release, 100, 1200 * ms, 2500 * ms},
		{"slow-relay-clock", consortium{validators: 4, roundTrip: 30 * ms, relays: 1, clocks: clocks(0, 0, 0, 0, -900)}, tier.Simulation, 50, 800 * ms, 1500 * ms},
		{"slow-clock-behind-relays", consortium{validators: 4, roundTrip: 30 * ms, relays: 4, clocks: clocks(-900), dead: 1}, tier.Simulation, 50, 800 * ms, 1500 * ms},
		// A receipt needs two decisions with two votes each.
		{"slow-disk", consortium{validators: 4, roundTrip: ms, dead: 1, voteSync: 600 * ms, pause: 4130 * ms}, tier.Simulation, 15, 2800 * ms, 3200 * ms},
	})
}

// underAllRules adds each case under later rules too, with the same limits. These repetitions are in the tier long at least.
func underAllRules(modes []rulesMode, cases []waitCase) []waitCase {
	for _, c := range slices.Clone(cases) {
		for _, mode := range modes {
			if mode == slotRules || c.stake {
				continue
			}
			other := c
			other.name, other.rules = c.name+"-"+string(mode), mode
			if mode == adopting && c.name == "7-distant-2-dead" {
				// Two pairs can fork once just after the adoption, which costs six blocks. The limit on the share of
				// lost blocks is meant for forks that go on, so the run needs about a hundred blocks.
				other.records = 3 * c.records
			}
			if c.tier == tier.Simulation {
				other.tier = tier.Long
			}
			cases = append(cases, other)
		}
	}
	return cases
}

// sizeCases returns healthy ledgers in five regions, up to the largest that the rules allow.
func sizeCases() []waitCase {
	const median, longest = time.Second, 2 * time.Second
	return underAllRules([]rulesMode{pairRules}, []waitCase{
		{"4-validators", consortium{validators: 4}, tier.Long, 100, median, longest},
		{"7-validators", consortium{validators: 7}, tier.Long, 100, median, longest},
		{"16-validators", consortium{validators: 16}, tier.Release, 100, median, longest},
		{"16-stakers", consortium{validators: 16, stake: true}, tier.Release, 100, median, longest},
		{"40-validators", consortium{validators: 40}, tier.Release, 40, median, longest},
		{"100-validators", consortium{validators: 100}, tier.Release, 20, median, longest},
	})
}

// The benchmarks run the test in another process, because only a test can have virtual time.
var (
	costsFile = flag.String("costs-file", "", "a file to which TestReceiptsComeInTime writes its measurements instead of judging them")
	costsSeed = flag.Uint64("costs-seed", 1, "the seed of TestReceiptsComeInTime")
)

func TestReceiptsComeInTime(t *testing.T) {
	for _, c := range append(faultCases(), sizeCases()...) {
		t.Run(c.name, func(t *testing.T) {
			if *costsFile != "" {
				must(0, os.WriteFile(*costsFile, must(json.Marshal(c.run(t, *costsSeed, c.records))), 0o600))
				return
			}
			tier.Need(t, c.tier)
			got := c.run(t, *costsSeed, c.records)
			if got.median() > c.median || got.longest() > c.longest {
				t.Errorf("want receipts within %s in the median and %s at most, got %s and %s", c.median, c.longest, got.median(), got.longest())
			}
			if got.lostPercent() >= 10 {
				t.Errorf("want under 10 %% of the blocks lost to forks, got %.0f %%", got.lostPercent())
			}
		})
	}
}

// TestReceiptsPassASlowRelayWithADeadValidator is small enough for the race detector.
func TestReceiptsPassASlowRelayWithADeadValidator(t *testing.T) {
	c := consortium{validators: 4, roundTrip: 30 * time.Millisecond, relays: 1, clocks: clocks(0, 0, 0, 0, -900), dead: 1}
	if got := c.run(t, 1, 9); got.median() > 1500*time.Millisecond {
		t.Errorf("want receipts within 1.5s in the median, got %v", got.Waits)
	}
}

// BenchmarkFaults measures the waits for receipts under faults, in virtual time. Each iteration has another seed.
func BenchmarkFaults(b *testing.B) { benchmarkCosts(b, faultCases()) }

// BenchmarkValidators measures how waits, traffic and receipts grow with the number of validators.
func BenchmarkValidators(b *testing.B) { benchmarkCosts(b, sizeCases()) }

func benchmarkCosts(b *testing.B, cases []waitCase) {
	for _, c := range cases {
		b.Run(c.name, func(b *testing.B) {
			var all costs
			file := filepath.Join(b.TempDir(), "costs.json")
			for seed := 1; b.Loop(); seed++ {
				cmd := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^TestReceiptsComeInTime$/^"+c.name+"$", "-test.timeout=1h", "-costs-file="+file, fmt.Sprint("-costs-seed=", seed))
				if out, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("seed %d: %v\n%s", seed, err, out)
				}
				var run costs
				if err := json.Unmarshal(must(os.ReadFile(file)), &run); err != nil {
					b.Fatal(err)
				}
				all.add(run)
			}
			b.ReportMetric(all.median().Seconds(), "median-s")
			b.ReportMetric(all.longest().Seconds(), "longest-s")
			b.ReportMetric(all.lostPercent(), "lost-%")
			b.ReportMetric(float64(all.Sent)/float64(all.Blocks)/1e3, "kB/block")
			b.ReportMetric(float64(all.Sent)*8/1e6/all.Lasted.Seconds(), "Mbit/s")
			b.ReportMetric(float64(all.ReceiptBytes)/1e3, "receipt-kB")
		})
	}
}
