package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// signed returns the rules of a chain, and transactions with the nonces 0 to 2.
func signed(t testing.TB) (rules *chain.Rules, txs []*chain.Transaction) {
	rules, err := chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "toy", Consensus: "pow", InitialDifficulty: 2, MaxBlockBytes: 1 << 20, MaxDataBytes: 1 << 10,
	})
	if err != nil {
		t.Fatal(err)
	}
	for nonce := range uint64(3) {
		txs = append(txs, rules.Sign(chain.Transaction{Nonce: nonce, Data: "two\nlines"}, make([]byte, 32)))
	}
	return rules, txs
}

func TestProgramsTakeTurnsAndSeeEachOthersChanges(t *testing.T) {
	rules, txs := signed(t)
	dir := t.TempDir()
	a, b := New(dir, rules), New(dir, rules)
	if first, second := a.Lock(t.Context(), 0), b.Lock(t.Context(), 0); first != nil || !errors.Is(second, ErrBusy) {
		t.Fatalf("got %v and %v", first, second)
	}
	name, err := a.Add(txs)
	err = errors.Join(err, a.Replace(name, txs[:2]), a.Prune(Mark{Nonce: 1}))
	a.Unlock()
	if err := errors.Join(err, b.Lock(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	defer b.Unlock()
	if got := b.Entries(); len(got) != 1 || got[0].ID() != txs[1].ID() {
		t.Errorf("want only nonce 1, got %v", got)
	}
}

// FuzzFiles checks that the outbox reads its files, or names the damaged one.
func FuzzFiles(f *testing.F) {
	rules, txs := signed(f)
	f.Add(txs[0].Raw(), []byte(`{"nonce":0}`))
	f.Add(txs[0].Raw()[:50], []byte(`{}`))
	f.Add([]byte{}, []byte(`{`))
	f.Fuzz(func(t *testing.T, batch, mark []byte) {
		dir := t.TempDir()
		if err := errors.Join(os.WriteFile(filepath.Join(dir, "0"+batchSuffix), batch, 0o600), os.WriteFile(filepath.Join(dir, markName), mark, 0o600)); err != nil {
			t.Fatal(err)
		}
		o := New(dir, rules)
		defer o.Unlock()
		if err := o.Lock(t.Context(), 0); err != nil && !strings.Contains(err.Error(), dir) {
			t.Errorf("the error names no file: %v", err)
		}
		for _, e := range o.Entries() {
			if !strings.Contains(string(batch), string(chain.NewTransaction(*e.Transaction).Raw())) {
				t.Errorf("%s is not in the file", e.Raw())
			}
		}
	})
}
