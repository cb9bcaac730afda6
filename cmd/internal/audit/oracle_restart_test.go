package audit_test

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// failsForAnotherHome reports whether a verdict is NOT VALID only because the key has lines of a required period in another series.
func (h *history) failsForAnotherHome(v *audit.SeriesVerdict, of *home, p audit.Period) bool {
	hasOtherLines := slices.ContainsFunc(h.lines, func(l trueLine) bool {
		return l.log.home != of && l.log.sharesKeyWith(of) && isWithin(p, l.at)
	})
	hasOtherCause := slices.ContainsFunc(v.Findings, func(f audit.Finding) bool {
		return f.Result == record.NotValid && (f.Code != record.CodeLogRestarted || f.From != of.from())
	})
	return p != always && hasOtherLines && !hasOtherCause
}

// playNamed plays steps with a named log. The step "own" is an event that the oracle does not draw.
func playNamed(t *testing.T, steps string, own func(*history), test func(oracle, *history)) {
	logtest.WithoutSyncs(t)
	drawn := events
	events = append(slices.Clip(events), choice[*history]{"own", 0, func(h *history, _ int) { own(h) }})
	defer func() { events = drawn }()
	withOracle(t, func(o oracle) { test(o, o.play(setup{named: true}, parseSteps(steps))) })
}

// returnToFirstHome puts the files of the first series back, and records another line.
func (h *history) returnToFirstHome() {
	h.finish()
	h.home = h.homes[0]
	h.resume()
	h.write()
}

func TestPeriodWithLinesOfAnEarlierSeriesOfTheKeyIsARestart(t *testing.T) {
	playNamed(t, "write lose-all:1 write own", (*history).write, func(o oracle, h *history) {
		spanning := question{home: 1, since: 1, until: 4, node: true}
		v := h.verdict(spanning, unedited)
		expect(o.T, v.Verdict, record.NotValid, record.CodeLogRestarted, audit.CodeBegunInPeriod)
		says(o.T, v.Basis, "pass --accept log_restarted")

		of, e := h.handOver(spanning)
		options, _ := h.options(spanning, of, e)
		options.Accept = []record.Code{record.CodeLogRestarted}
		accepted := must(audit.Series(context.Background(), receiptIn(filepath.Join(h.base, "given")), options))
		expect(o.T, accepted.Verdict, record.NotProved, audit.CodeBegunInPeriod, record.CodeLogRestarted)

		onlyAnEnd := h.verdict(question{home: 1, until: 4, node: true}, unedited)
		expect(o.T, onlyAnEnd.Verdict, record.NotProved, audit.CodeBegunInPeriod, record.CodeLogRestarted)

		expect(o.T, h.verdict(question{home: 1, since: 3, until: 4, node: true}, unedited).Verdict, record.Valid)
		expect(o.T, h.verdict(question{home: 1, node: true}, unedited).Verdict, record.Valid, record.CodeLogRestarted)
		expect(o.T, h.verdict(question{home: 0, since: 1, node: true}, unedited).Verdict, record.Valid, audit.CodeOtherSeries)
	})
}

func TestSeriesThatWasPutBackDoesNotVouchForTheTimeOfAnother(t *testing.T) {
	playNamed(t, "write lose-all write own", (*history).returnToFirstHome, func(o oracle, h *history) {
		for _, q := range []question{{since: 1, until: 4, node: true}, {since: 1, node: true}, {until: 4, node: true}} {
			expect(o.T, h.verdict(q, unedited).Verdict, record.NotValid, record.CodeLogRestarted)
		}
		expect(o.T, h.verdict(question{since: 1, until: 2, node: true}, unedited).Verdict, record.Valid)
		expect(o.T, h.verdict(question{node: true}, unedited).Verdict, record.Valid, audit.CodeOtherSeries)
	})
}

func TestLogThatHasGivenUpTheNameIsOnlyAWarning(t *testing.T) {
	playNamed(t, "lose-all rename:3 rotate write own", (*history).returnToFirstHome, func(o oracle, h *history) {
		expect(o.T, h.verdict(question{since: 4, until: 5, node: true}, unedited).Verdict, record.Valid, audit.CodeOtherSeries)
	})
}

func TestRenamedLogBeforeTheFirstOfASeriesIsARestart(t *testing.T) {
	takeFirstName := func(h *history) {
		h.finish()
		h.name = h.names[0]
		h.move(h.key, 0)
	}
	playNamed(t, "rename:3 rotate write own", takeFirstName, func(o oracle, h *history) {
		v := h.verdict(question{home: 1, since: 3, node: true}, unedited)
		expect(o.T, v.Verdict, record.NotValid, record.CodeLogRestarted, audit.CodeBegunInPeriod)
	})
}

// recordNamedLogByHand records another log with the present key, and without a start.
func (h *history) recordNamedLogByHand(name string) {
	other := h.newNeighbour(h.key)
	check(h.record(context.Background(), other, job.RecordOptions{Path: other.log, Receipt: filepath.Join(other.root, "by-hand.jsonl"), Subject: name}))
	h.pass()
}

func TestLogRecordedByHandBeforeTheSeriesIsNoRestart(t *testing.T) {
	beginAfterIt := func(h *history) {
		h.finish()
		h.name = "yesterday"
		h.recordNamedLogByHand(h.name)
		h.move(h.key, 0)
	}
	playNamed(t, "write own write write", beginAfterIt, func(o oracle, h *history) {
		v := h.verdict(question{home: 1, since: 2, until: 4, node: true}, unedited)
		expect(o.T, v.Verdict, record.NotProved, audit.CodeBegunInPeriod, record.CodeLogRestarted)
		want(o.T, v.Findings[1].Result, record.Valid)
		expect(o.T, h.verdict(question{home: 1, since: 3, until: 4, node: true}, unedited).Verdict, record.Valid)
	})
}

func TestLogRecordedByHandBesideTheSeriesIsOnlyADoubt(t *testing.T) {
	byHand := func(h *history) { h.recordNamedLogByHand(h.name) }
	playNamed(t, "write own write write", byHand, func(o oracle, h *history) {
		spanning := question{since: 1, until: 4, node: true}
		v := h.verdict(spanning, unedited)
		expect(o.T, v.Verdict, record.NotProved, record.CodeLogRestarted)
		says(o.T, v.Summary, "without --follow")

		of, e := h.handOver(spanning)
		options, _ := h.options(spanning, of, e)
		options.Accept = []record.Code{record.CodeLogRestarted}
		accepted := must(audit.Series(context.Background(), receiptIn(filepath.Join(h.base, "given")), options))
		expect(o.T, accepted.Verdict, record.Valid, record.CodeLogRestarted)
	})
}
