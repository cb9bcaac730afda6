package record_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// options returns those of a vector, for somebody who has nothing else, the genesis file or a node.
func (c vectorChain) options(v vector, with string) record.Options {
	o, rules := record.Options{From: chain.Address(v.Options["from"])}, must(chain.NewRules(c.Genesis))
	if hash, ok := v.Options["trust"]; ok {
		o.Trust = new(must(chain.ParseHash(hash)))
	}
	if hash, ok := v.Options["recovery"]; ok {
		o.Recoveries = []chain.Hash{must(chain.ParseHash(hash))}
	}
	if content, ok := v.Options["file"]; ok {
		o.File = new(must(record.HashFile("copy.txt", strings.NewReader(content))))
	}
	switch r, err := record.ParseReceipt([]byte(v.Receipt)); {
	case with == "genesis":
		o.Genesis = rules
	case with == "node" && err == nil:
		o.Node = &record.Node{Name: "the node", Genesis: rules, Final: c.Final != nil && r.Tip.Height <= c.Final[0].Block().Height}
		if r.Tip.Height <= uint64(len(c.Blocks)) {
			o.Node.Block = must(rules.DecodeBlock([]byte(c.Blocks[r.Tip.Height-1]))).Hash
		}
	}
	return o
}

func TestVerdictVectors(t *testing.T) {
	for _, c := range vectorChains() {
		for _, v := range c.Vectors {
			for with, want := range v.Want {
				got := record.Verify([]byte(v.Receipt), c.options(v, with))
				result, by, _ := strings.Cut(want, " by ")
				if string(got.Result) != result || !strings.HasSuffix(got.Summary, by) || got.Basis == "" {
					t.Errorf("%s, %s: want %s, got %s\n%s", v.Name, with, want, got, got.Basis)
				}
				hasDate := strings.HasSuffix(by, "UTC")
				if got.Date.IsZero() == hasDate || got.Final != (hasDate && c.Final != nil) {
					t.Errorf("%s, %s: want %s, got date %s, final %t", v.Name, with, want, got.Date, got.Final)
				}
			}
		}
	}
}

func TestBasisNamesLimitsAndRemedies(t *testing.T) {
	b := newBranch(params("union", "authority"), 4, sender, "a text")
	final, plain := b.receipt(0, 3, 1, 2, 3), b.receipt(0, 3)
	mined := newBranch(params("mined", "pow"), 4, sender, "a text").receipt(0, 3)
	fetch := "lp2pnode receipt " + final.Transaction.ID().String()
	foreign := &record.Node{Genesis: must(chain.NewRules(params("other", "pow"))), Block: plain.Tip.Hash}
	for _, row := range []struct {
		receipt *chain.Receipt
		options record.Options
		want    string
	}{
		{mined, record.Options{Trust: &mined.Tip.Hash}, "It also assumes a chain without validators, which the receipt does not show. To check that, add --genesis"},
		{final, record.Options{Genesis: b.rules}, "keys of former validators, add --trust"},
		{final, record.Options{Genesis: b.rules}, "plus 10 s, because validators vote for no older block. Validators of release 43feaf4 do not"},
		{final, record.Options{Trust: &b.blocks[4].Hash}, fetch + " --at " + b.hash(4) + " --out new-receipt.json"},
		{final, record.Options{Trust: &final.Tip.Hash}, "To prove a date, add --genesis"},
		{plain, record.Options{Trust: &plain.Tip.Hash}, fetch},
		{plain, record.Options{Genesis: b.rules}, "does not prove that this block is final"},
		{plain, record.Options{Genesis: b.rules, Node: foreign}, "that node proves nothing"},
		{plain, record.Options{Node: &record.Node{Genesis: b.rules, Block: plain.Tip.Hash}}, "not final yet"},
	} {
		if got := record.Verify(row.receipt.Canonical(), row.options); !strings.Contains(got.Basis, row.want) {
			t.Errorf("want %q, got %s\n%s", row.want, got, got.Basis)
		}
	}
}

// FuzzVerify checks that a trusted hash proves only the records of its chain.
func FuzzVerify(f *testing.F) {
	b := newBranch(params("union", "authority"), 3, sender, records...)
	for _, v := range vectorChains()[0].Vectors {
		f.Add([]byte(v.Receipt))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		v := record.Verify(raw, record.Options{Genesis: b.rules, Trust: &b.blocks[3].Hash})
		if v.Result == record.Valid && v.Receipt.Transaction.Data != records[v.Receipt.TxIndex] || strings.ContainsAny(v.String(), "\n\x1b") {
			t.Errorf("%q: %s", raw, v)
		}
	})
}
