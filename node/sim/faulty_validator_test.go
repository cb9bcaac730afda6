package sim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// faultyValidator is a bad peer with a real finalizer, whose way of voting and whose lies can change at any time. Its
// blocks come from a cartel.
type faultyValidator struct {
	*Bad
	finalizer *finalizer.Finalizer
	voting    atomic.Pointer[voting]
	chain     *fork

	claimsWork, claimsFinal, listsIDs, answersFalsely atomic.Bool
}

func (v *faultyValidator) behaviour() Behaviour {
	v.voting.Store(&votings()[0])
	return Behaviour{
		Name: "faulty validator",
		Ledger: func(b *Bad) p2p.Ledger {
			v.Bad = b
			v.chain = &fork{Ledger: b.ledger, bad: b, body: (*chain.Block).Raw}
			return claimingLedger{v.chain, v}
		},
		Pool: func(b *Bad) p2p.Pool { return claimingPool{b.ledger.Transactions(), v} },
		Finality: func(b *Bad) p2p.Finality {
			must(0, finalizer.NoteNewKey(b.disk, dataDir, b.address))
			v.finalizer = must(finalizer.New(b.ledger, finalizer.Config{
				Signer: v, Votes: &finalizer.VoteFile{FS: b.disk, Dir: dataDir}, Store: b.ledger.Store().Finality(),
				Configured: func(peer.ID) bool { return false }, SaveEvidence: func([]finalizer.Evidence) error { return nil },
				Logger: slog.New(slog.DiscardHandler), Now: time.Now,
			}))
			return faultyFinality{v.finalizer, v}
		},
		Streams: func(b *Bad) {
			v.finalizer.SetNetwork(faultyVoter{b.net, v})
			v.serveFalseAnswers()
		},
		Run: func(ctx context.Context, _ *Bad) { _ = v.finalizer.Run(ctx) },
	}
}

// member returns the validator as a member of a cartel. It is a node that does not run.
func (v *faultyValidator) member() *Node { return &Node{sim: v.sim, id: v.id} }

func (v *faultyValidator) Address() chain.Address { return v.address }

func (v *faultyValidator) Sign(_ context.Context, message []byte) (chain.Signature, error) {
	return chain.Signature(ed25519.Sign(v.seed, message)), nil
}

// voting is a way of voting.
type voting struct {
	name    string
	answers float64                              // the share of requests for votes that it answers
	publish func(honest chain.Vote) []chain.Vote // in place of the honest vote
}

func votings() []voting {
	return []voting{
		{"honest", 1, func(v chain.Vote) []chain.Vote { return []chain.Vote{v} }},
		{"silent", 0, func(chain.Vote) []chain.Vote { return nil }},
		// The other votes reach only those peers that happen to get an answer.
		{"selective", .5, func(v chain.Vote) []chain.Vote { return []chain.Vote{v}[:(v.Seq+v.Round+uint64(len(v.Step)))%2] }},
		{"skips", 0, func(v chain.Vote) []chain.Vote {
			return []chain.Vote{chain.NewVote(v.From, v.Seq, v.Round, chain.Skip, chain.Candidate{})}
		}},
		{"equivocating", 1, func(v chain.Vote) []chain.Vote {
			other := chain.Candidate{Block: chain.Hash{1}, Height: v.Height + 1, Next: v.Next}
			return []chain.Vote{
				chain.NewVote(v.From, v.Seq, v.Round, chain.Notarize, other), v, chain.NewVote(v.From, v.Seq, v.Round, chain.Skip, chain.Candidate{}),
			}
		}},
	}
}

// faultyVoter implements finalizer.Network.
type faultyVoter struct {
	*p2p.Network
	v *faultyValidator
}

func (n faultyVoter) PublishVote(ctx context.Context, honest *chain.Vote) error {
	final := n.v.ledger.Final()
	for _, vote := range n.v.voting.Load().publish(*honest) {
		if vote != *honest && vote.Seq == final.Seq+1 {
			vote.Sign(n.v.sim.rules.Genesis().Hash, final.Validators.Hash(), n.v.seed[:ed25519.SeedSize])
		} else if vote != *honest {
			continue
		}
		_ = n.Network.PublishVote(ctx, &vote)
	}
	return nil
}

type faultyFinality struct {
	p2p.Finality
	v *faultyValidator
}

func (f faultyFinality) Answer(request []byte) ([][]byte, error) {
	if rand.Float64() >= f.v.voting.Load().answers {
		return nil, nil
	}
	return f.Finality.Answer(request)
}

// claimingLedger shows more work or a later decision than it has.
type claimingLedger struct {
	*fork
	v *faultyValidator
}

func (l claimingLedger) Tip() chain.State {
	tip := l.fork.Tip()
	if l.v.claimsWork.Load() {
		tip.Work, tip.Tip.Height = tip.Work.Add(1000), tip.Tip.Height+1000
	}
	return tip
}

func (l claimingLedger) Final() chain.Final {
	final := l.fork.Final()
	if l.v.claimsFinal.Load() {
		final.Seq, final.Height = final.Seq+500, final.Height+1000
	}
	return final
}

// RawBlock sends only the first block of the fork, and keeps the peer waiting for the others.
func (l claimingLedger) RawBlock(hash chain.Hash) ([]byte, error) {
	if b := l.find(hash); b != nil && b.Data != firstOfFork {
		<-l.v.stops
	}
	return l.fork.RawBlock(hash)
}

const firstOfFork = "first"

