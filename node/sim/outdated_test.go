package sim

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// newerChain is a chain that validators with another program have made and finalized.
type newerChain struct {
	blocks      []*chain.Block // by height
	tip         chain.State
	certificate *chain.Certificate
}

// newerPeer serves a newerChain once it has one. It implements p2p.Ledger and p2p.Finality.
type newerPeer struct {
	p2p.Ledger
	shown atomic.Pointer[newerChain]
}

func (p *newerPeer) Tip() chain.State {
	if c := p.shown.Load(); c != nil {
		return c.tip
	}
	return p.Ledger.Tip()
}

func (p *newerPeer) Final() chain.Final {
	if c := p.shown.Load(); c != nil {
		return chain.Final{Cursor: c.tip.Final, Seq: 1}
	}
	return p.Ledger.Final()
}

func (p *newerPeer) Has(hash chain.Hash) (bool, error) {
	_, err := p.RawBlock(hash)
	return err == nil, nil
}

func (p *newerPeer) RawBlock(hash chain.Hash) ([]byte, error) {
	if c := p.shown.Load(); c != nil {
		if i := slices.IndexFunc(c.blocks, func(b *chain.Block) bool { return b.Hash == hash }); i >= 0 {
			return c.blocks[i].Raw(), nil
		}
	}
	return p.Ledger.RawBlock(hash)
}

func (p *newerPeer) RawHeadersAfter(locator []chain.Hash, limit int) (headers [][]byte, err error) {
	c := p.shown.Load()
	if c == nil {
		return p.Ledger.RawHeadersAfter(locator, limit)
	}
	for _, b := range c.blocks[1:] {
		headers = append(headers, b.Header.Canonical())
		if slices.Contains(locator, b.Hash) {
			headers = nil
		}
	}
	return headers, nil
}

func (p *newerPeer) Answer(raw []byte) ([][]byte, error) {
	request, err := finality.ParseRequest(raw)
	if c := p.shown.Load(); c != nil && err == nil {
		return finality.Decisions(request, nil, c.certificate), nil
	}
	return nil, nil
}

func (*newerPeer) AddVote(peer.ID, []byte) error                          { return nil }
func (*newerPeer) AddMissedVote(peer.ID, []byte) error                    { return nil }
func (*newerPeer) AwaitsTrusted() string                                  { return "" }
func (*newerPeer) CatchUp(context.Context, peer.ID, uint64, chain.Cursor) {}

// lateUpgrade is a validator that produces blocks alone, and whose only peer is a newerPeer.
type lateUpgrade struct {
	*Sim
	old  *Node
	peer newerPeer
	keys map[chain.Address][]byte // of all validators
}

func newLateUpgrade(t *testing.T) *lateUpgrade {
	u, cfg := &lateUpgrade{keys: map[chain.Address][]byte{}}, scheduleConfig(time.Second)
	cfg.Nodes, cfg.Validators, cfg.Log = 1, 3, slog.LevelError+1
	cfg.Bad = []Behaviour{{
		Ledger: func(b *Bad) p2p.Ledger {
			u.peer.Ledger = b.ledger
			return &u.peer
		},
		Finality: func(*Bad) p2p.Finality { return &u.peer },
	}}
	u.Sim = New(t, cfg)
	u.old = u.Nodes[0]
	for _, number := range []int64{0, 1, 2, firstBad} {
		key, id, err := identity(cfg.Seed, number)
		u.keys[chain.Address(id.String())] = must(must(key, err).Raw())[:32]
	}
	time.Sleep(time.Minute)
	return u
}

// blockChange changes a header before it is signed, and returns the transactions of its block.
type blockChange func(*chain.Rules, *chain.Header) []*chain.Transaction

// newChain returns a certified chain of 50 blocks, of which the tenth is changed unless change is nil.
func (u *lateUpgrade) newChain(change blockChange) *newerChain {
	p, c := u.rules.Params, &newerChain{blocks: []*chain.Block{u.rules.Genesis()}, tip: u.rules.GenesisState()}
	for slot := uint64(1); slot <= 50; slot++ {
		var txs []*chain.Transaction
		h := c.tip.NextHeader(p.Validators.Owner(slot), "newer", p.SlotStart(slot))
		if slot == 10 && change != nil {
			txs = change(u.rules, &h)
		}
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Sign(u.keys[h.Miner])
		c.blocks, c.tip = append(c.blocks, chain.NewBlock(h, txs)), c.tip.Extend(&h)
	}
	c.tip.Final = c.tip.Tip.Cursor()
	c.certificate = &chain.Certificate{
		Block: c.tip.Tip.Hash, Height: c.tip.Tip.Height, Next: p.Validators.Hash(), Seq: 1, Signatures: map[chain.Address]chain.Signature{},
	}
	for address, key := range u.keys {
		v := chain.NewVote(address, 1, 0, chain.Finalize, c.certificate.Candidate())
		v.Sign(u.rules.Genesis().Hash, p.Validators.Hash(), key)
		c.certificate.Signatures[address] = v.Signature
	}
	delete(c.certificate.Signatures, u.old.address())
	return c
}

