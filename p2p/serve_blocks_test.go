package p2p

import (
	"bufio"
	"bytes"
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// rawLedger can only read the bytes of blocks. Any other method, such as Has, which decodes a header, panics.
type rawLedger struct {
	Ledger
	read func(chain.Hash) ([]byte, error)
}

func (l rawLedger) RawBlock(hash chain.Hash) ([]byte, error) { return l.read(hash) }

func TestAnswerEndsAtTheFirstBlockThatIsUnknownOrDamaged(t *testing.T) {
	m := chainOf(t, testRules(t, "one"), 3, "a")
	stored := realLedger(t, m)
	first, second, wrong, damaged, unknown := m.best[1], m.best[2], chain.Hash{1}, chain.Hash{2}, chain.Hash{3}
	faults := map[chain.Hash]error{wrong: store.ErrWrongRow, damaged: store.ErrDamaged}
	s := &server{n: &Network{ledger: rawLedger{read: func(hash chain.Hash) ([]byte, error) {
		if err := faults[hash]; err != nil {
			return nil, err
		}
		return stored.RawBlock(hash)
	}}}}
	for name, row := range map[string]struct {
		asked  []chain.Hash
		served int
		err    error
	}{
		"stored blocks":    {[]chain.Hash{second, first}, 2, nil},
		"an unknown block": {[]chain.Hash{first, unknown, second}, 1, nil},
		"a wrong row":      {[]chain.Hash{first, wrong, second}, 1, store.ErrWrongRow},
		"a damaged table":  {[]chain.Hash{damaged, first}, 0, store.ErrDamaged},
	} {
		var got, want bytes.Buffer
		for _, hash := range row.asked[:row.served] {
			want.Write(m.blocks[hash].Raw())
			want.WriteByte('\n')
		}
		a := &answer{out: bufio.NewWriter(&got)}
		if err := s.answer(a, blocksRequest{Hashes: row.asked}); !errors.Is(err, row.err) {
			t.Errorf("%s: want the error %v, got %v", name, row.err, err)
		}
		if err := a.out.Flush(); err != nil || got.String() != want.String() {
			t.Errorf("%s: want\n%s\ngot\n%s, %v", name, &want, &got, err)
		}
	}
}
