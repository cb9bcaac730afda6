package sim

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// This file has the lies by which a peer makes a node wait for something that never comes.

// trickle makes a bad peer answer requests for headers, and send one byte every 1.5 s for those types.
func trickle(b *Bad, types ...string) {
	b.host.RemoveStreamHandler("/lp2p/sync/1/zstd")
	b.host.SetStreamHandler("/lp2p/sync/1", func(st network.Stream) {
		defer st.Close()
		var r struct {
			Type    string
			Locator []chain.Hash
		}
		raw, _ := bufio.NewReader(st).ReadBytes('\n')
		_ = json.Unmarshal(raw, &r)
		if r.Type == "headers" {
			lines, _ := b.shown.RawHeadersAfter(r.Locator, 2000)
			for _, l := range lines {
				_, _ = st.Write(append(slices.Clone(l), '\n'))
			}
		}
		for slices.Contains(types, r.Type) && waits.Sleep(b.sim.t.Context(), 1500*milli) {
			if _, err := st.Write([]byte(" ")); err != nil {
				return
			}
		}
	})
}

// announce publishes compact blocks on the tip whose transactions nobody has.
func announce(v *faultyValidator, from *Bad, first, count int, pause time.Duration) func(context.Context) {
	return func(ctx context.Context) {
		c := cartel{v.sim, []*Node{v.member()}, ctx}
		txs, serial := c.own(100), 0
		txCount, root := chain.TxSummary(txs)
		send := func(count int) {
			tip := c.ledger().Tip()
			at, _ := v.sim.cfg.Chain.NextSlot(v.sim.cfg.Chain.Validators, v.address, tip.Tip.Timestamp)
			for range count {
				serial++
				h := tip.NextHeader(v.address, fmt.Sprint(from, serial), at)
				h.TxCount, h.TxRoot = txCount, root
				h.Sign(v.seed[:ed25519.SeedSize])
				from.publish(ctx, chain.NewBlock(h, txs))
			}
		}
		send(first)
		every(ctx, pause, func() { send(count) })
	}
}

// falseProposals notarizes an unknown block in a far round that the validator leads.
func falseProposals(v *faultyValidator) func(context.Context) {
	return func(ctx context.Context) {
		round := uint64(1000)
		every(ctx, 20*milli, func() {
			final := v.sim.Nodes[0].Ledger().Final()
			if final.Validators[v.address] == 0 {
				return
			}
			for round++; final.Validators.Owner(final.Seq+1+round) != v.address; round++ {
			}
			vote := chain.NewVote(v.address, final.Seq+1, round, chain.Notarize, chain.Candidate{Block: chain.Hash{1}, Height: final.Height + 1, Next: final.Validators.Hash()})
			vote.Sign(v.sim.rules.Genesis().Hash, final.Validators.Hash(), v.seed[:ed25519.SeedSize])
			_ = v.net.PublishVote(ctx, &vote)
		})
	}
}

// addStranger starts a bad peer that dials all nodes.
func (s *Sim) addStranger() *Bad {
	s.addBad(Behaviour{Name: "stranger"})
	b := s.Bad[len(s.Bad)-1]
	must(0, b.assemble(addrsOf(s.Nodes)))
	synctest.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	b.cancel, b.done, b.stops = cancel, make(chan error, 1), make(chan struct{})
	go func() { b.done <- b.run(ctx) }()
	time.Sleep(time.Second)
	return b
}

// waitingChildren publishes a compact block whose transactions never come, and then 100 children of it in each second.
func waitingChildren(v *faultyValidator) func(context.Context) {
	return func(ctx context.Context) {
		c := cartel{v.sim, []*Node{v.member()}, ctx}
		txs := c.own(100)
		for ctx.Err() == nil {
			tip := c.ledger().Tip()
			at, _ := v.sim.cfg.Chain.NextSlot(v.sim.cfg.Chain.Validators, v.address, max(nowMS(), tip.Tip.Timestamp))
			h := tip.NextHeader(v.address, "", at)
			h.TxCount, h.TxRoot = chain.TxSummary(txs)
			h.Sign(v.seed[:ed25519.SeedSize])
			v.publish(ctx, chain.NewBlock(h, txs))
			after := tip.Extend(&h)
			for i := 0; i < 5500 && waits.Sleep(ctx, 10*milli); i++ {
				child := after.NextHeader(v.address, fmt.Sprint(i), at+1)
				child.TxCount, child.TxRoot = chain.TxSummary(nil)
				child.Sign(v.seed[:ed25519.SeedSize])
				v.publish(ctx, chain.NewBlock(child, nil))
			}
		}
	}
}

// lonelyFork shows only its own branch, and claims that it is final.
type lonelyFork struct{ *fork }

func (f lonelyFork) RawHeadersAfter([]chain.Hash, int) ([][]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return headersOf(f.blocks), nil
}

func (f lonelyFork) Final() chain.Final {
	final := f.fork.Final()
	if tip := f.Tip().Tip; tip.Miner == f.bad.address {
		final.Cursor, final.Seq = tip.Cursor(), 1
	}
	return final
}

// voteLate sends a new vote of the decision that was made last.
func voteLate(ctx context.Context, v *faultyValidator) {
	final := v.ledger.Final()
	vote := chain.NewVote(v.address, max(final.Seq, 1), nowMS(), chain.Skip, chain.Candidate{})
	vote.Sign(v.sim.rules.Genesis().Hash, final.Validators.Hash(), v.seed[:ed25519.SeedSize])
	_ = v.net.PublishVote(ctx, &vote)
}
