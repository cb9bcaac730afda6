package audit_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// The keys of the tests.
const (
	validator = iota + 1
	writer
	stranger
)

func seed(key byte) []byte { return bytes.Repeat([]byte{key}, 32) }

func address(key byte) chain.Address { return chain.AddressOf(ed25519.NewKeyFromSeed(seed(key))[32:]) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(err error) { must(0, err) }

// day returns midnight of a day in March 2026.
func day(n int) time.Time { return time.Date(2026, 3, n, 0, 0, 0, 0, time.UTC) }

// days returns the period from the beginning of one day to the end of another.
func days(first, last int) audit.Period {
	return audit.Period{Since: day(first), Until: day(last + 1).Add(-time.Millisecond)}
}

// ledger is a chain whose only validator makes blocks at the times that a test chooses, which lets a
// test span months.
type ledger struct {
	rules  *chain.Rules
	state  chain.State
	hashes [][]byte
	nonces map[byte]uint64
}

func newLedger(consensus string) *ledger {
	p := chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 1000, ChainID: "union", Consensus: consensus,
		InitialDifficulty: 1, MaxBlockBytes: 100_000, MaxDataBytes: 4096, Timestamp: uint64(day(-30).UnixMilli()),
	}
	if p.HasSchedule() {
		p.Validators = chain.Validators{address(validator): 1}
	}
	return ledgerOf(p)
}

func ledgerOf(p chain.Params) *ledger {
	rules := must(chain.NewRules(p))
	return &ledger{rules, rules.GenesisState(), [][]byte{rules.Genesis().Hash[:]}, map[byte]uint64{}}
}

func (l *ledger) extend(at time.Time, txs ...*chain.Transaction) *chain.Block {
	h := l.state.NextHeader(address(validator), "", max(uint64(at.UnixMilli()), l.state.Tip.Timestamp+1000))
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	if h.Hash = h.ComputeHash(); l.rules.Params.HasSchedule() {
		h.Sign(seed(validator))
	}
	l.state, l.hashes = l.state.Extend(&h), append(l.hashes, h.Hash[:])
	return chain.NewBlock(h, txs)
}

// send puts the next transaction of a key into a block, and returns its final receipt.
func (l *ledger) send(key byte, at time.Time, data string) *chain.Receipt {
	b := l.extend(at, l.rules.Sign(chain.Transaction{Data: data, Nonce: l.nonces[key]}, seed(key)))
	l.nonces[key]++
	history := must(merkle.EntryProof(l.hashes, b.Height))
	tip := l.extend(at)
	r := must(chain.NewReceipt(b, 0, tip.Header, history))
	if validators := l.rules.Params.Validators; validators != nil {
		c := chain.Certificate{Block: tip.Hash, Height: tip.Height, Next: validators.Hash(), Seq: tip.Height}
		vote := chain.NewVote(address(validator), c.Seq, 0, chain.Finalize, c.Candidate())
		vote.Sign(l.rules.Genesis().Hash, validators.Hash(), seed(validator))
		c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
		r.Finality = &chain.Proof{Certificate: c}
	}
	return r
}

// offline returns the options of an auditor who has only the genesis file, and demands the writer's key.
func (l *ledger) offline() job.VerifyOptions {
	return job.VerifyOptions{Genesis: l.rules, From: address(writer)}
}

func write(path string, content []byte) {
	check(os.MkdirAll(filepath.Dir(path), 0o700))
	check(os.WriteFile(path, content, 0o600))
}

// expect checks the result of a verdict, and the codes of all its findings in their order.
func expect(t *testing.T, v audit.Verdict, result record.Result, codes ...record.Code) {
	t.Helper()
	var got []record.Code
	for _, f := range v.Findings {
		got = append(got, f.Code)
	}
	if v.Result != result || !slices.Equal(slices.Compact(got), codes) || v.Code != append(codes, record.CodeValid)[0] {
		t.Fatalf("want %s with %v, got %s (%s): %s\n%+v", result, codes, v.Result, v.Code, v.Summary, v.Findings)
	}
}

func want[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("want %v, got %v", want, got)
	}
}

func wantError(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("want the error %v, got %v", target, err)
	}
}
