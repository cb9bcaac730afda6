package audit_test

// The oracle judges audits against what really happened. It plays a random history with the real follower
// and a real node (oracle_history_test.go), tampers with the files (oracle_tamper_test.go), and compares
// each verdict with the lines that the blocks have recorded. It shrinks a failure to a case that you can add
// to knownCases.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// choice is one kind of step, and how often it is drawn.
type choice[T any] struct {
	name   string
	weight int
	do     func(on T, n int)
}

type step struct {
	name string
	n    int
}

func apply[T any](choices []choice[T], on T, s step) {
	choices[slices.IndexFunc(choices, func(c choice[T]) bool { return c.name == s.name })].do(on, s.n)
}

func draw[T any](random *rand.Rand, choices []choice[T], count int) (steps []step) {
	var names []string
	for _, c := range choices {
		names = append(names, slices.Repeat([]string{c.name}, c.weight)...)
	}
	for range count {
		steps = append(steps, step{names[random.IntN(len(names))], random.IntN(60)})
	}
	return steps
}

// parseSteps is the inverse of formatSteps.
func parseSteps(text string) (steps []step) {
	for word := range strings.FieldsSeq(text) {
		name, number, _ := strings.Cut(word, ":")
		n, _ := strconv.Atoi(number) // 0 is left out
		steps = append(steps, step{name, n})
	}
	return steps
}

func formatSteps(steps []step) string {
	var words []string
	for _, s := range steps {
		words = append(words, strings.TrimSuffix(fmt.Sprint(s.name, ":", s.n), ":0"))
	}
	return strings.Join(words, " ")
}

// setup is how a log is named and rotated.
type setup struct {
	named, dated, shred bool
	compress            int // the number of the rotated file that is compressed; 0 is none
}

// question is one audit of a history.
type question struct {
	home         int // the series whose files the auditor gets
	tampering    []step
	since, until int // 0 is no bound, and otherwise it is the number of a moment, from 1
	node         bool
	manner       []step
}

// fault is a broken promise. Its kind stays the same while its case shrinks.
type fault struct{ kind, detail string }

// judgeFollower checks the promises that need no audit.
func (h *history) judgeFollower() *fault {
	if h.failure != nil {
		return &fault{"the recorder has failed", h.failure.Error()}
	}
	if len(h.restarts) > 0 {
		return &fault{"a restart without a loss", h.restarts[0].String()}
	}
	return nil
}

func (h *history) moment(number int) time.Time {
	if number == 0 {
		return time.Time{}
	}
	return h.moments[min(number, len(h.moments))-1]
}

// withheld returns the recorded lines of a period that an auditor cannot read, whichever series they belong to.
func (h *history) withheld(p audit.Period, held map[string]bool) []trueLine {
	return slices.DeleteFunc(slices.Clone(h.lines), func(l trueLine) bool { return held[l.text] || !isWithin(p, l.at) })
}

// handOver returns the series of a question, and the files that the auditor gets.
func (h *history) handOver(q question) (*home, *evidence) {
	of := h.homes[q.home%len(h.homes)]
	e := evidenceOf(of).clone()
	for _, s := range q.tampering {
		apply(tamperings, e, s)
	}
	return of, e
}

// ask draws a question. Most periods that have a withheld line are refused for a plain reason, so half of
// the periods lie closely around such a line.
func (h *history) ask(random *rand.Rand, tamper bool) question {
	q := question{home: random.IntN(len(h.homes)), since: random.IntN(len(h.moments))}
	if tamper {
		q.tampering = draw(random, tamperings, 1+random.IntN(5)/3)
	}
	if len(q.tampering) > 1 && random.IntN(2) == 0 { // two steps often have to meet in one log
		q.tampering[1].n = q.tampering[0].n
	}
	q.until = q.since + 1 + random.IntN(len(h.moments)-q.since)
	q.manner = draw(random, manners, 2)
	_, e := h.handOver(q)
	if withheld := h.withheld(always, e.readable()); len(withheld) > 0 && random.IntN(2) == 0 {
		q.since, _ = slices.BinarySearchFunc(h.moments, withheld[random.IntN(len(withheld))].at, time.Time.Compare)
		q.until = q.since + 1
	}
	if random.IntN(4) == 0 {
		q.since = 0
	}
	if random.IntN(5) < 2 {
		q.until = 0
	}
	return q
}

