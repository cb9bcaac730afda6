package system_test

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// tutorialInterval is the block interval of docs/consortium.md.
const tutorialInterval = 200 * time.Millisecond

// consortium is the chain of docs/consortium.md: four organisations, each with a validator, an
// administration key and writers. All its networks start from genesis, so they take the same records.
type consortium struct {
	program        string
	rules          *chain.Rules
	genesis        string // path of the genesis file
	pairs          bool   // its networks adopt rules 2 when they start
	validators     []benchKey
	administrators [loadNodes]benchKey
	writers        [loadWriters]benchKey
	signed         [loadWriters][][]byte // by nonce; each is owned by the client of its key
}

type benchKey struct {
	private ed25519.PrivateKey
	address chain.Address
}

func newBenchKey(role string, number int) benchKey {
	seed := sha256.Sum256(fmt.Append(nil, role, number))
	private := ed25519.NewKeyFromSeed(seed[:])
	return benchKey{private, chain.AddressOf(private[ed25519.SeedSize:])}
}

func organisationName(number int) string { return []string{"north", "east", "south", "west"}[number] }

// newConsortium signs the records for a run of some duration in advance. If the nodes take more,
// the clients sign the rest during the first run.
func newConsortium(b *testing.B, d time.Duration) *consortium {
	b.Helper()
	return consortiumOf(b, program(b), d)
}

// consortiumOf is newConsortium for a program that exists.
func consortiumOf(b testing.TB, program string, d time.Duration) *consortium {
	b.Helper()
	return consortiumOfSize(b, program, d, loadNodes)
}

// underRules2 returns the same consortium, with networks that adopt rules 2 as a founded ledger does.
func (c *consortium) underRules2() *consortium {
	adopting := *c
	adopting.pairs = true
	return &adopting
}

