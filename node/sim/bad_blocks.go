package sim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// violation makes blocks that break one rule and no other.
type violation struct {
	rule chain.Rule
	make func(b *Bad, note string) *chain.Block
}

// violations returns a violation of every rule that a gossiped block with a known parent can break.
// The genesis must allocate fullBalance to fullAccount.
func violations() []violation {
	header := func(rule chain.Rule, change func(*Bad, *chain.Header)) violation {
		return violation{rule, func(b *Bad, note string) *chain.Block {
			h := b.header(note)
			change(b, &h)
			simnet.Grind(&h, 0)
			return chain.NewBlock(h, nil)
		}}
	}
	proof := func(rule chain.Rule, change func(*chain.Header)) violation {
		return violation{rule, func(b *Bad, note string) *chain.Block {
			h := seal(b.header(note)).Header
			change(&h)
			return chain.NewBlock(h, nil)
		}}
	}
	transaction := func(rule chain.Rule, change func(*Bad, *chain.Transaction)) violation {
		return violation{rule, func(b *Bad, note string) *chain.Block {
			t, key := b.record(note)
			change(b, &t)
			return seal(b.header(note), b.sim.sign(t, key))
		}}
	}
	return []violation{
		transaction(chain.RuleForm, func(_ *Bad, t *chain.Transaction) { t.To = "nobody" }),
		header(chain.RuleVersion, func(_ *Bad, h *chain.Header) { h.Version = chain.Version + 1 }),
		header(chain.RuleData, func(_ *Bad, h *chain.Header) { h.Data = fmt.Sprintf("%*s", chain.MaxNoteBytes+1, h.Data) }),
		header(chain.RuleMiner, func(_ *Bad, h *chain.Header) { h.Miner = "" }),
		proof(chain.RuleHash, func(h *chain.Header) { h.Nonce++ }),
		proof(chain.RuleWork, func(h *chain.Header) { h.Difficulty = 1 << 50; h.Hash = h.ComputeHash() }),
		header(chain.RuleTxCount, func(_ *Bad, h *chain.Header) { h.TxCount = 1 }),
		header(chain.RuleTxRoot, func(b *Bad, h *chain.Header) { h.TxRoot = b.randomHash() }),
		header(chain.RuleHeight, func(_ *Bad, h *chain.Header) { h.Height++ }),
		header(chain.RuleTimestamp, func(b *Bad, h *chain.Header) { h.Timestamp = b.ledger.Tip().Tip.Timestamp }),
		header(chain.RuleHistoryRoot, func(b *Bad, h *chain.Header) { h.HistoryRoot = b.randomHash() }),
		header(chain.RuleDifficulty, func(_ *Bad, h *chain.Header) { h.Difficulty++ }),
		{chain.RuleSignature, func(b *Bad, note string) *chain.Block {
			return seal(b.header(note), badSignature(b.sim.sign(b.record(note))))
		}},
		transaction(chain.RuleNonce, func(_ *Bad, t *chain.Transaction) { t.Nonce = 5 }),
		transaction(chain.RuleBalance, func(b *Bad, t *chain.Transaction) { t.Amount, t.To = 1, b.address }),
		header(chain.RuleOverflow, func(_ *Bad, h *chain.Header) { h.Miner = fullAccount() }),
	}
}

// badSignature returns a copy of a transaction with a wrong signature.
func badSignature(tx *chain.Transaction) *chain.Transaction {
	t := *tx
	t.Signature[0] ^= 1
	return chain.NewTransaction(t)
}

// fullAccount returns an account whose balance cannot grow, if the genesis allocates
// fullBalance to it.
func fullAccount() chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey))
}

const fullBalance = canonical.MaxInteger

// BadBlocks publishes perSecond blocks a second. Each breaks another rule.
func BadBlocks(perSecond int) Behaviour {
	return Behaviour{Name: "bad blocks of each rule", Run: func(ctx context.Context, b *Bad) {
		list, count := violations(), b.Number
		every(ctx, time.Second/time.Duration(perSecond), func() {
			block := list[count%len(list)].make(b, fmt.Sprint(b.Number, count))
			count++
			b.publish(ctx, block)
		})
	}}
}

// Incomplete publishes valid blocks, each with a record that no node has. Every second peer
// never sends the record. The others send it, but they announced the block with a wrong short
// id.
func Incomplete() Behaviour {
	type last = atomic.Pointer[chain.Block]
	var blocks sync.Map // the last block of each peer
	lastOf := func(b *Bad) *last {
		p, _ := blocks.LoadOrStore(b, new(last))
		return p.(*last)
	}
	return Behaviour{
		Name: "blocks without their transactions",
		Streams: func(b *Bad) {
			b.serveSync(func(st network.Stream) {
				if block := lastOf(b).Load(); block != nil && b.Number%2 == 1 {
					b.respond(st, correct, append(block.Transactions[0].Raw(), '\n'))
				} else {
					b.respond(st, silent, nil)
				}
			})
		},
		Run: func(ctx context.Context, b *Bad) {
			count := 0
			every(ctx, 4*time.Second, func() {
				count++
				note := fmt.Sprint(b.Number, count)
				block := seal(b.header(note), b.sim.sign(b.record(note)))
				lastOf(b).Store(block)
				message := string(block.Compact())
				if b.Number%2 == 1 {
					at := strings.Index(message, `"tx_ids":"`) + len(`"tx_ids":"`)
					message = message[:at] + "000000000000" + message[at+12:]
				}
				for _, p := range b.host.Network().Peers() {
					b.write(ctx, p, gossipProtocol, string(framed(rpcMessage("blocks", message))))
				}
			})
		},
	}
}