// options returns how an auditor asks a question, and the node as that auditor sees it.
func (h *history) options(q question, of *home, e *evidence) (audit.SeriesOptions, *view) {
	node := &view{memoryNode: of.ledger, height: e.height(), given: e.text()}
	for _, s := range q.manner {
		apply(manners, node, s)
	}
	o := audit.SeriesOptions{
		Period:  audit.Period{Since: h.moment(q.since), Until: h.moment(q.until)},
		Genesis: of.ledger.Rules(),
		From:    of.from(),
		Path:    filepath.Join(h.base, "given", "logs"),
	}
	if !node.omitsSubject {
		o.Subject = of.name
	}
	if q.node {
		o.Client = node.client()
		o.Current = !node.omitsCurrent
	}
	return o, node
}

// judge runs an audit, unless no verdict could be wrong. It returns the verdict if there is one.
func (h *history) judge(q question) (*audit.SeriesVerdict, *fault) {
	of, e := h.handOver(q)
	o, node := h.options(q, of, e)
	held := e.readable()
	withheld := h.withheld(o.Period, held)
	isUntouched := len(q.tampering) == 0 && !of.touched && !(q.node && node.lagsFor > 0)
	if len(withheld) == 0 && !isUntouched {
		return nil, nil
	}
	root := filepath.Join(h.base, "given")
	e.save(root)
	mode := "offline"
	if q.node {
		mode = "with a node"
	}
	v, err := audit.Series(context.Background(), receiptIn(root), o)
	switch {
	case err != nil && isUntouched:
		return nil, &fault{"untouched, but there is no verdict " + mode, err.Error()}
	case err != nil: // there is no verdict
		return nil, nil
	case isUntouched && v.Result == record.NotValid && !h.failsForAnotherHome(v, of, o.Period):
		return v, &fault{fmt.Sprintf("untouched, but %s %s", v.Code, mode), v.Summary}
	case isUntouched && len(h.homes) == 1 && h.blamesNeighbour(v, o.Period):
		return v, &fault{"a neighbour is taken for a part of the series", v.Summary}
	case isUntouched && v.Code != record.CodeValid && h.mustBePlainlyValid(o.Period):
		return v, &fault{fmt.Sprintf("tidy, but %s %s", v.Code, mode), v.Summary}
	case v.Code != record.CodeValid:
		return v, nil
	case node.saidLag:
		return v, &fault{"valid although the node has lagged", v.Summary}
	}
	joined, auditedNames := h.joinedTo(v, of, o.Subject)
	for _, l := range withheld {
		if l.log.ledger != of.ledger {
			if q.node && of.ledger.hasEnded { // No record of that ledger is later than this line, so none closes the period.
				return v, &fault{"valid although the period goes on in the successor", v.Summary}
			}
			continue
		}
		isExcused := h.hasExpired(l, of, o.Period, v, q.node) || !q.node && h.isExcepted(l, of, o.Period, v, held)
		if !isExcused && h.isDemanded(l, of, joined, auditedNames, v) {
			return v, &fault{fmt.Sprintf("valid %s without %s", mode, l.describe(of, e)), fmt.Sprintf("%s of %s: %s", l.text, l.at.Format(time.TimeOnly), v.Summary)}
		}
	}
	if q.node {
		return v, h.judgeTotals(o.Period, of.ledger, v.Batches)
	}
	return v, nil
}

// blamesNeighbour reports whether a verdict on the only series has a finding about another log. A warning about a
// neighbour is right while that has the name of the series.
func (h *history) blamesNeighbour(v *audit.SeriesVerdict, p audit.Period) bool {
	return slices.ContainsFunc(v.Findings, func(f audit.Finding) bool {
		isAboutNamesake := f.Code == audit.CodeOtherSeries && f.From != v.From && p.Since.Before(h.nameSharedUpTo)
		return f.From != "" && !isAboutNamesake
	})
}

