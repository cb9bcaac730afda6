package sim

import (
	"bufio"
	"context"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// fillDownlink lets another program download at a node's machine until ctx ends.
func (s *Sim) fillDownlink(ctx context.Context, n *Node) {
	const port = 80
	server := s.addMachine(DSL50(0))
	listener := must(server.Listen(port))
	defer listener.Close()
	receiver := must(n.Machine.Dial(ctx, netip.AddrPortFrom(server.Addr(), port)))
	sender := must(listener.Accept())
	context.AfterFunc(ctx, func() {
		_ = sender.Close()
		_ = receiver.Close()
	})
	go func() {
		chunk := make([]byte, 16<<10)
		for {
			if _, err := sender.Write(chunk); err != nil {
				return
			}
		}
	}()
	go func() { _, _ = io.Copy(io.Discard, receiver) }()
}

// sendPartsSlowly answers each request for the transactions of a block without end, at 600 bytes a second. That is above
// the floor, so the node has no reason to give up.
func (b *Bad) sendPartsSlowly() {
	b.serveSync(func(st network.Stream) {
		defer st.Close()
		request, _ := bufio.NewReader(st).ReadString('\n')
		if !strings.Contains(request, `"type":"parts"`) {
			if answer := b.answer(request); len(answer) > 1 {
				_, _ = st.Write(answer)
			}
			return
		}
		tx, _ := unsignedRecord(1, strings.Repeat("x", 90_000))
		line := append(slices.Clone(chain.NewTransaction(tx).Raw()), '\n')
		for {
			for part := range slices.Chunk(line, 600) {
				if _, err := st.Write(part); err != nil || !waits.Sleep(b.sim.t.Context(), time.Second) {
					return
				}
			}
		}
	})
}

// Other programs fill the links of three honest validators, so that these pause for a block that is on its way. The
// fourth validator never finishes sending its block, and keeps the tip young with an empty pair every two minutes.
func TestSlowSenderCannotProlongThePauseOfProducers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	t.Run(string(pairRules), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { recordBesideSlowSender(t, pairRules, 2000) })
	})
	t.Run(string(slotRules), func(t *testing.T) {
		tier.Need(t, tier.Long)
		synctest.Test(t, func(t *testing.T) { recordBesideSlowSender(t, slotRules, 4000) })
	})
}

func recordBesideSlowSender(t *testing.T, mode rulesMode, kbitsPerSecond float64) {
	l := newMixedLedger(t, mode, 4, 1, false, func(cfg *Config) {
		cfg.Lean = true
		cfg.Latencies = simnet.Latencies{{10 * milli}}
		cfg.Bandwidth = func(int) simnet.Bandwidth { return kbits(kbitsPerSecond) }
	})
	downloads, endDownloads := context.WithCancel(t.Context())
	defer func() {
		endDownloads()
		for _, n := range l.Nodes {
			n.Machine.ResetConnections() // Network.Close would wait for full ones on a mutex, which stops virtual time.
		}
		time.Sleep(milli)
	}()
	for _, n := range l.Nodes {
		l.fillDownlink(downloads, n)
	}
	time.Sleep(30 * time.Second)

	faulty := l.faulty[0]
	faulty.sendPartsSlowly()
	renewTip := func(ctx context.Context) {
		c := cartel{l.Sim, l.members(), ctx}
		every(ctx, 2*time.Minute, func() { c.gossip(c.members[0], c.branch(2, stale(), "", 0)) })
	}
	defer l.misbehave(announce(faulty, faulty.Bad, 1, 1, 5*time.Second), renewTip)()
	time.Sleep(20 * time.Second)

	// The limit is the longest pause and the period that follows it.
	limit := 8 * (10*time.Second + 4*l.cfg.Chain.BlockInterval())
	var longest time.Duration
	for i := range tier.Size(2, 6, 6) {
		n := l.Nodes[i%len(l.Nodes)]
		began := time.Now()
		l.awaitReceipt(n, l.Record(n.Index), limit)
		longest = max(longest, time.Since(began))
		time.Sleep(15 * time.Second) // so that the next record meets a pause that has just begun
	}
	l.logf("the longest wait was %v, of at most %v", longest, limit)
	if longest < limit/2 {
		t.Error("the producers have not paused, so the test shows nothing")
	}
}
