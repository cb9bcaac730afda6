package audit_test

// These tests play the oracle's histories, and expect a particular verdict.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// verdict answers a question, after edit has changed the files that the auditor gets.
func (h *history) verdict(q question, edit func(receipt string)) *audit.SeriesVerdict {
	of, e := h.handOver(q)
	root := filepath.Join(h.base, "given")
	e.save(root)
	edit(receiptIn(root))
	o, _ := h.options(q, of, e)
	return must(audit.Series(context.Background(), receiptIn(root), o))
}

func playCase(t *testing.T, steps string, test func(oracle, *history)) {
	tier.Need(t, tier.Slow)
	logtest.WithoutSyncs(t)
	withOracle(t, func(o oracle) { test(o, o.play(setup{}, parseSteps(steps))) })
}

func (o oracle) want(v *audit.SeriesVerdict, code record.Code) {
	o.Helper()
	if v.Code != code {
		o.Errorf("want %s, got %s: %s", code, v.Code, v.Summary)
	}
}

func unedited(string) {}

func TestATidyHistoryIsPlainlyValid(t *testing.T) {
	playCase(t, "write rotate write rotate", func(o oracle, h *history) {
		for _, node := range []bool{false, true} {
			o.want(h.verdict(question{since: 2, until: 4, node: node}, unedited), record.CodeValid)
		}
	})
}

func TestANodeOfAnotherChainVouchesForNothing(t *testing.T) {
	playCase(t, "write write", func(o oracle, h *history) {
		q := question{since: 1, node: true, manner: parseSteps("not-current")}
		o.want(h.verdict(q, unedited), record.CodeValid)
		of, e := h.handOver(q)
		options, _ := h.options(q, of, e)
		cfg := nodetest.Config()
		cfg.Mine, cfg.Reach = true, false
		other := nodetest.Open(o.T, cfg)
		options.Client = (&memoryNode{Node: other, api: api.New(other, api.Config{})}).client()
		v := must(audit.Series(context.Background(), receiptIn(filepath.Join(h.base, "given")), options))
		o.want(v, record.CodeNodeSilent)
		says(o.T, v.Summary, "whose genesis file is not yours")
	})
}

func TestANodeShowsTheBranchOfARestoredRecorder(t *testing.T) {
	playCase(t, "keep-copy rotate rotate write run-copy rotate rotate", func(o oracle, h *history) {
		o.want(h.verdict(question{tampering: parseSteps("keep-from:2"), since: 4, node: true}, unedited), audit.CodeLogMissing)
	})
}

func TestALateBatchThatAwaitsItsReceiptIsNotCut(t *testing.T) {
	playCase(t, "rotate write late", func(o oracle, h *history) {
		removeLastReceipt := func(receipt string) {
			dated := must(receiptfile.Dated(receipt))[0]
			text := bytes.TrimSpace(must(os.ReadFile(dated)))
			write(dated, text[:bytes.LastIndexByte(text, '\n')+1])
		}
		o.want(h.verdict(question{since: 2, node: true}, removeLastReceipt), record.CodeNoReceiptYet)
	})
}

func TestANodeThatCatchesUpAtAnyRequestHidesNothing(t *testing.T) {
	playCase(t, "rename:1 write new-key:2", func(o oracle, h *history) {
		for requests := range 40 {
			for _, manner := range []string{"as-usual", "not-current"} {
				q := question{since: 1, node: true, manner: []step{{"lag", requests}, {manner, 0}}}
				if _, f := h.judge(q); f != nil {
					o.Errorf("%s after %d requests: %s: %s", manner, requests, f.kind, f.detail)
				}
			}
		}
	})
}

