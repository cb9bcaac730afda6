package system_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// This file writes the history of a consortium without running its nodes. All signatures are real, and each pair of
// blocks has a certificate, so the result passes lp2pnode chain verify.

// pastLoad describes the history of a ledger.
type pastLoad struct {
	pairs   int
	records int           // in each pair
	every   time.Duration // between two pairs
}

// subjectEvery is how many records of a writer there are for each one with a subject.
const subjectEvery = 100

// withHistory lets the consortium's chain begin early enough for a load, and returns a data directory without a key
// that has it.
func (c *consortium) withHistory(t testing.TB, dir string, load pastLoad) string {
	t.Helper()
	c.beginAt(t, time.Now().Add(-time.Duration(load.pairs)*load.every-3*time.Second)) // The first block waits for a slot.
	c.addHistory(t, dir, load)
	return dir
}

// beginAt gives the chain another time of genesis.
func (c *consortium) beginAt(t testing.TB, genesis time.Time) {
	t.Helper()
	p := c.rules.Params
	p.Timestamp = uint64(genesis.UnixMilli())
	if err := os.WriteFile(c.genesis, p.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	c.rules = rulesOf(t, c.genesis)
}

// addHistory adds pairs to the chain of a stopped node, or to a new one. On a new chain, the first pair adopts rules 2
// and admits the writers.
func (c *consortium) addHistory(t testing.TB, dir string, load pastLoad) {
	t.Helper()
	lock, err := store.LockDir(dir, unsyncedFS{vfs.Default})
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := os.WriteFile(filepath.Join(dir, node.GenesisFile), c.rules.Params.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(lock, c.rules, store.Options{CacheBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	w, err := newHistoryWriter(c, st)
	for made := 0; made < load.pairs && err == nil; made++ {
		err = w.addPair(load)
	}
	if err := errors.Join(err, st.Close()); err != nil {
		t.Fatal(err)
	}
}

// historyWriter acts for all validators and writers of a consortium.
type historyWriter struct {
	*consortium
	store    *store.Store
	state    chain.State
	seq      uint64 // of the last decision
	accounts map[chain.Address]chain.Account
	keys     map[chain.Address]ed25519.PrivateKey // of the validators
}

func newHistoryWriter(c *consortium, st *store.Store) (*historyWriter, error) {
	w := &historyWriter{consortium: c, store: st, accounts: map[chain.Address]chain.Account{}, keys: map[chain.Address]ed25519.PrivateKey{}}
	for _, key := range c.validators {
		w.keys[key.address] = key.private
	}
	last, err := st.Finality().LastDecision()
	if err == nil {
		w.seq = last.After().Seq
	} else if !errors.Is(err, store.ErrNotFound) {
		return nil, err
	}
	tip, err := st.Tip()
	w.state = tip
	return w, err
}

func (w *historyWriter) account(a chain.Address) (chain.Account, error) {
	if account, known := w.accounts[a]; known {
		return account, nil
	}
	account, err := w.store.Account(a)
	w.accounts[a] = account
	return account, err
}

func (w *historyWriter) addPair(load pastLoad) error {
	p, tip := &w.rules.Params, w.state.Tip
	timestamp := tip.Timestamp + max(uint64(load.every.Milliseconds()), 2) - 1
	producer := p.Validators.PairOwner(tip.Height + 1)
	txs, err := w.nextRecords(load.records)
	if tip.Height == 0 { // Rules 1 apply to the first block.
		timestamp, _ = p.NextSlot(p.Validators, producer, tip.Timestamp)
		txs = w.firstOrders()
	}
	var batch store.Batch
	err = cmp.Or(err, w.addBlock(&batch, producer, timestamp, txs), w.addBlock(&batch, producer, timestamp+1, nil))
	if err == nil {
		err = w.store.Commit(batch)
	}
	if err == nil {
		err = w.store.Commit(store.Batch{Decision: w.decide()})
	}
	return err
}

func (w *historyWriter) firstOrders() []*chain.Transaction {
	signatures := map[chain.Address]chain.Signature{}
	for address, key := range w.keys {
		signatures[address] = chain.Signature(ed25519.Sign(key, w.rules.AdoptionBytes(chain.PairRules, w.rules.Params.Validators)))
	}
	adoption := chain.Transaction{To: chain.SystemAddress, Data: chain.AdoptOrder(chain.PairRules, signatures)}
	orders := []*chain.Transaction{w.rules.Sign(adoption, w.validators[0].private.Seed())}
	for i, key := range w.writers {
		data := chain.AddWriterOrder(w.rules.SignWriterRequest(organisationName(i%loadNodes), key.private.Seed()))
		admission := chain.Transaction{To: chain.SystemAddress, Nonce: uint64(i / loadNodes), Data: data}
		orders = append(orders, w.rules.Sign(admission, w.administrators[i%loadNodes].private.Seed()))
	}
	return orders
}

// nextRecords returns records of one writer. The organisations take turns.
func (w *historyWriter) nextRecords(count int) ([]*chain.Transaction, error) {
	key := w.writers[w.seq%loadNodes]
	account, err := w.account(key.address)
	txs := make([]*chain.Transaction, count)
	for i := range txs {
		t := pastRecord(key.address, account.Nonce+uint64(i))
		t.Signature = chain.Signature(ed25519.Sign(key.private, t.SignedBytes(w.rules.Genesis().Hash)))
		txs[i] = chain.NewTransaction(t)
	}
	return txs, err
}

// pastRecord is fileRecord, with a subject now and then.
func pastRecord(from chain.Address, nonce uint64) chain.Transaction {
	t := fileRecord(from, nonce)
	if nonce%subjectEvery == 0 {
		t.Data = fmt.Sprintf(`{"file":%s,"subject":"case-%d","type":%q}`, t.Data, nonce/subjectEvery, record.SubjectType)
	}
	return t
}

func (w *historyWriter) addBlock(batch *store.Batch, producer chain.Address, timestamp uint64, txs []*chain.Transaction) error {
	h := w.state.NextHeader(producer, "", timestamp)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	h.Signature = chain.Signature(ed25519.Sign(w.keys[producer], h.Hash[:]))
	block := chain.NewBlock(h, txs)
	diff, err := w.rules.Execute(block, w.account)
	for _, change := range diff {
		w.accounts[change.Address] = change.New
	}
	_, nodes := w.state.History().Append(h.Hash[:])
	w.state = w.state.Extend(&h)
	batch.Put = append(batch.Put, store.NewBlock{Block: block, Work: w.state.Work, Seen: time.UnixMilli(int64(timestamp))})
	batch.Apply = append(batch.Apply, store.ConnectedBlock{Block: block, Diff: diff, Nodes: nodes})
	return err
}

// decide returns the next decision, in which a quorum finalizes the tip.
func (w *historyWriter) decide() *chain.Handover {
	w.seq++
	validators := w.rules.Params.Validators
	c := &chain.Certificate{Block: w.state.Tip.Hash, Height: w.state.Tip.Height, Next: validators.Hash(), Seq: w.seq, Signatures: map[chain.Address]chain.Signature{}}
	vote := chain.NewVote("", c.Seq, c.Round, chain.Finalize, c.Candidate())
	signed := vote.SignedBytes(w.rules.Genesis().Hash, c.Next)
	for i := w.seq; !validators.HasQuorum(c.Power(validators)); i++ {
		key := w.validators[i%uint64(len(w.validators))]
		c.Signatures[key.address] = chain.Signature(ed25519.Sign(key.private, signed))
	}
	return &chain.Handover{Certificate: c, Validators: validators}
}

// unsyncedFS leaves it to the system when files reach the disk. A sync for each block would take most of the time.
type unsyncedFS struct{ vfs.FS }

func (f unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(f.FS.Create(name, category))
}

func (f unsyncedFS) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(f.FS.ReuseForWrite(old, name, category))
}

type unsyncedFile struct{ vfs.File }

func unsynced(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{file}, nil
}

func (unsyncedFile) Sync() error                { return nil }
func (unsyncedFile) SyncData() error            { return nil }
func (unsyncedFile) SyncTo(int64) (bool, error) { return false, nil }

func TestGeneratedHistoryIsValid(t *testing.T) {
	tier.Need(t, tier.Processes)
	c := consortiumOf(t, "lp2pnode", 0)
	load := pastLoad{pairs: 10, records: 3, every: time.Second}
	dir := c.withHistory(t, t.TempDir(), load)
	c.addHistory(t, dir, load)
	if out := command(t, "chain", "verify", "--data-dir", dir); !strings.Contains(out, "40") {
		t.Errorf("want 40 valid blocks, got %q", out)
	}
}