// judgeTotals checks the totals of a plainly valid verdict.
func (h *history) judgeTotals(p audit.Period, on *memoryNode, t *audit.Totals) *fault {
	sum := t.Held + t.Expired
	for _, other := range t.OtherSeries {
		sum += other.Batches
	}
	if sum != t.Recorded || !p.Since.IsZero() && sum != h.batchesSince(p, on) {
		return &fault{"the totals are wrong", fmt.Sprintf("%+v, but the blocks have %d", t, h.batchesSince(p, on))}
	}
	return nil
}

// isDemanded reports whether a line belongs to the audited series. What the same recorder has signed under
// another name and without any link does not, provided that the totals show that name. A line of another key
// does only if its own log has an audited name.
func (h *history) isDemanded(l trueLine, of *home, joined map[*strand]bool, auditedNames []string, v *audit.SeriesVerdict) bool {
	if !l.log.sharesKeyWith(of) {
		return overlap(h.logNames[l.log.first], auditedNames)
	}
	s := h.strands[l.log.first]
	isShown := v.Batches != nil && slices.ContainsFunc(v.Batches.OtherSeries, func(other audit.OtherSeries) bool { return slices.Contains(s.names, other.Name) })
	return joined[s] || l.log.home == of && !isShown
}

// hasExpired reports whether retention explains why a line is gone. A node cannot tell the late lines of an
// expired log from those of a clone, unless the log has forked.
func (h *history) hasExpired(l trueLine, of *home, p audit.Period, v *audit.SeriesVerdict, hasNode bool) bool {
	isOfEarlierLog := slices.ContainsFunc(h.logs, func(own *trueLog) bool {
		return own.home == of && own.first == l.log.first && own.began.Before(v.Since)
	})
	return p.Since.IsZero() && (l.at.Before(v.Since) && (v.Earlier != nil || l.log.home != of && !hasNode) || v.Earlier != nil && isOfEarlierLog && !(hasNode && l.isBranch))
}

func (l trueLine) describe(audited *home, e *evidence) string {
	switch {
	case slices.ContainsFunc(e.logs, func(held *heldLog) bool { return held.name != "" && slices.Contains(held.lines, l.text) }):
		return "a hidden line"
	case l.log.from() != audited.from():
		return "a line of another key"
	case l.log.home != audited:
		return "a line of another series"
	case l.late:
		return "a late line"
	}
	return "a line"
}

// isExcepted reports whether a withheld line falls under an exception of docs/verdicts.md that the verdict names.
func (h *history) isExcepted(l trueLine, of *home, p audit.Period, v *audit.SeriesVerdict, held map[string]bool) bool {
	holds := func(fits func(trueLine) bool) bool {
		return slices.ContainsFunc(h.lines, func(other trueLine) bool { return other.log.home == of && held[other.text] && fits(other) })
	}
	names := func(e audit.Exception) bool { return slices.Contains(v.Exceptions, e) }
	isNewer := func(other trueLine) bool { // a restart records old lines again, which makes no copy of them newer
		isRepeated := other.log.restarted && h.written[other.text].Before(h.written[l.text])
		return !other.late && other.at.After(l.at) && !isRepeated
	}
	isCounted := func(other trueLine) bool {
		isChecked := p.Until.IsZero() || !other.log.began.After(p.Until)
		return isChecked && !other.late && !other.log.restarted && h.written[other.text].After(l.at.Add(2*time.Second))
	}
	switch {
	case l.log.home != of: // the files may know no name, and know no clone
		return names(audit.ExceptOtherSeries) || v.Name == ""
	case p.Until.IsZero() && !holds(isNewer):
		return names(audit.ExceptNewest)
	case holds(func(other trueLine) bool {
		return h.unmarked[other.text] && other.at.After(p.Until) && !other.log.began.After(l.at)
	}):
		return names(audit.ExceptUnmarkedLate)
	case l.late && !holds(isCounted):
		return names(audit.ExceptUncountedLate)
	}
	return false
}

