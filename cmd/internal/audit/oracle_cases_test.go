package audit_test

// These tests play the oracle's histories, and expect a particular verdict.

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// keepCopy backs up a series that has not been rotated yet.
func (h *history) keepCopy(int) {
	h.stop()
	check(os.CopyFS(filepath.Join(h.base, "copy", "receipts"), os.DirFS(filepath.Dir(receiptIn(h.root)))))
	write(filepath.Join(h.base, "copy", "text"), []byte(h.present().text))
	h.resume()
}

// runCopy continues the series from that backup.
func (h *history) runCopy(int) {
	h.stop()
	root := filepath.Join(h.base, "copy")
	h.home = &home{disk: newLogs(filepath.Join(root, "logs")), root: root, key: h.key, touched: true, lost: true}
	h.homes = append(h.homes, h.home)
	h.append(h.present(), string(must(os.ReadFile(filepath.Join(root, "text")))))
	h.resume()
}

// verdict answers a question, after edit has changed the files that the auditor gets.
func (h *history) verdict(q question, edit func(receipt string)) *audit.SeriesVerdict {
	of, e := h.handOver(q)
	root := filepath.Join(h.base, "given")
	e.save(root)
	edit(receiptIn(root))
	o := audit.SeriesOptions{Period: audit.Period{Since: h.moment(q.since), Until: h.moment(q.until)}}
	o.Genesis = h.node.Rules()
	o.From = of.from()
	o.Path = filepath.Join(root, "logs")
	if q.node {
		o.Client = h.node.client()
		o.Current = true
	}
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

func TestANodeShowsALaterBranchOfALog(t *testing.T) {
	playCase(t, "write write", func(o oracle, h *history) {
		lines := slices.Collect(bytes.Lines(must(os.ReadFile(receiptIn(h.root)))))
		last := must(record.ParseReceipt(lines[len(lines)-1])).Transaction
		branch := must(record.ParseBatch(last.Data))
		branch.Lines++
		signed := h.node.Rules().Sign(chain.Transaction{To: last.To, Data: branch.String(), Nonce: last.Nonce + 1}, h.key.Seed())
		check(h.node.SubmitTransaction(context.Background(), must(h.node.Rules().DecodeTransaction(signed.Raw()))))
		h.node.settle()
		o.want(h.verdict(question{since: 1, node: true}, unedited), record.CodeLogForked)
	})
}
