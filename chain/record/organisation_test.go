package record_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

func (c nameChain) verify(v nameVector, with string) record.Verdict {
	verify := func(receipt []byte, _ record.Options) (found record.Verdict, err error) {
		o := c.options(vector{Receipt: string(receipt), Options: v.Options}, with)
		if o.From != "" {
			o.From, o.Organisation, err = input.Issuer(v.Options["from"])
		}
		if o.Current = v.Options["current"] != ""; with == "node" {
			o.Standing = v.Standing
		}
		return record.Verify(receipt, o), err
	}
	if record.IsBatchFile([]byte(v.Receipt)) {
		return must(record.VerifyBatch(strings.NewReader(v.Receipt), record.BatchOptions{VerifyReceipt: verify})).Verdict
	}
	return must(verify([]byte(v.Receipt), record.Options{}))
}

func TestNameVectors(t *testing.T) {
	for _, c := range nameChains() {
		for _, v := range c.Vectors {
			for with, want := range v.Want {
				got := c.verify(v, with)
				result, by, _ := strings.Cut(want, " by ")
				if string(got.Result) != result || got.Code != v.Codes[with] || !strings.Contains(got.Summary, by) || got.Basis == "" {
					t.Errorf("%s, %s: want %s (%s), got %s (%s)\n%s", v.Name, with, want, v.Codes[with], got, got.Code, got.Basis)
				}
				_, rest, _ := strings.Cut(by, ", from ")
				name, _, _ := strings.Cut(rest, ",")
				if got.Organisation != name || got.Final && got.Result != record.Valid || (got.Status == record.Stolen) != strings.Contains(by, "stolen") {
					t.Errorf("%s, %s: want %s, got organisation %q, final %t, status %q", v.Name, with, want, got.Organisation, got.Final, got.Status)
				}
			}
		}
	}
}

// FuzzVerifyName checks that a receipt proves only the name that its key has in the chain.
func FuzzVerifyName(f *testing.F) {
	c := theConsortium()
	for _, v := range nameChains()[0].Vectors {
		f.Add([]byte(v.Receipt))
	}
	names := map[string][]byte{
		"north": {northAdmin, sender, stolenKey, retiredKey}, "south": {southAdmin, southWriter}, "east": {eastAdmin},
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		v := record.Verify(raw, record.Options{Genesis: c.rules, Trust: &c.blocks[3].Hash})
		right := v.Organisation == ""
		for _, key := range names[v.Organisation] {
			right = right || v.Result == record.Valid && address(key) == v.Receipt.Transaction.From
		}
		if !right || strings.ContainsAny(v.String(), "\n\x1b") {
			t.Errorf("%q: %s", raw, v)
		}
	})
}
