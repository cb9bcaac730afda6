package audit_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// BenchmarkAuditAtANode audits a year of daily logs at a node in the same process, and then again with a
// million other records in the period. Those have the key of the logs and share their blocks, which is the
// worst case. With -short it only tries itself out.
func BenchmarkAuditAtANode(b *testing.B) {
	days, others := 365, 1_000_000
	if testing.Short() {
		days, others = 3, 1000
	}
	quiet, busy := yearAtANode(b, days, 0), yearAtANode(b, days, others)
	for b.Loop() {
		alone, among := quiet(), busy()
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(alone.Seconds(), "quiet-s")
		b.ReportMetric(among.Seconds(), "busy-s")
		b.ReportMetric((among - alone).Seconds(), "more-s")
	}
}

// yearAtANode records daily logs among other records, and returns a function that times their audit.
func yearAtANode(b *testing.B, days, others int) func() time.Duration {
	const recordsPerDay = 4 // an end, a start and two batches
	n, r := newMemoryNode(b, "union"), newRecorder(b, "dateext")
	var nonce uint64
	sign := func(data string) *chain.Transaction {
		nonce++
		return n.Rules().Sign(chain.Transaction{Data: data, Nonce: nonce - 1}, seed(writer))
	}
	r.send = func(_ byte, _ time.Time, data string) *chain.Receipt {
		var txs []*chain.Transaction
		for range others/(days*recordsPerDay-1) + min(others, 1) {
			txs = append(txs, sign(fmt.Sprint("invoice ", nonce)))
		}
		txs = append(txs, sign(data))
		template, _, err := n.Ledger().Template(address(validator), "")
		check(err)
		template.TxCount, template.TxRoot = chain.TxSummary(txs)
		template.Hash = template.ComputeHash()
		check(n.SubmitBlock(context.Background(), chain.NewBlock(template.Header, txs)))
		n.settle()
		return must(n.client().Receipt(context.Background(), txs[len(txs)-1].ID()))
	}
	o := r.record(days).save().options(audit.Period{})
	o.Genesis, o.Client, o.Current = n.Rules(), n.client(), true
	return func() time.Duration {
		began := time.Now()
		v := r.verifyWith(b, o)
		if v.Code != record.CodeValid {
			b.Fatal(v.Summary)
		}
		return time.Since(began)
	}
}