func TestStolenBatchesAreAWarningWithTheirNumberAndBlock(t *testing.T) {
	playCase(t, "write write write steal:1", func(o oracle, h *history) {
		q := question{tampering: parseSteps("early-copy:1"), since: 1, until: 4, node: true}
		for manner, result := range map[string]record.Result{"as-usual": record.NotProved, "not-current": record.Valid} {
			q.manner = parseSteps(manner)
			v := h.verdict(q, unedited)
			expect(o.T, v.Verdict, result, audit.CodeUnaccounted)
			says(o.T, v.Summary, "2 batches that you do not hold", fmt.Sprint("stolen since block ", h.homes[0].copies[1].height+1))
			says(o.T, v.Basis, "north recorded 3 batches of logs, of which you hold 1.")
			want(o.T, strings.Contains(v.Basis, "nothing followed"), false)
		}
	})
}

func TestUnrelatedLogsAreTotalledAndSpoilNothing(t *testing.T) {
	playCase(t, "neighbour neighbour:1 neighbour:2 neighbour:5 neighbour:7 neighbour:10 write", func(o oracle, h *history) {
		for since := 1; since <= 7; since++ {
			o.want(h.verdict(question{since: since, node: true, manner: parseSteps("as-usual")}, unedited), record.CodeValid)
		}
		v := h.verdict(question{since: 1, node: true}, unedited)
		want(o.T, v.Batches.Held, 1)
		want(o.T, v.Batches.Recorded, 15)
		want(o.T, len(v.Batches.OtherSeries), 6)
		says(o.T, v.Basis, "14 batches of other series", fmt.Sprintf("2 of %s without a name", h.from()), `3 of "log-`, fmt.Sprint(`" from `, h.from()))
	})
}

func TestANodeShowsALaterBranchOfALog(t *testing.T) {
	playCase(t, "write write", func(o oracle, h *history) {
		lines := slices.Collect(bytes.Lines(must(os.ReadFile(receiptIn(h.root)))))
		last := must(record.ParseReceipt(lines[len(lines)-1])).Transaction
		branch := must(record.ParseBatch(last.Data))
		branch.Lines++
		signed := h.node.Rules().Sign(chain.Transaction{To: last.To, Data: branch.String(), Nonce: last.Nonce + 1}, h.key.Seed())
		check(h.node.SubmitTransaction(context.Background(), must(h.node.Rules().DecodeTransaction(signed.Raw()))))
		h.node.settle()
		v := h.verdict(question{since: 1, node: true}, unedited)
		o.want(v, record.CodeLogForked)
		want(o.T, v.Result, record.NotValid)
	})
}

func TestAnotherKeyWithTheNameIsAnotherSeriesAndNoRestart(t *testing.T) {
	playCase(t, "rename:1 write new-key:2 write write", func(o oracle, h *history) {
		for _, q := range []question{{home: 0, since: 1, node: true}, {home: 1, node: true}} {
			v := h.verdict(q, unedited)
			o.want(v, audit.CodeOtherSeries)
			says(o.T, v.Summary, fmt.Sprint("of another series of ", h.homes[1-q.home].from()))
		}
		spanning := h.verdict(question{home: 1, since: 1, node: true}, unedited)
		expect(o.T, spanning.Verdict, record.NotProved, audit.CodeBegunInPeriod, audit.CodeOtherSeries)
		onlyAnEnd := h.verdict(question{home: 1, until: 4, node: true}, unedited)
		expect(o.T, onlyAnEnd.Verdict, record.Valid, audit.CodeOtherSeries)
	})
}

func TestAnEndedLedgerWarnsUnlessALaterRecordClosesThePeriod(t *testing.T) {
	playCase(t, "write rotate write successor", func(o oracle, h *history) {
		o.want(h.verdict(question{since: 1, until: 2, node: true}, unedited), record.CodeValid) // a rotation closes it
		o.want(h.verdict(question{since: 1, until: 3, node: true}, unedited), record.CodeValid) // and here a batch
		for _, until := range []int{0, 4, 5} {
			v := h.verdict(question{since: 1, until: until, node: true}, unedited)
			expect(o.T, v.Verdict, record.Valid, record.CodeLedgerEnded)
			want(o.T, v.Findings[0].Since, v.Until)
			says(o.T, v.Summary, "check the next ledger for the time after "+v.Until.Format("2 Jan 2006 15:04:05"))
		}
	})
}