// Orphans publishes perSecond blocks a second with unknown parents and as little work as
// possible. Every tenth is large.
func Orphans(perSecond int) Behaviour {
	return Behaviour{Name: "orphan floods", Run: func(ctx context.Context, b *Bad) {
		count := 0
		every(ctx, time.Second/time.Duration(perSecond), func() {
			h := b.header(fmt.Sprint(b.Number, count))
			h.PrevHash, h.Difficulty, h.Height = b.randomHash(), 1, h.Height+2
			var txs []*chain.Transaction
			if count++; count%10 == 0 {
				txs = append(txs, b.sim.sign(b.record(string(make([]byte, b.sim.cfg.Chain.MaxDataBytes/8))))) // U+0000 takes six bytes
			}
			b.publish(ctx, seal(h, txs...))
		})
	}}
}

// Futures publishes perSecond valid blocks a second that are too far ahead of every clock.
func Futures(perSecond int) Behaviour {
	return Behaviour{Name: "future floods", Run: func(ctx context.Context, b *Bad) {
		count := 0
		every(ctx, time.Second/time.Duration(perSecond), func() {
			count++
			ahead := b.sim.cfg.Chain.MaxAheadMS() + 5000 + uint64(count%300)*1000
			tip := b.ledger.Tip()
			b.publish(ctx, seal(tip.NextHeader(b.address, fmt.Sprint(b.Number, count), uint64(time.Now().UnixMilli())+ahead)))
		})
	}}
}

// Transactions publishes perSecond records a second without a fee, total in all, each of a new
// sender. Every second peer signs one in twenty wrongly. The flood starts after 70 s, so that
// a test can measure the memory before it.
func Transactions(perSecond, total int) Behaviour {
	return Behaviour{Name: "transaction floods", Run: func(ctx context.Context, b *Bad) {
		if !waits.Sleep(ctx, 70*time.Second) {
			return
		}
		for count := range total {
			if !waits.Sleep(ctx, time.Second/time.Duration(perSecond)) {
				return
			}
			tx := b.sim.sign(b.record(fmt.Sprint(b.Number, count)))
			if b.Number%2 == 1 && count%20 == 0 {
				tx = badSignature(tx)
			}
			b.publishTransactions(ctx, tx)
		}
	}}
}

// censor is a pool that accepts no transaction. It puts those from gossip into received.
type censor struct {
	p2p.Pool
	received chan *chain.Transaction
}

// AddEach implements p2p.Pool.
func (c censor) AddEach(src chain.Source, txs []*chain.Transaction) (ready []bool, errs []error) {
	ready, errs = make([]bool, len(txs)), make([]error, len(txs))
	for i, tx := range txs {
		ready[i], errs[i] = c.AddTransaction(src, tx)
	}
	return ready, errs
}

// AddTransaction implements p2p.Pool.
func (c censor) AddTransaction(src chain.Source, tx *chain.Transaction) (bool, error) {
	if src.Origin == chain.FromGossip {
		select {
		case c.received <- tx:
		default:
		}
	}
	return false, chain.ErrPolicy
}

// Censors tries to keep the transactions of others out of the chain. It fills its share of
// every pool with its own records, perSecond a second and total in all. Then it sends each
// transaction that it receives to its subscribers before honest peers do, and they refuse it.
// If a node treated later copies as known, it would never get the transaction.
func Censors(perSecond, total int) Behaviour {
	return Behaviour{
		Name: "transactions behind bursts",
		Pool: func(b *Bad) p2p.Pool { return censor{b.pool, make(chan *chain.Transaction, 100)} },
		Run: func(ctx context.Context, b *Bad) {
			for next, sent := time.After(0), 0; ; {
				select {
				case tx := <-b.pool.(censor).received:
					b.publishTransactions(ctx, tx)
				case <-next:
					var burst []*chain.Transaction
					for range min(perSecond, total-sent) {
						burst = append(burst, b.sim.sign(b.record(fmt.Sprint(b.Number))))
					}
					b.publishTransactions(ctx, burst...)
					sent += len(burst)
					next = time.After(time.Second)
				case <-ctx.Done():
					return
				}
			}
		},
	}
}

// publishTransactions sends transactions to all nodes that have subscribed to this peer.
func (b *Bad) publishTransactions(ctx context.Context, txs ...*chain.Transaction) {
	for _, tx := range txs {
		b.net.PublishTransaction(tx)
	}
}
