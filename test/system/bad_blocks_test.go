package system_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func protocolID(s string) protocol.ID { return protocol.ID(s) }

// badBlock makes one kind of bad block.
type badBlock struct {
	what string
	make func(w *attacker) []byte
}

// attacker makes bad blocks. It has a funded key and a replica of the chain.
type attacker struct {
	r    *replica
	key  ed25519.PrivateKey
	self string
}

// good returns a valid block.
func (w *attacker) good(txs ...any) object { return mine(w.r.child(w.self, txs...)) }

// with changes a field before mining, so that the proof of work is valid for the wrong value.
func (w *attacker) with(field string, value any) []byte {
	b := w.r.child(w.self)
	b[field] = value
	return canon(mine(b))
}

// edit changes the text of a valid block after mining.
func (w *attacker) edit(from, to string) []byte {
	raw := string(canon(w.good()))
	if !strings.Contains(raw, from) {
		panic("nothing to edit: " + from)
	}
	return []byte(strings.Replace(raw, from, to, 1))
}

// withTxs returns a mined block with these transactions.
func (w *attacker) withTxs(txs ...any) []byte { return canon(w.good(txs...)) }

func (w *attacker) tx(fields object) object { return transfer(w.key, w.r.genesis, fields) }

// spoil changes a field of a signed transaction.
func spoil(tx object, field string, value any) object {
	tx = without(tx)
	tx[field] = value
	return tx
}

// zeros is a hash that no block has.
const zeros = "0000000000000000000000000000000000000000000000000000000000000000"

// malformedBlocks break the form of a block.
func malformedBlocks() []badBlock {
	return []badBlock{
		{"not JSON", func(w *attacker) []byte { return []byte("blocks, please") }},
		{"white space", func(w *attacker) []byte { return w.edit(`,"miner"`, `, "miner"`) }},
		{"trailing newline", func(w *attacker) []byte { return append(canon(w.good()), '\n') }},
		{"byte order mark", func(w *attacker) []byte { return append([]byte("\xef\xbb\xbf"), canon(w.good())...) }},
		{"fields out of order", func(w *attacker) []byte {
			raw := w.edit(`,"version":1`, ``)
			return append([]byte(`{"version":1,`), raw[1:]...)
		}},
		{"duplicate field", func(w *attacker) []byte { return w.edit(`,"version":1`, `,"version":1,"version":1`) }},
		{"unknown field", func(w *attacker) []byte { return w.edit(`,"version":1`, `,"version":1,"zeal":1`) }},
		{"missing field", func(w *attacker) []byte { return w.edit(`,"version":1`, ``) }},
		{"null for transactions", func(w *attacker) []byte { return w.edit(`"transactions":[]`, `"transactions":null`) }},
		{"integer as string", func(w *attacker) []byte { return w.edit(`"version":1`, `"version":"1"`) }},
		{"fraction", func(w *attacker) []byte { return w.edit(`"version":1`, `"version":1.0`) }},
		{"exponent", func(w *attacker) []byte { return w.edit(`"version":1`, `"version":1e0`) }},
		{"negative", func(w *attacker) []byte { return w.edit(`"tx_count":0`, `"tx_count":-0`) }},
		{"leading zero", func(w *attacker) []byte { return w.edit(`"version":1`, `"version":01`) }},
		{"integer above 2^53-1", func(w *attacker) []byte { return canon(mineFrom(w.r.child(w.self), 1<<53)) }},
		{"needless escape", func(w *attacker) []byte { return w.edit(`from a`, `\u0066rom a`) }},
		{"lone surrogate", func(w *attacker) []byte { return w.edit(`from a`, `\ud800`) }},
		{"bytes that are not UTF-8", func(w *attacker) []byte { return w.edit(`from a`, "\xff") }},
		{"upper-case hex", func(w *attacker) []byte {
			b := w.good()
			b["history_root"] = strings.ToUpper(b["history_root"].(string))
			return canon(b)
		}},
	}
}

