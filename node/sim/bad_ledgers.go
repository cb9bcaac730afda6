package sim

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// falseWork is a ledger that claims more work than its chain has.
type falseWork struct{ *ledger.Ledger }

// Tip implements p2p.Ledger.
func (l falseWork) Tip() chain.State {
	tip := l.Ledger.Tip()
	tip.Work = tip.Work.Add(1 << 50)
	return tip
}

// FalseWork claims work that no header proves.
func FalseWork() Behaviour {
	return Behaviour{Name: "false work in status", Ledger: func(b *Bad) p2p.Ledger { return falseWork{b.ledger} }}
}

// WrongTime has a clock that is ahead.
func WrongTime(ahead time.Duration) Behaviour {
	return Behaviour{Name: "wrong time in status", Ahead: ahead, Unlisted: true}
}

// endless is a ledger whose chain forks at genesis. It generates headers with almost no work
// on request, without end.
type endless struct {
	falseWork
	bad *Bad

	mu     sync.Mutex
	states map[chain.Hash]chain.State // after the last header of an answer; guarded by mu
}

// RawHeadersAfter implements p2p.Ledger.
func (l *endless) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	const maxStates = 1000
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.bad.sim.rules.GenesisState()
	if known, ok := l.states[locator[0]]; ok {
		at = known
	}
	var headers [][]byte
	for now := uint64(time.Now().UnixMilli()); len(headers) < limit; {
		h := lowWork(at, l.bad.address)
		if h.Timestamp > now {
			break
		}
		headers, at = append(headers, h.Canonical()), at.Extend(&h)
	}
	if len(l.states) >= maxStates {
		clear(l.states)
	}
	l.states[at.Tip.Hash] = at
	return headers, nil
}

// lowWork returns the next header of a chain with as little work as the difficulty rule
// allows. Its timestamp keeps a difficulty of 1, or is so late that the difficulty falls to a
// millionth. It names a transaction that nobody has, because nodes would otherwise have the
// whole block, and rightly adopt this chain once it has the most work.
func lowWork(s chain.State, miner chain.Address) chain.Header {
	params := s.Rules().Params
	h := s.NextHeader(miner, "", s.Tip.Timestamp+params.BlockIntervalMS/2+1)
	if h.Difficulty > 1 {
		h = s.NextHeader(miner, "", s.Tip.Timestamp+80*params.MaxAheadMS())
	}
	h.TxCount = 1
	h.TxRoot = chain.Hash{1}
	simnet.Grind(&h, 0)
	return h
}

// EndlessHeaders claims much work and sends an endless chain of headers with little work. Its
// bandwidth is half a megabit per second.
func EndlessHeaders() Behaviour {
	return Behaviour{
		Name: "endless headers of low work", Up: 5e5,
		Ledger: func(b *Bad) p2p.Ledger {
			return &endless{falseWork: falseWork{b.ledger}, bad: b, states: map[chain.Hash]chain.State{}}
		},
	}
}

// fork is a ledger with a branch of its own on top of the best chain, whose headers have
// the most work.
type fork struct {
	*ledger.Ledger
	bad  *Bad
	next func(s chain.State, i int) *chain.Block // returns block i of the branch
	body func(*chain.Block) []byte               // response for a block of the branch; nil: none

	mu     sync.Mutex
	base   chain.Hash     // guarded by mu
	blocks []*chain.Block // guarded by mu
	state  chain.State    // after the last of them; guarded by mu
}

// grow makes a new branch if the tip has changed.
func (f *fork) grow() {
	const length = 4
	tip := f.Ledger.Tip()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.base == tip.Tip.Hash {
		return
	}
	f.base, f.blocks, f.state = tip.Tip.Hash, nil, tip
	for i := range length {
		block := f.next(f.state, i)
		f.blocks = append(f.blocks, block)
		if f.state.VerifyHeader(&block.Header) != nil { // no block can follow it
			f.state.Work = f.state.Work.Add(block.Difficulty)
			return
		}
		f.state = f.state.Extend(&block.Header)
	}
}

// valid returns the next block of a valid branch. It has a record, because no node asks for an empty block.
func (f *fork) valid(s chain.State, _ int) *chain.Block {
	return seal(s.NextHeader(f.bad.address, "", s.Tip.Timestamp+1), f.bad.sim.sign(f.bad.record("")))
}

// Tip implements p2p.Ledger.
func (f *fork) Tip() chain.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	if tip := f.Ledger.Tip(); f.state.Work.Cmp(tip.Work) <= 0 {
		return tip
	}
	return f.state
}

func (f *fork) find(hash chain.Hash) *chain.Block {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := indexOf(f.blocks, hash); i >= 0 {
		return f.blocks[i]
	}
	return nil
}

func indexOf(blocks []*chain.Block, hash chain.Hash) int {
	return slices.IndexFunc(blocks, func(b *chain.Block) bool { return b.Hash == hash })
}

// Has implements p2p.Ledger.
func (f *fork) Has(hash chain.Hash) (bool, error) {
	if f.find(hash) != nil {
		return f.body != nil, nil
	}
	return f.Ledger.Has(hash)
}

