package system_test

import (
	"fmt"
	"os/exec"
	"testing"
	"time"
)

// BenchmarkLoneRecords compares the processor time for joining and verifying a ledger of four validators, in which each
// record has a pair of blocks and a certificate of its own, with that of the last release.
// The new node has a trusted block, as after an invitation, and is done when it has all certificates.
// The benchmark serve compares the processor time of the node that serves this join with that of the new node.
func BenchmarkLoneRecords(b *testing.B) {
	const pairs = 10_000
	c := newConsortium(b, 0)
	history := c.withHistory(b, b.TempDir(), pastLoad{pairs: pairs, records: 1, every: time.Second})
	compare := func(b *testing.B, measure func(program string) time.Duration) {
		release := programOfLastRelease(b)
		all := figures{}
		for b.Loop() {
			before, now := measure(release), measure(c.program)
			all.add("release-cpu-µs", float64(before.Microseconds())/pairs)
			all.add("cpu-µs", float64(now.Microseconds())/pairs)
			all.add("of-release", float64(now)/float64(before))
		}
		all.report(b)
	}
	b.Run("verify", func(b *testing.B) {
		compare(b, func(program string) time.Duration {
			verify := exec.CommandContext(b.Context(), program, "chain", "verify", "--data-dir", history)
			if out, err := verify.CombinedOutput(); err != nil {
				b.Fatalf("%v: %s", err, out)
			}
			return verify.ProcessState.UserTime() + verify.ProcessState.SystemTime()
		})
	})
	startSource := func(b *testing.B) *process {
		source := newProcess(b, "source", c.dataDir(b, history, c.validators[0]), "--genesis", c.genesis, "--mine=false")
		source.run()
		return source
	}
	join := func(b *testing.B, source *process, program string) time.Duration {
		fresh := newProcess(b, "fresh", b.TempDir(), joinFlags(c, source)...)
		fresh.Program = []string{program}
		fresh.run()
		defer fresh.Stop()
		fresh.await("all certificates", func() bool { return fresh.hasDecision(pairs - 1) })
		return processorTime(b, fresh)
	}
	b.Run("join", func(b *testing.B) {
		source := startSource(b)
		compare(b, func(program string) time.Duration { return join(b, source, program) })
	})
	b.Run("serve", func(b *testing.B) {
		source := startSource(b)
		all := figures{}
		for b.Loop() {
			before := processorTime(b, source)
			newcomer := join(b, source, c.program)
			server := processorTime(b, source) - before
			all.add("server-cpu-µs", float64(server.Microseconds())/pairs)
			all.add("newcomer-cpu-µs", float64(newcomer.Microseconds())/pairs)
			all.add("server-of-newcomer", float64(server)/float64(newcomer))
		}
		all.report(b)
	})
}

// joinFlags returns the flags of a node that trusts the last final block of another.
func joinFlags(c *consortium, source *process) []string {
	return []string{"--genesis", c.genesis, "--bootstrap", source.Addr(), "--trust", source.Status().Final.Hash.String()}
}

// hasDecision reports whether a node has the certificate of a decision. A new node gets the last one first, and then
// all others in their order.
func (p *process) hasDecision(seq uint64) bool {
	var list []struct{ Certificate struct{ Seq uint64 } }
	return p.get(fmt.Sprint("/v1/decisions?limit=1&from=", seq), &list) == nil && len(list) > 0 && list[0].Certificate.Seq == seq
}
