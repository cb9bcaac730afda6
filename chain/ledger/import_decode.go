package ledger

import (
	"errors"
	"fmt"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
)

// blockLine is a line of an import, and the result of decoding it.
type blockLine struct {
	number uint64
	raw    []byte
	block  *chain.Block // nil if it is stored already
	err    error
}

// decodeWindow decodes lines on all processors, with their signatures checked.
func (d importer) decodeWindow(lines []blockLine) *window {
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	for rest := lines; len(rest) > 0; {
		group := firstGroup(rest)
		rest = rest[len(group):]
		g.Go(func() error {
			d.decodeGroup(group)
			return nil
		})
	}
	_ = g.Wait() // each line has its own error
	w := &window{}
	for _, line := range lines {
		switch {
		case line.err != nil:
			w.err = fmt.Errorf("line %d: %w", line.number, line.err)
			return w
		case line.block == nil:
			w.known++
		default:
			w.blocks = append(w.blocks, line.block)
			w.lines = append(w.lines, line.number)
		}
	}
	return w
}

// firstGroup returns the first lines, whose signatures are checked together.
func firstGroup(lines []blockLine) []blockLine {
	size := 0
	for i, line := range lines {
		size += len(line.raw)
		if size >= sigbatch.Bytes {
			return lines[:i+1]
		}
	}
	return lines
}

// decodeGroup gives lines their blocks or errors. If their common check fails, it checks each one by itself to find the
// line that is wrong.
func (d importer) decodeGroup(lines []blockLine) {
	if d.decodeTogether(lines) == nil {
		return
	}
	for i := range lines {
		lines[i].block, lines[i].err = d.decodeLine(lines[i].raw)
	}
}

// decodeTogether does the work of decodeLine for many lines, and checks their signatures together. After an error, the
// blocks that it has given the lines are not verified.
func (d importer) decodeTogether(lines []blockLine) error {
	var headers []*chain.Header
	var txs []*chain.Transaction
	for i := range lines {
		b, err := decodeAnyLayout(d.seals.Unsigned, lines[i].raw)
		if err != nil {
			return err
		}
		isStored, err := d.ledger.store.Has(b.Hash)
		if err != nil {
			return err
		}
		headers = append(headers, &b.Header)
		if !isStored {
			lines[i].block = b
			txs = append(txs, b.Transactions...)
		}
	}
	if _, err := d.seals.Check(headers); err != nil {
		return err
	}
	return d.ledger.rules.VerifyTransactions(txs)
}

// decodeLine returns the block of a line, or nil if it is stored already.
func (d importer) decodeLine(raw []byte) (*chain.Block, error) {
	b, err := decodeAnyLayout(d.ledger.rules, raw)
	if rule := new(chain.RuleError); errors.As(err, &rule) && rule.Rule == chain.RuleHeight {
		return nil, fmt.Errorf("block 0 is of another chain than %s, choose that chain's genesis file and another directory: %w", d.ledger.rules.Genesis().Hash, err)
	}
	if err != nil {
		return nil, err
	}
	if here, err := d.ledger.store.Has(b.Hash); here || err != nil {
		return nil, err
	}
	return b, d.ledger.rules.VerifyTransactions(b.Transactions)
}

// decodeAnyLayout decodes a block whose JSON need not be canonical.
func decodeAnyLayout(rules *chain.Rules, raw []byte) (*chain.Block, error) {
	b, err := rules.DecodeBlock(raw)
	if err == nil {
		return b, nil
	}
	clean, notJSON := input.JSON(raw)
	if notJSON != nil {
		return nil, err
	}
	return rules.DecodeBlock(clean)
}