// consortiumOfSize is consortiumOf with one validator or with loadNodes.
func consortiumOfSize(b testing.TB, program string, d time.Duration, validators int) *consortium {
	b.Helper()
	c := &consortium{program: program, genesis: filepath.Join(b.TempDir(), "genesis.json")}
	p := node.LANParams()
	p.ChainID, p.Consensus, p.InitialDifficulty, p.RetargetWindow = "union", "authority", 1, 0
	p.BlockIntervalMS, p.Timestamp = uint64(tutorialInterval.Milliseconds()), uint64(time.Now().Add(-time.Hour).UnixMilli())
	p.Reward, p.Validators, p.Organisations = 0, chain.Validators{}, map[string]chain.Address{}
	for i := range validators {
		c.validators = append(c.validators, newBenchKey("validator", i))
		p.Validators[c.validators[i].address] = 1
	}
	for i := range loadNodes {
		c.administrators[i] = newBenchKey("administrator", i)
		p.Organisations[organisationName(i)] = c.administrators[i].address
	}
	var err error
	if c.rules, err = chain.NewRules(p); err == nil {
		err = os.WriteFile(c.genesis, p.Canonical(), 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
	perSecond := 18_000.0 * loadNodes / float64(validators)
	var signers sync.WaitGroup
	for i := range loadWriters {
		c.writers[i] = newBenchKey("writer", i)
		signers.Go(func() { c.records(i, 0, int(d.Seconds()*perSecond/loadWriters)) })
	}
	signers.Wait()
	return c
}

// fileRecord returns what `lp2pnode record FILE` sends, without the signature.
func fileRecord(from chain.Address, nonce uint64) chain.Transaction {
	content := sha256.Sum256(fmt.Append(nil, from, nonce))
	return chain.Transaction{
		From: from, Nonce: nonce,
		Data: fmt.Sprintf(`{"name":"invoice-%07d.pdf","sha256":"%x","size":48213}`, nonce, content),
	}
}

// records returns count records of a writer, from a nonce on.
func (c *consortium) records(writer, nonce, count int) [][]byte {
	for key := c.writers[writer]; len(c.signed[writer]) < nonce+count; {
		t := fileRecord(key.address, uint64(len(c.signed[writer])))
		t.Signature = chain.Signature(ed25519.Sign(key.private, t.SignedBytes(c.rules.Genesis().Hash)))
		c.signed[writer] = append(c.signed[writer], chain.NewTransaction(t).Raw())
	}
	return c.signed[writer][nonce : nonce+count]
}

// fill adds blocks to the chain in dir until it has count records of the administration keys. It
// writes to the store directly, which checks no signature, so random bytes stand in for them.
func (c *consortium) fill(b *testing.B, dir string, count uint64) {
	b.Helper()
	const perBlock = 2000
	random := rand.NewChaCha8([32]byte{byte(count >> 16)})
	(&workload{rules: c.rules}).with(b, dir, func(l *ledger.Ledger) {
		state := l.Tip()
		system := sync.OnceValues(func() (chain.Account, error) { return l.Store().Account(chain.SystemAddress) })
		accounts := func(a chain.Address) (chain.Account, error) {
			if a == chain.SystemAddress { // each transaction reads it, and none changes it
				return system()
			}
			return l.Store().Account(a)
		}
		for have := state.Tip.Height * perBlock; have < count; have += perBlock {
			txs := make([]*chain.Transaction, perBlock)
			for i := range txs {
				t := fileRecord(c.administrators[i%loadNodes].address, (have+uint64(i))/loadNodes)
				_, _ = random.Read(t.Signature[:]) // never fails
				txs[i] = chain.NewTransaction(t)
			}
			producer := c.validators[state.Tip.Height%loadNodes]
			timestamp, _ := c.rules.Params.NextSlot(c.rules.Params.Validators, producer.address, state.Tip.Timestamp)
			h := state.NextHeader(producer.address, "", timestamp)
			h.TxCount, h.TxRoot = chain.TxSummary(txs)
			h.Sign(producer.private.Seed())
			block := chain.NewBlock(h, txs)
			diff, err := c.rules.Execute(block, accounts)
			_, nodes := state.History().Append(h.Hash[:])
			if state = state.Extend(&h); err == nil {
				err = l.Store().Commit(store.Batch{
					Put:   []store.NewBlock{{Block: block, Work: state.Work, Seen: time.Now()}},
					Apply: []store.ConnectedBlock{{Block: block, Diff: diff, Nodes: nodes}},
				})
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
}

// consortiumNetwork is the running validators of a consortium. It implements loadTarget.
type consortiumNetwork struct {
	b     testing.TB
	nodes []*process
}

// start starts the validators with default settings, and admits the writers. If template is not
// empty, each node gets a copy of that data directory.
func (c *consortium) start(b testing.TB, template string, args ...string) *consortiumNetwork {
	b.Helper()
	n := &consortiumNetwork{b: b}
	var addrs []string
	for i, key := range c.validators {
		p := &process{&nodetest.Process{
			Program: []string{c.program}, Dir: c.dataDir(b, template, key),
			Args: append([]string{"--genesis", c.genesis, "--mine-empty=false"}, args...),
		}, b, organisationName(i)}
		if i > 0 {
			p.Args = append(p.Args, "--bootstrap", strings.Join(addrs, ","))
		}
		p.run()
		n.nodes, addrs = append(n.nodes, p), append(addrs, p.Addr())
	}
	for _, p := range n.nodes {
		p.await("all peers", func() bool { return p.status().Peers == len(n.nodes)-1 })
	}
	if c.pairs {
		c.adopt(n)
	}
	var orders []chain.Hash
	for i, key := range c.writers {
		administrator, api := c.administrators[i%loadNodes], n.nodes[i%len(n.nodes)].API
		account, err := api.Account(b.Context(), administrator.address)
		if err != nil {
			b.Fatal(err)
		}
		data := chain.AddWriterOrder(c.rules.SignWriterRequest(organisationName(i%loadNodes), key.private.Seed()))
		order := c.rules.Sign(chain.Transaction{To: chain.SystemAddress, Nonce: account.NextNonce, Data: data}, administrator.private.Seed())
		if _, err := api.Submit(b.Context(), order); err != nil {
			b.Fatal(err)
		}
		orders = append(orders, order.ID())
	}
	for _, p := range n.nodes {
		for _, id := range orders[loadWriters-loadNodes:] {
			p.await("final admissions", func() bool {
				s, err := p.API.Transaction(b.Context(), id)
				return err == nil && s.Included != nil && s.Included.Final
			})
		}
	}
	return n
}

// adopt puts rules 2 in force.
func (c *consortium) adopt(n *consortiumNetwork) {
	n.b.Helper()
	signatures := map[chain.Address]chain.Signature{}
	for _, key := range c.validators {
		signatures[key.address] = chain.Signature(ed25519.Sign(key.private, c.rules.AdoptionBytes(chain.PairRules, c.rules.Params.Validators)))
	}
	order := c.rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: chain.AdoptOrder(chain.PairRules, signatures)}, c.validators[0].private.Seed())
	if _, err := n.nodes[0].API.Submit(n.b.Context(), order); err != nil {
		n.b.Fatal(err)
	}
	for _, p := range n.nodes {
		p.await("rules 2", func() bool {
			s, err := p.API.Status(n.b.Context())
			return err == nil && s.Rules == chain.PairRules
		})
	}
}

func (c *consortium) dataDir(b testing.TB, template string, key benchKey) string {
	b.Helper()
	dir := b.TempDir()
	if template != "" {
		if err := cmp.Or(os.CopyFS(dir, os.DirFS(template)), syncFiles(dir)); err != nil {
			b.Fatal(err)
		}
	}
	private, err := crypto.UnmarshalEd25519PrivateKey(key.private)
	if err != nil {
		b.Fatal(err)
	}
	raw, err := crypto.MarshalPrivateKey(private)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "node.key"), base64.StdEncoding.AppendEncode(nil, raw), 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
	return dir
}

// syncFiles writes the files below dir to disk. Otherwise the system would do so during a run.
func syncFiles(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// remove ends the nodes and frees their disk space.
func (n *consortiumNetwork) remove() {
	for _, p := range n.nodes {
		p.Kill()
		if err := os.RemoveAll(p.Dir); err != nil {
			n.b.Error(err)
		}
	}
}

// processorTime returns what all nodes have used.
func (n *consortiumNetwork) processorTime() (sum time.Duration) {
	for _, p := range n.nodes {
		sum += processorTimeOf(n.b, p.PID())
	}
	return sum
}

func (n *consortiumNetwork) size() int { return len(n.nodes) }

func (n *consortiumNetwork) endpoint(node int) (string, int) {
	return n.nodes[node].host(), n.nodes[node].PID()
}

func (*consortiumNetwork) encode(host string, records [][]byte) ([]byte, [][]byte) {
	if len(records) == 1 {
		return request(host, "POST", "/v1/transactions", records[0]), records
	}
	raw := request(host, "POST", "/v1/transactions/batch", bytes.Join(records, []byte("\n")))
	return bytes.Replace(raw, []byte("application/json"), []byte("application/x-ndjson"), 1), records
}

func (*consortiumNetwork) judge(status int, body []byte) (busy bool, err error) {
	busy = bytes.Contains(body, []byte(`"status":429`))
	if at := bytes.Index(body, []byte(`"problem"`)); !busy && (status > http.StatusAccepted || at >= 0) {
		err = fmt.Errorf("status %d: %.300s", status, body[max(at, 0):])
	}
	return busy, err
}

func (n *consortiumNetwork) finalHeight(node int) (uint64, error) {
	var status struct{ Final chain.Cursor }
	err := n.nodes[node].get("/v1/status", &status)
	return status.Final.Height, err
}

func (n *consortiumNetwork) count(from, to uint64) (count int, err error) {
	headers, err := n.nodes[0].API.Headers(n.b.Context(), from+1, int(to-from))
	for _, h := range headers {
		count += int(h.TxCount)
	}
	return count, err
}

func (n *consortiumNetwork) transactions(height uint64) (txs [][]byte, err error) {
	raw, err := n.nodes[0].API.Raw(n.b.Context(), fmt.Sprint("/v1/blocks/", height), nil)
	if err != nil {
		return nil, err
	}
	_, list, err := chain.SplitBlock(raw)
	for _, tx := range chain.RawTransactions(list) {
		txs = append(txs, tx)
	}
	return txs, err
}