func laterVersion(_ *chain.Rules, h *chain.Header) []*chain.Transaction {
	h.Version++
	return nil
}

func TestOutdatedNodeStopsAndAsksForAnUpgrade(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for name, change := range map[string]blockChange{
		"a later version": laterVersion,
		"an unknown order": func(r *chain.Rules, _ *chain.Header) []*chain.Transaction {
			return []*chain.Transaction{r.Sign(chain.Transaction{To: chain.SystemAddress, Data: `{"rules":99}`}, make([]byte, 32))}
		},
		"a block between slots": func(_ *chain.Rules, h *chain.Header) []*chain.Transaction {
			h.Timestamp += 7
			return nil
		},
		"another producer": func(r *chain.Rules, h *chain.Header) []*chain.Transaction {
			h.Miner = r.Params.Validators.Owner(h.Height + 1)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newLateUpgrade(t)
				n := u.old
				u.peer.shown.Store(u.newChain(change))
				u.await("a node that knows that it is outdated", 15*time.Second, func() bool { return n.Network().Outdated() != nil })
				time.Sleep(time.Second)
				made := n.Node.Miner().State().Blocks
				time.Sleep(5 * time.Minute)
				if more := n.Node.Miner().State().Blocks - made; more > 0 {
					t.Errorf("want no more blocks, got %d", more)
				}
				if bans := n.Network().Bans(); len(bans) > 0 || len(n.Network().NodesAndReaders()) == 0 {
					t.Errorf("want the peer connected, got the bans %+v", bans)
				}
				problems := slices.DeleteFunc(n.Node.Checks(), func(c node.Check) bool { return c.OK })
				if len(problems) != 1 || problems[0].Code != "needs_upgrade" {
					t.Errorf("want only the advice to upgrade, got %+v", problems)
				}
				if slices.ContainsFunc(n.finality().Validators, func(v node.Validator) bool { return v.Missing != "" }) {
					t.Errorf("want no validator called missing, got %+v", n.finality().Validators)
				}
				if code, _ := n.Node.Behind(t.Context()); code != "needs_upgrade" {
					t.Errorf("want a node that knows why it is behind, got %q", code)
				}
				if err := n.Node.SubmitTransaction(t.Context(), u.sign(unsignedRecord(1, "late"))); !errors.Is(err, chain.ErrWritesPaused) {
					t.Errorf("want a record refused, got %v", err)
				}
			})
		})
	}
}

func TestOnePeerCannotMakeANodeOutdated(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for name, forge := range map[string]func(good, newer *newerChain) *newerChain{
		"too few signatures": func(_, newer *newerChain) *newerChain {
			for address := range newer.certificate.Signatures {
				delete(newer.certificate.Signatures, address)
				break
			}
			return newer
		},
		"the certificate of another chain": func(good, newer *newerChain) *newerChain {
			newer.certificate = good.certificate
			return newer
		},
		"a block that is not linked": func(good, newer *newerChain) *newerChain {
			good.blocks[10] = newer.blocks[10]
			return good
		},
		"an edited version": func(good, _ *newerChain) *newerChain {
			good.blocks[10].Version++
			return good
		},
		"a damaged signature": func(good, _ *newerChain) *newerChain {
			good.blocks[1].Signature[0]++
			good.blocks[1] = chain.NewBlock(good.blocks[1].Header, nil)
			return good
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newLateUpgrade(t)
				u.peer.shown.Store(forge(u.newChain(nil), u.newChain(laterVersion)))
				time.Sleep(2 * time.Minute)
				if err := u.old.Network().Outdated(); err != nil {
					t.Errorf("the peer has stopped the node with %v", err)
				}
				made := u.old.Node.Miner().State().Blocks
				u.await("another block", time.Minute, func() bool { return u.old.Node.Miner().State().Blocks > made })
			})
		})
	}
}