// RawBlock implements p2p.Ledger.
func (f *fork) RawBlock(hash chain.Hash) ([]byte, error) {
	if block := f.find(hash); block != nil && f.body != nil {
		return f.body(block), nil
	}
	return f.Ledger.RawBlock(hash)
}

// RawHeadersAfter implements p2p.Ledger.
func (f *fork) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	f.mu.Lock()
	branch, base := f.blocks, f.base
	f.mu.Unlock()
	for _, hash := range locator {
		if i := indexOf(branch, hash); i >= 0 {
			return headersOf(branch[i+1:]), nil
		}
	}
	headers, err := f.Ledger.RawHeadersAfter(locator, limit)
	if err != nil || len(headers)+len(branch) > limit || f.Ledger.Tip().Tip.Hash != base {
		return headers, err
	}
	return append(headers, headersOf(branch)...), nil
}

func headersOf(blocks []*chain.Block) [][]byte {
	var raw [][]byte
	for _, block := range blocks {
		raw = append(raw, block.Canonical())
	}
	return raw
}

// forking returns a behaviour whose ledger is a fork, modified by change.
func forking(name string, change func(*fork)) Behaviour {
	return Behaviour{
		Name: name,
		Ledger: func(b *Bad) p2p.Ledger {
			f := &fork{Ledger: b.ledger, bad: b}
			f.next = f.valid
			change(f)
			return f
		},
		Run: func(ctx context.Context, b *Bad) { every(ctx, time.Second, b.shown.(*fork).grow) },
	}
}

// Withheld sends headers with the most work, but not their blocks.
func Withheld() Behaviour { return forking("withheld bodies", func(*fork) {}) }

// BadHeaders sends headers of which the last one breaks a rule. Each peer starts with another
// rule.
func BadHeaders() Behaviour {
	return forking("headers that break rules", func(f *fork) {
		list := slices.DeleteFunc(violations(), func(br violation) bool {
			return slices.Contains([]chain.Rule{
				chain.RuleForm, chain.RuleTxCount, chain.RuleTxRoot, chain.RuleSignature, chain.RuleNonce, chain.RuleBalance, chain.RuleOverflow,
			}, br.rule) // these need the transactions
		})
		count := f.bad.Number
		f.next = func(chain.State, int) *chain.Block {
			count++
			return list[count%len(list)].make(f.bad, fmt.Sprint(count))
		}
	})
}

// BadBodies sends valid headers and wrong blocks. Each peer sends another kind of wrong block.
func BadBodies() Behaviour {
	return forking("invalid bodies", func(f *fork) {
		b := f.bad
		f.body = func(block *chain.Block) []byte { return block.Raw() }
		with := func(tx func(i int) *chain.Transaction) func(chain.State, int) *chain.Block {
			return func(s chain.State, i int) *chain.Block {
				return seal(s.NextHeader(b.address, "", s.Tip.Timestamp+1), tx(i))
			}
		}
		switch b.Number % 5 {
		case 0: // another block
			f.body = func(*chain.Block) []byte { return b.sim.rules.Genesis().Raw() }
		case 1: // half of the block
			f.body = func(block *chain.Block) []byte { return block.Raw()[:len(block.Raw())/2] }
		case 2: // too large
			f.body = func(*chain.Block) []byte { return make([]byte, 2*b.sim.cfg.Chain.MaxBlockBytes) }
		case 3: // a wrong signature in the first block
			f.next = with(func(i int) *chain.Transaction {
				tx := b.sim.sign(b.record(""))
				if i == 0 {
					tx = badSignature(tx)
				}
				return tx
			})
		case 4: // a wrong nonce, which only execution finds
			f.next = with(func(int) *chain.Transaction {
				t, key := b.record("")
				t.Nonce = 7
				return b.sim.sign(t, key)
			})
		}
	})
}

// stuckAtGenesis is a ledger whose chain never grows.
type stuckAtGenesis struct {
	p2p.Ledger
	genesis chain.State
	noSync  bool // reports paused writes, so that the peer does not sync
}

// Tip implements p2p.Ledger.
func (l stuckAtGenesis) Tip() chain.State { return l.genesis }

// AddBlocks implements p2p.Ledger.
func (stuckAtGenesis) AddBlocks(chain.Source, ...*chain.Block) (int, error) {
	return 0, chain.ErrPolicy
}

// CheckBlock implements p2p.Ledger.
func (stuckAtGenesis) CheckBlock(chain.Source, *chain.Block) error { return chain.ErrPolicy }

// WritesPaused implements p2p.Ledger.
func (l stuckAtGenesis) WritesPaused() error {
	if l.noSync {
		return chain.ErrWritesPaused
	}
	return nil
}

// Eclipse dials only the first node, sends it no block and forwards nothing. If all peers of a
// node do this, the node is cut off.
func Eclipse() Behaviour {
	return Behaviour{
		Name: "eclipse of one node", DialsFirstNode: true, Unlisted: true,
		Ledger: func(b *Bad) p2p.Ledger { return stuckAtGenesis{Ledger: b.ledger, genesis: b.sim.rules.GenesisState()} },
		Streams: func(b *Bad) {
			for _, id := range gossipProtocols() {
				b.host.SetStreamHandler(id, func(st network.Stream) { _ = st.Reset() })
			}
		},
	}
}
