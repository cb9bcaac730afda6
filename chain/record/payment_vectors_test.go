package record_test

//go:generate go test -run TestPaymentVectorsAreCurrent -update .

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// paymentVectors is testdata/payments.json, which testdata/README.md describes.
type paymentVectors struct {
	Genesis chain.Params     `json:"genesis"`
	Blocks  []string         `json:"blocks"`
	Final   []chain.Handover `json:"final"`
	Vectors []paymentVector  `json:"vectors"`
}

type paymentVector struct {
	Name     string          `json:"name"`
	Receipt  string          `json:"receipt"`
	Standing record.Standing `json:"standing"`
	Result   record.Result   `json:"result"`
	Code     record.Code     `json:"code"`
	Ending   string          `json:"ending"` // of the verdict's first line
}

func withdrawnPayments() paymentVectors {
	const payment, order = " (%s does not undo a payment, so the coins stay paid)", " (%s does not undo a governance transaction or a payment to the system account)"
	cases := []struct {
		name   string
		tx     chain.Transaction
		remark string
	}{
		{"a payment", chain.Transaction{To: address(stranger), Amount: 900}, payment},
		{"a payment with a text", chain.Transaction{To: address(stranger), Amount: 5, Data: "for the tea"}, payment},
		{"a bond", chain.Transaction{To: chain.SystemAddress, Amount: 7}, order},
		{"an unbonding", chain.Transaction{To: chain.SystemAddress, Data: chain.UnbondOrder(7)}, order},
		{"a text", chain.Transaction{Data: "for the tea"}, ""},
	}
	p := params("market", "authority")
	p.Consensus = "stake"
	p.EpochBlocks, p.UnbondingBlocks, p.MinBond = 10, 20, 1
	p.Allocations[address(sender)] = 1000
	rules := must(chain.NewRules(p))
	var txs []*chain.Transaction
	for i, c := range cases {
		c.tx.Nonce = uint64(i)
		txs = append(txs, rules.Sign(c.tx, seed(sender)))
	}
	b := branchOf(rules, 4, txs)
	node := b.with(nil)
	all := paymentVectors{Genesis: p, Blocks: node.Blocks, Final: node.Final}
	for i, c := range cases {
		for _, status := range []record.Status{record.Withdrawn, record.Replaced} {
			next := &record.Successor{ID: chain.Hash{1}, Height: 4, Timestamp: b.blocks[4].Timestamp, Settled: true, Withdrawal: status == record.Withdrawn}
			successor := "a later record"
			if next.Withdrawal {
				successor = "a withdrawal"
			}
			all.Vectors = append(all.Vectors, paymentVector{
				Name: fmt.Sprintf("%s: %s", status, c.name), Receipt: text(b.receipt(uint64(i), 3, 1, 2, 3)),
				Standing: record.Standing{Status: status, Successor: next}, Result: record.Valid, Code: record.Code(status),
				Ending: fmt.Sprintf("its issuer has %s it", status) + strings.Replace(c.remark, "%s", successor, 1),
			})
		}
	}
	return all
}

func TestPaymentVectorsAreCurrent(t *testing.T) {
	checkCurrent(t, "testdata/payments.json", withdrawnPayments())
}

func TestVerdictSaysThatAWithdrawalUndoesNoPaymentAndNoOrder(t *testing.T) {
	all := withdrawnPayments()
	rules := must(chain.NewRules(all.Genesis))
	for _, v := range all.Vectors {
		for current, result := range map[bool]record.Result{false: v.Result, true: record.NotValid} {
			got := record.Verify([]byte(v.Receipt), record.Options{Genesis: rules, Standing: &v.Standing, Current: current})
			if got.Result != result || got.Code != v.Code || !strings.HasSuffix(got.Summary, v.Ending) {
				t.Errorf("%s, current %t: want %s, %s and %q, got %s and %s", v.Name, current, result, v.Code, v.Ending, got.Code, got)
			}
		}
	}
}