// trial is a history with one question.
type trial struct {
	setup
	steps []step
	question
}

func (c trial) String() string {
	return fmt.Sprintf("{setup{%v, %v, %v, %d}, parseSteps(%q), question{%d, parseSteps(%q), %d, %d, %v, parseSteps(%q)}}",
		c.named, c.dated, c.shred, c.compress, formatSteps(c.steps), c.home, formatSteps(c.tampering), c.since, c.until, c.node, formatSteps(c.manner))
}

// oracle runs trials on one node.
type oracle struct {
	*testing.T
	node *memoryNode
	dir  string
}

func withOracle(t *testing.T, test func(oracle)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { test(oracle{t, newMemoryNode(t, "union"), dir}) })
}

func (o oracle) play(s setup, steps []step) *history {
	check(os.RemoveAll(o.dir))
	if slices.ContainsFunc(steps, func(s step) bool { return s.name == "successor" }) { // An ended ledger cannot be shared.
		return play(newMemoryNode(o.T, o.node.newName()), o.node, o.dir, s, steps)
	}
	return play(o.node, nil, o.dir, s, steps)
}

func (o oracle) run(c trial) *fault {
	h := o.play(c.setup, c.steps)
	if f := h.judgeFollower(); f != nil {
		return f
	}
	_, f := h.judge(c.question)
	return f
}

// simpler returns the trials that have one thing less.
func (c trial) simpler() (all []trial) {
	with := func(change func(*trial)) {
		next := c
		next.steps = slices.Clone(c.steps)
		next.tampering = slices.Clone(c.tampering)
		next.manner = slices.Clone(c.manner)
		change(&next)
		if next.String() != c.String() {
			all = append(all, next)
		}
	}
	for i := range slices.Backward(c.steps) {
		with(func(c *trial) {
			c.steps = slices.Delete(c.steps, i, i+1)
			for _, bound := range []*int{&c.since, &c.until} {
				if *bound > i+1 {
					*bound--
				}
			}
		})
	}
	for i := range c.tampering {
		with(func(c *trial) { c.tampering = slices.Delete(c.tampering, i, i+1) })
		for n := range min(c.tampering[i].n, 3) {
			with(func(c *trial) { c.tampering[i].n = n })
		}
	}
	for i := range c.manner {
		with(func(c *trial) { c.manner = slices.Delete(c.manner, i, i+1) })
	}
	for i := range c.steps {
		with(func(c *trial) { c.steps[i].n = 0 })
	}
	with(func(c *trial) { c.named = false })
	with(func(c *trial) { c.dated = false })
	with(func(c *trial) { c.shred = false })
	with(func(c *trial) { c.compress = 0 })
	with(func(c *trial) { c.home = 0 })
	return all
}

// shrink returns a trial with the same kind of fault, from which nothing can be left out.
func (o oracle) shrink(c trial, f *fault) (trial, *fault) {
	for shrunk := true; shrunk; {
		shrunk = false
		for i, all := 0, c.simpler(); i < len(all); i++ {
			if again := o.run(all[i]); again != nil && again.kind == f.kind {
				c, f = all[i], again
				all = c.simpler()
				shrunk = true
				i--
			}
		}
	}
	return c, f
}

// explore plays the history of a seed, and returns the faults that random questions reveal. adjust changes
// the question with a number, and count sees each verdict.
func (o oracle) explore(seed uint64, adjust func(int, *question), count func(question, *audit.SeriesVerdict), found func(trial, *fault)) {
	random := rand.New(rand.NewPCG(seed, 81))
	isTidy := seed%5 == 4
	c := trial{steps: draw(random, events, 2+random.IntN(7))}
	if isTidy {
		c.steps = draw(random, tidyEvents, 4+random.IntN(5))
	}
	c.setup = setup{named: random.IntN(2) == 0, dated: random.IntN(2) == 0, shred: random.IntN(2) == 0, compress: max(0, random.IntN(5)-2)}
	h := o.play(c.setup, c.steps)
	if f := h.judgeFollower(); f != nil {
		found(c, f)
		return
	}
	var report []func() // shrinking plays other histories in the same directory
	for i := range 12 {
		c.question = h.ask(random, i >= 2 && !isTidy)
		adjust(i, &c.question)
		v, f := h.judge(c.question)
		if c := c; f != nil {
			report = append(report, func() { found(c, f) })
		} else if v != nil {
			count(c.question, v)
		}
	}
	for _, do := range report {
		do()
	}
}