// showHeaders shows a fork on the tip with as many headers as the clock allows, of which only the first one is in turn.
func (v *faultyValidator) showHeaders(most int) {
	f, p := v.chain, &v.sim.cfg.Chain
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state, f.blocks = f.Ledger.Tip(), nil
	f.base = f.state.Tip.Hash
	note := firstOfFork
	at, _ := p.NextSlot(p.Validators, v.address, f.state.Tip.Timestamp)
	for ; len(f.blocks) < most && at <= nowMS(); at += p.BlockIntervalMS {
		h := f.state.NextHeader(v.address, note, at)
		h.TxCount, h.TxRoot = chain.TxSummary(nil)
		h.Sign(v.seed[:ed25519.SeedSize])
		f.blocks, f.state, note = append(f.blocks, chain.NewBlock(h, nil)), f.state.Extend(&h), ""
	}
}

// claimingPool lists transactions that do not exist.
type claimingPool struct {
	p2p.Pool
	v *faultyValidator
}

func (p claimingPool) IsEmpty() bool { return len(p.TransactionIDs(1)) == 0 }

func (p claimingPool) TransactionIDs(limit int) (ids []chain.Hash) {
	if !p.v.listsIDs.Load() {
		return p.Pool.TransactionIDs(limit)
	}
	for i := range limit {
		ids = append(ids, chain.Hash{1, byte(i), byte(i >> 8)})
	}
	return ids
}

// serveFalseAnswers answers the optional protocols: with lies while answersFalsely is set, and otherwise not at all.
func (v *faultyValidator) serveFalseAnswers() {
	var paths, addresses []string
	for _, n := range v.sim.Nodes {
		paths = append(paths, fmt.Sprintf(`%q:{"behind":2900,"hops":1}`, n.id))
		addresses = append(addresses, fmt.Sprintf("%q", addrOf(v.Machine, n.id)))
	}
	for id, answer := range map[protocol.ID]string{
		"/lp2p/clocks/1":     "{" + strings.Join(slices.Sorted(slices.Values(paths)), ",") + "}",
		"/lp2p/validators/1": `{"peers":[` + strings.Join(addresses, ",") + "]}",
		"/lp2p/adopt/1":      `{"in_force":9,"known":9}`,
		"/lp2p/rollcall/1":   fmt.Sprintf(`{"final":1000000,"from":%q,"signature":%q}`, v.sim.Nodes[0].id, chain.Signature{}),
	} {
		v.host.SetStreamHandler(id, func(st network.Stream) {
			if v.answersFalsely.Load() {
				_, _ = io.WriteString(st, answer+"\n")
			}
			_ = st.Close()
		})
	}
}

// lie is a false claim. tell makes it until ctx ends.
type lie struct {
	name string
	tell func(ctx context.Context, v *faultyValidator)
}

func lies() []lie {
	flag := func(of func(*faultyValidator) *atomic.Bool) func(context.Context, *faultyValidator) {
		return func(ctx context.Context, v *faultyValidator) {
			of(v).Store(true)
			v.net.RefreshStatuses()
			<-ctx.Done()
			of(v).Store(false)
		}
	}
	return []lie{
		{"slow-clock", feignClock(-2900 * milli)},
		{"slightly-slow-clock", feignClock(-1400 * milli)},
		{"far-clock", feignClock(time.Hour)},
		{"more-work", flag(func(v *faultyValidator) *atomic.Bool { return &v.claimsWork })},
		{"later-decision", flag(func(v *faultyValidator) *atomic.Bool { return &v.claimsFinal })},
		{"mempool-ids", flag(func(v *faultyValidator) *atomic.Bool { return &v.listsIDs })},
		{"paths-addresses-adoption-and-roll-calls", flag(func(v *faultyValidator) *atomic.Bool { return &v.answersFalsely })},
		{"withheld-blocks", func(ctx context.Context, v *faultyValidator) {
			every(ctx, time.Second, func() {
				v.showHeaders(20)
				v.net.RefreshStatuses()
			})
			v.showHeaders(0)
		}},
		{"newer-rules", func(ctx context.Context, v *faultyValidator) {
			every(ctx, time.Second, func() {
				h := v.header("")
				h.Version++
				h.Sign(v.seed[:ed25519.SeedSize])
				v.publish(ctx, chain.NewBlock(h, nil))
			})
		}},
		{"withheld-transactions", func(ctx context.Context, v *faultyValidator) {
			trickle(v.Bad, "parts", "blocks") // for the rest of the run
			waitingChildren(v)(ctx)
		}},
		{"false-proposals", func(ctx context.Context, v *faultyValidator) { falseProposals(v)(ctx) }},
		{"late-votes", func(ctx context.Context, v *faultyValidator) { every(ctx, time.Second, func() { voteLate(ctx, v) }) }},
		// A side block ends the mark of absence, so the others wait for the liar's pairs again.
		{"presence", func(ctx context.Context, v *faultyValidator) {
			c := cartel{v.sim, []*Node{v.member()}, ctx}
			every(ctx, 300*milli, func() {
				if parent, err := c.ledger().StateAt(c.ledger().Tip().Tip.PrevHash); err == nil {
					c.deliver(c.branchOn(parent, 1, stale(), "present", 0))
				}
			})
		}},
	}
}

// feignClock shows the peers another time. Blocks and votes keep the true one.
func feignClock(ahead time.Duration) func(context.Context, *faultyValidator) {
	return func(ctx context.Context, v *faultyValidator) {
		v.ahead.Store(int64(ahead))
		for _, n := range v.sim.Running() { // They would measure it within ten seconds.
			n.Network().RefreshStatuses()
		}
		<-ctx.Done()
		v.ahead.CompareAndSwap(int64(ahead), 0)
	}
}

// misbehave runs each function in a goroutine, until the returned one is called.
func (s *Sim) misbehave(all ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	for _, f := range all {
		running.Go(func() { f(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