// blocksAgainstHeaderRules break a rule that can be checked with the header alone.
func blocksAgainstHeaderRules() []badBlock {
	return []badBlock{
		{"another version", func(w *attacker) []byte { return w.with("version", 2) }},
		{"note too long", func(w *attacker) []byte { return w.with("data", strings.Repeat("x", 257)) }},
		{"wrong hash", func(w *attacker) []byte {
			b := w.good()
			b["hash"] = zeros
			return canon(b)
		}},
		{"no work", func(w *attacker) []byte {
			b := w.r.child(w.self)
			seal := sealOf(b)
			for nonce := uint64(0); ; nonce++ {
				if hash := hashOf(seal, nonce); !hasWork(hash, number(b, "difficulty")) {
					b["nonce"], b["hash"] = nonce, hex.EncodeToString(hash)
					return canon(b)
				}
			}
		}},
		{"difficulty below the rule", func(w *attacker) []byte { return w.with("difficulty", 1) }},
		{"difficulty 0", func(w *attacker) []byte { return w.with("difficulty", 0) }},
		{"height skipped", func(w *attacker) []byte { return w.with("height", number(w.r.tip(), "height")+2) }},
		{"height 0", func(w *attacker) []byte { return w.with("height", 0) }},
		{"unknown parent", func(w *attacker) []byte { return w.with("prev_hash", zeros) }},
		{"timestamp of the parent", func(w *attacker) []byte {
			b := w.r.child(w.self)
			b["timestamp"] = w.r.tip()["timestamp"]
			b["difficulty"] = w.r.difficulty(number(b, "timestamp"))
			return canon(mine(b))
		}},
		{"an hour ahead", func(w *attacker) []byte {
			b := w.r.child(w.self)
			b["timestamp"] = uint64(time.Now().Add(time.Hour).UnixMilli())
			b["difficulty"] = w.r.difficulty(number(b, "timestamp"))
			return canon(mine(b))
		}},
		{"wrong history_root", func(w *attacker) []byte { return w.with("history_root", zeros) }},
		{"wrong tx_root", func(w *attacker) []byte { return w.with("tx_root", zeros) }},
		{"wrong tx_count", func(w *attacker) []byte { return w.with("tx_count", 1) }},
		{"no miner", func(w *attacker) []byte { return w.with("miner", "") }},
		{"miner is not an address", func(w *attacker) []byte { return w.with("miner", "Qm"+w.self[2:]) }},
	}
}

// blocksAgainstBodyRules have invalid transactions or other content.
func blocksAgainstBodyRules() []badBlock {
	return []badBlock{
		{"changed after signing", func(w *attacker) []byte { return w.withTxs(spoil(w.tx(object{"data": "a"}), "data", "b")) }},
		{"signed for another chain", func(w *attacker) []byte { return w.withTxs(transfer(w.key, zeros, object{"data": "a"})) }},
		{"signed by another key", func(w *attacker) []byte {
			_, other, _ := ed25519.GenerateKey(nil)
			tx := transfer(other, w.r.genesis, object{"from": w.self})
			return w.withTxs(tx)
		}},
		{"amount without a receiver", func(w *attacker) []byte { return w.withTxs(w.tx(object{"amount": 1})) }},
		{"data too long", func(w *attacker) []byte { return w.withTxs(w.tx(object{"data": strings.Repeat("x", 4097)})) }},
		{"junk for transactions", func(w *attacker) []byte {
			junk := json.RawMessage("[" + strings.Repeat("{},", 60000) + "{}]")
			b := w.r.child(w.self)
			b["transactions"], b["tx_count"] = junk, 60001
			return canon(mine(b))
		}},
		{"deep nesting", func(w *attacker) []byte {
			b := w.r.child(w.self)
			b["transactions"] = json.RawMessage(strings.Repeat("[", 50000) + strings.Repeat("]", 50000))
			return canon(mine(b))
		}},
		{"too large", func(w *attacker) []byte {
			var txs []any
			for i := range 60 {
				txs = append(txs, w.tx(object{"nonce": i, "data": strings.Repeat("x", 4000)}))
			}
			return w.withTxs(txs...)
		}},
		{"an empty object", func(w *attacker) []byte { return []byte("{}") }},
		{"a list", func(w *attacker) []byte { return append(append([]byte{'['}, canon(w.good())...), ']') }},
	}
}

// unexecutableBlocks break only rules that need the accounts. A node relays a block before it
// executes it (protocol §8).
func unexecutableBlocks() []badBlock {
	return []badBlock{
		{"nonce skipped", func(w *attacker) []byte { return w.withTxs(w.tx(object{"nonce": 1})) }},
		{"the same transaction twice", func(w *attacker) []byte { return w.withTxs(w.tx(nil), w.tx(nil)) }},
		{"overdraft", func(w *attacker) []byte { return w.withTxs(w.tx(object{"amount": int64(1 << 40), "to": w.self})) }},
		{"overdraft by the fee", func(w *attacker) []byte { return w.withTxs(w.tx(object{"fee": int64(1 << 40)})) }},
		{"amount and fee overflow", func(w *attacker) []byte {
			return w.withTxs(w.tx(object{"amount": uint64(1)<<53 - 1, "fee": uint64(1)<<53 - 1, "to": w.self}))
		}},
	}
}

// listener collects the blocks that the node relays.
type listener struct {
	mu     sync.Mutex
	blocks [][]byte // guarded by mu
	added  chan struct{}
}

func listen(ctx context.Context, s *protocolPeer) *listener {
	l := &listener{added: make(chan struct{}, 1)}
	go func() {
		for {
			raw, err := s.nextBlock(ctx)
			if err != nil {
				return
			}
			l.mu.Lock()
			l.blocks = append(l.blocks, raw)
			l.mu.Unlock()
			select {
			case l.added <- struct{}{}:
			default:
			}
		}
	}()
	return l
}

// has reports whether the node has relayed a block in either form.
func (l *listener) has(raw []byte) bool {
	compacted, _, _ := compact(raw)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, block := range l.blocks {
		if bytes.Equal(block, raw) || bytes.Equal(block, compacted) {
			return true
		}
	}
	return false
}