// exploreAll explores a range of seeds, and reports each kind of fault.
func exploreAll(t *testing.T, from, seeds uint64, adjust func(int, *question), count func(question, *audit.SeriesVerdict)) {
	tier.Need(t, tier.Slow)
	logtest.WithoutSyncs(t)
	const perNode = 20 // an audit lists the starts of all earlier histories on its node
	for first := from; first < from+seeds; first += perNode {
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) {
			t.Parallel()
			withOracle(t, func(o oracle) {
				reported := map[string]bool{}
				for seed := first; seed < min(first+perNode, from+seeds); seed++ {
					o.explore(seed, adjust, count, func(c trial, f *fault) {
						if !reported[f.kind] {
							reported[f.kind] = true
							c, f = o.shrink(c, f)
							o.Errorf("seed %d: %s\n%v\n%s", seed, f.kind, c, f.detail)
						}
					})
				}
			})
		})
	}
}

func TestAnAuditAgreesWithWhatReallyHappened(t *testing.T) {
	alternate := func(i int, q *question) { q.node = i%3 != 1 }
	var verdicts, besideOthers, ended atomic.Int64
	count := func(_ question, v *audit.SeriesVerdict) {
		verdicts.Add(1)
		if v.Code == record.CodeValid && v.Batches != nil && len(v.Batches.OtherSeries) > 0 {
			besideOthers.Add(1)
		}
		if v.Code == record.CodeLedgerEnded {
			ended.Add(1)
		}
	}
	t.Cleanup(func() {
		t.Logf("of %d verdicts, %d were plainly valid beside other series, and %d had the code ledger_ended", verdicts.Load(), besideOthers.Load(), ended.Load())
		if besideOthers.Load() == 0 && !t.Skipped() {
			t.Error("want some that are plainly valid")
		}
	})
	exploreAll(t, 0, tier.Size[uint64](10, 2000, 10_000), alternate, count)
}

// The reconciliation must not lean on the other checks. Each question cripples one of them, or all.
func TestTheReconciliationAlonePreventsAWrongValid(t *testing.T) {
	cripple := func(i int, q *question) {
		q.node = true
		q.manner = slices.DeleteFunc(q.manner, func(s step) bool { return s.name == "lag" || s.name == "old-node" })
		for n := range ownChecks {
			if turn := i % (len(ownChecks) + 1); turn == n || turn == len(ownChecks) {
				q.manner = append(q.manner, step{"cripple", n})
			}
		}
		if len(q.tampering) == 0 { // a crippled check may accuse an untouched series
			q.tampering = []step{{"early-copy", i}}
		}
	}
	var alone atomic.Int64
	count := func(_ question, v *audit.SeriesVerdict) {
		if len(v.Findings) > 0 && !slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.From == "" }) {
			alone.Add(1)
		}
	}
	t.Cleanup(func() {
		t.Logf("in %d audits, only the reconciliation had a finding", alone.Load())
		if alone.Load() == 0 && !t.Skipped() {
			t.Error("want some")
		}
	})
	exploreAll(t, 1_000_000, tier.Size[uint64](10, 500, 2000), cripple, count)
}

