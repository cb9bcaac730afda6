package audit_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// memoryNode is a real node in memory and in virtual time, whose API is called without a network. It
// finalizes each submission at once and makes no other blocks, so idle time costs nothing. Many histories
// share one, each with its own keys and name.
type memoryNode struct {
	*node.Node
	api         http.Handler
	away        atomic.Bool
	isUndecided atomic.Bool // new blocks do not become final
	hasEnded    bool        // the validator has voted for the end
	serial      int         // of the last key or name
	orders      uint64      // that the administrator has sent

	mu    sync.Mutex
	mined []mined // since the present history began; guarded by mu
}

// mined is a transaction with the time of its block.
type mined struct {
	*chain.Transaction
	at time.Time
	on *memoryNode
}

const (
	organisation  = "north"
	administrator = writer
)

func newMemoryNode(t testing.TB, chainID string) *memoryNode {
	cfg := nodetest.Config()
	cfg.Params = chain.Params{
		BlockIntervalMS: 1000, ChainID: chainID, Consensus: "pow", InitialDifficulty: 1, MaxBlockBytes: 1 << 20, MaxDataBytes: 4096,
		Timestamp:     uint64(time.Now().Add(-time.Minute).UnixMilli()),
		Validators:    chain.Validators{address(validator): 1},
		Organisations: map[string]chain.Address{organisation: address(administrator)},
	}
	cfg.NodeSigner = ed25519.NewKeyFromSeed(seed(validator))
	cfg.Mine = true // or else a node without peers says that it is behind
	cfg.Reach = false
	n := nodetest.Open(t, cfg)
	return &memoryNode{Node: n, api: api.New(n, api.Config{})}
}

func (n *memoryNode) client() *client.Client {
	c := client.New("http://localhost")
	c.HTTP = &http.Client{Transport: n}
	return c
}

func (n *memoryNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.away.Load() || r.URL.Path == "/v1/events" { // without events, a client polls
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	r = r.Clone(r.Context())
	r.RemoteAddr = "127.0.0.1:1"
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	n.api.ServeHTTP(w, r)
	if r.Method == http.MethodPost {
		n.settle()
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// settle puts the pool into a block, and finalizes the block after it, to which receipts lead.
func (n *memoryNode) settle() {
	n.mu.Lock()
	defer n.mu.Unlock()
	var b *chain.Block
	for more := true; more; more = len(b.Transactions) > 0 {
		template, _, err := n.Ledger().Template(address(validator), "")
		check(err)
		template.Hash = template.ComputeHash()
		b = chain.NewBlock(template.Header, template.Transactions)
		check(n.SubmitBlock(context.Background(), b))
		for _, tx := range b.Transactions {
			n.mined = append(n.mined, mined{tx, time.UnixMilli(int64(b.Timestamp)), n})
		}
	}
	if n.isUndecided.Load() {
		return
	}
	final := n.Ledger().Final()
	var decision chain.Handover
	next := final.Validators
	if n.hasEnded {
		next = chain.Validators{address(validator): 1, ending.Address: 1}
		decision.Validators = next
	}
	c := &chain.Certificate{Block: b.Hash, Height: b.Height, Next: next.Hash(), Seq: final.Seq + 1}
	vote := chain.NewVote(address(validator), c.Seq, 0, chain.Finalize, c.Candidate())
	vote.Sign(n.Rules().Genesis().Hash, final.Validators.Hash(), seed(validator))
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	decision.Certificate = c
	check(n.Ledger().Finality().Finalize(decision))
}

// end lets the validator end the ledger.
func (n *memoryNode) end() {
	tx := n.Rules().Sign(chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(ending.Address, 1)}, seed(validator))
	check(n.SubmitTransaction(context.Background(), must(n.Rules().DecodeTransaction(tx.Raw()))))
	n.hasEnded = true
	n.settle()
}

// takeMined returns the transactions since the last call.
func (n *memoryNode) takeMined() []mined {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.mined
	n.mined = nil
	return all
}

func (n *memoryNode) order(data string) {
	tx := n.Rules().Sign(chain.Transaction{To: chain.SystemAddress, Data: data, Nonce: n.orders}, seed(administrator))
	n.orders++
	check(n.SubmitTransaction(context.Background(), must(n.Rules().DecodeTransaction(tx.Raw()))))
	n.settle()
}

func (n *memoryNode) newName() string {
	n.serial++
	return fmt.Sprint("log-", n.Rules().Params.ChainID, "-", n.serial)
}

// newWriter returns a new key of the organisation.
func (n *memoryNode) newWriter() ed25519.PrivateKey {
	secret := sha256.Sum256([]byte(n.newName()))
	key := ed25519.NewKeyFromSeed(secret[:])
	n.admit(key)
	return key
}

func (n *memoryNode) admit(key ed25519.PrivateKey) {
	n.order(chain.AddWriterOrder(n.Rules().SignWriterRequest(organisation, key.Seed())))
}