func (l *listener) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	limit := time.NewTimer(30 * time.Second)
	defer limit.Stop()
	for !ok() {
		select {
		case <-l.added:
		case <-limit.C:
			t.Fatalf("%s was not relayed", what)
		}
	}
}

// TestSecondImplementationAgrees verifies the chain of a running node with a second
// implementation of the protocol, and publishes every kind of bad block in both forms. The node
// accepts only the valid one, and relays it whole.
func TestSecondImplementationAgrees(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Run("whole", func(t *testing.T) { testBadBlocks(t, (*protocolPeer).publishWhole) })
	t.Run("compact", func(t *testing.T) { testBadBlocks(t, (*protocolPeer).publish) })
}

func testBadBlocks(t *testing.T, publish func(*protocolPeer, []byte)) {
	seed := bytes.Repeat([]byte{7}, ed25519.SeedSize)
	key := ed25519.NewKeyFromSeed(seed)
	self := address(key.Public().(ed25519.PublicKey))
	genesis := fastGenesis(t, map[string]any{"initial_difficulty": 3000, "allocations": map[string]any{self: 1000}})
	node := start(t, "node", "--genesis", genesis, "--max-hashrate", "3000")
	params := paramsOf(t, genesis)

	watcher := newProtocolPeer(t, newReplica(t, params), node.Addr())
	topic := listen(t.Context(), watcher)
	node.await("three blocks", func() bool { return node.status().Height >= 3 })
	watcher.follow()
	if got, want := watcher.r.genesis, node.status().Genesis; got != want {
		t.Fatalf("genesis: got %s as computed, want %s as on the node", got, want)
	}
	topic.await(t, "a block of the node", func() bool {
		topic.mu.Lock()
		defer topic.mu.Unlock()
		return len(topic.blocks) > 0
	})

	var bad []sent
	unexecutable := len(unexecutableBlocks())
	for i, kind := range slices.Concat(unexecutableBlocks(), malformedBlocks(), blocksAgainstHeaderRules(), blocksAgainstBodyRules()) {
		s := newProtocolPeer(t, newReplica(t, params), node.Addr())
		s.follow()
		raw := kind.make(&attacker{r: s.r, key: key, self: self})
		publish(s, raw)
		bad = append(bad, sent{kind.what, raw, i < unexecutable})
	}
	if len(bad) < 30 {
		t.Fatalf("got only %d kinds of bad blocks", len(bad))
	}

	good := newProtocolPeer(t, newReplica(t, params), node.Addr())
	good.follow()
	w := &attacker{r: good.r, key: key, self: self}
	block := canon(w.good(w.tx(object{"amount": 10, "fee": 1, "to": self, "data": "good"})))
	publish(good, block)
	hash := parse(t, block)["hash"].(string)
	node.await("the valid block", func() bool { return node.get("/v1/blocks/"+hash, nil) == nil })
	topic.await(t, "the valid block", func() bool { return topic.has(block) })

	for _, b := range bad {
		b.requireRefused(t, node, topic)
	}
	last := newProtocolPeer(t, newReplica(t, params), node.Addr())
	before := node.status().Height
	node.await("more blocks", func() bool { return node.status().Height > before })
	last.follow()
	t.Logf("%d kinds of bad blocks refused, chain of %d blocks verified", len(bad), len(last.r.blocks))
}

// sent is a bad block that was published.
type sent struct {
	what     string
	raw      []byte
	mayRelay bool
}

// requireRefused fails if the node accepted or relayed the block.
func (b sent) requireRefused(t *testing.T, node *process, topic *listener) {
	t.Helper()
	if !b.mayRelay && topic.has(b.raw) {
		t.Errorf("%s: relayed", b.what)
	}
	var o object
	if json.Unmarshal(b.raw, &o) != nil || o["hash"] == nil {
		return
	}
	if b.mayRelay { // if the node mined a sibling first, it keeps this block as a side branch, unexecuted
		var best struct{ Hash string }
		if node.get(fmt.Sprintf("/v1/blocks/%d", number(parse(t, b.raw), "height")), &best) == nil && best.Hash == o["hash"] {
			t.Errorf("%s: on the best chain", b.what)
		}
		return
	}
	if err := node.get(fmt.Sprintf("/v1/blocks/%v", o["hash"]), nil); err == nil && b.what != "wrong hash" {
		if accepted(t, node, fmt.Sprint(o["hash"]), b.raw) {
			t.Errorf("%s: accepted", b.what)
		}
	}
}

// accepted reports whether the node stores exactly these bytes under a hash. A changed copy
// may have the hash of a valid block.
func accepted(t *testing.T, node *process, hash string, raw []byte) bool {
	t.Helper()
	var kept json.RawMessage
	if err := node.get("/v1/blocks/"+hash, &kept); err != nil {
		return false
	}
	return bytes.Equal(kept, raw)
}