// knownCases has a small trial for each repair, so that a few seeds need not meet them by chance.
var knownCases = map[string]trial{
	"a late line hides later logs from a node": {setup{}, parseSteps("write rotate late"), question{0, parseSteps("keep-up-to"), 2, 0, true, nil}},
	"a late line closes the period":            {setup{}, parseSteps("rotate late"), question{0, parseSteps("keep-up-to"), 1, 2, false, nil}},
	"a late line by hand closes the period":    {setup{compress: 2}, parseSteps("rotate rotate late-by-hand"), question{0, parseSteps("keep-up-to:1"), 2, 3, false, nil}},
	"a late line of an old release closes it":  {setup{}, parseSteps("rotate late-by-old-release"), question{0, parseSteps("keep-up-to"), 1, 2, false, nil}},
	"a late line of an earlier log is cut":     {setup{}, parseSteps("rotate write late"), question{0, parseSteps("cut"), 2, 0, true, nil}},
	"a withheld log has many pages of batches": {setup{}, parseSteps("write rotate" + strings.Repeat(" write", 110) + " late"), question{0, parseSteps("keep-up-to"), 108, 0, true, nil}},
	"a late line precedes the next start":      {setup{}, parseSteps("outage rotate late-by-hand"), question{0, parseSteps("cut"), 3, 0, false, nil}},
	"a later series has the name":              {setup{named: true}, parseSteps("lose-all"), question{0, nil, 0, 0, true, nil}},
	"an earlier series has the name":           {setup{named: true}, parseSteps("lose-all"), question{1, nil, 0, 0, true, nil}},
	"a new key has the name":                   {setup{named: true}, parseSteps("write new-key"), question{0, nil, 1, 0, true, nil}},
	"a restart names no predecessor":           {setup{}, parseSteps("lose-file:2 write"), question{0, parseSteps("restore-backup"), 0, 0, true, nil}},
	"the log of the period is hidden":          {setup{dated: true}, parseSteps("rotate write rotate"), question{0, parseSteps("remove-later-logs:1 hide:1"), 2, 3, false, nil}},
	"the state is lost during an outage":       {setup{}, parseSteps("outage rotate lose-file"), question{}},
	"a rotated log is shredded":                {setup{shred: true, compress: 1}, parseSteps("rotate"), question{}},
	"an older log is shredded":                 {setup{shred: true, compress: 2}, parseSteps("rotate rotate"), question{}},

	"the key is declared stolen":           {setup{}, parseSteps("write write write steal:1"), question{0, parseSteps("early-copy:1"), 1, 4, true, nil}},
	"a log forked before the period":       {setup{}, parseSteps("clone:1 switch switch switch"), question{1, nil, 3, 0, true, nil}},
	"a clone goes on in an expired log":    {setup{}, parseSteps("clone switch rotate switch"), question{0, parseSteps("keep-from:1"), 0, 0, true, nil}},
	"a name is given later":                {setup{}, parseSteps("rename:1 lose-all"), question{0, nil, 0, 0, true, parseSteps("no-subject")}},
	"an earlier log had the name":          {setup{named: true}, parseSteps("rename:3 clone:1 lose-all switch rename:1 rotate rotate switch switch"), question{0, nil, 8, 0, true, nil}},
	"an earlier series is declared stolen": {setup{}, parseSteps("rename:2 steal"), question{1, nil, 0, 0, true, nil}},
	"the last batch is not final":          {setup{}, parseSteps("write end-unsettled"), question{0, parseSteps("early-copy:1"), 0, 0, true, parseSteps("cripple:1")}},

	"a neighbour loses its receipt file": {setup{named: true}, parseSteps("neighbour:6 write"), question{0, nil, 1, 2, true, nil}},
	"a neighbour has dropped the name":   {setup{named: true}, parseSteps("namesake neighbour-goes-on write"), question{0, nil, 2, 3, true, nil}},
	"a new key has dropped the name":     {setup{named: true}, parseSteps("write new-key rename rotate"), question{0, nil, 1, 0, true, nil}},
	"the log has moved to the successor": {setup{named: true}, parseSteps("write successor"), question{0, nil, 1, 3, true, nil}},
}

func TestKnownFaultsStayRepaired(t *testing.T) {
	tier.Need(t, tier.Slow)
	logtest.WithoutSyncs(t)
	withOracle(t, func(o oracle) {
		for name, c := range knownCases {
			if f := o.run(c); f != nil {
				o.Errorf("%s: %s: %s", name, f.kind, f.detail)
			}
		}
	})
}
