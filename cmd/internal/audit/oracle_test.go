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
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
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

// withheld returns the recorded lines that an auditor has demanded, and cannot read.
func (h *history) withheld(of *home, p audit.Period, held map[string]bool) []trueLine {
	return slices.DeleteFunc(slices.Clone(h.lines), func(l trueLine) bool {
		inPeriod := !l.at.Before(p.Since) && (p.Until.IsZero() || !l.at.After(p.Until))
		return held[l.text] || !inPeriod || l.log.home != of && !h.named
	})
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
	of, e := h.handOver(q)
	if withheld := h.withheld(of, always, e.readable()); len(withheld) > 0 && random.IntN(2) == 0 {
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

// judge runs an audit, unless no verdict could be wrong.
func (h *history) judge(q question) *fault {
	of, e := h.handOver(q)
	o := audit.SeriesOptions{Period: audit.Period{Since: h.moment(q.since), Until: h.moment(q.until)}}
	held := e.readable()
	withheld := h.withheld(of, o.Period, held)
	isUntouched := len(q.tampering) == 0 && !of.touched
	if len(withheld) == 0 && !isUntouched {
		return nil
	}
	root := filepath.Join(h.base, "given")
	e.save(root)
	o.Genesis = h.node.Rules()
	o.From = of.from()
	o.Subject = h.name
	o.Path = filepath.Join(root, "logs")
	mode := "offline"
	if q.node {
		mode = "with a node"
		o.Client = h.node.client()
		o.Current = true
	}
	v, err := audit.Series(context.Background(), receiptIn(root), o)
	switch {
	case err != nil && isUntouched:
		return &fault{"untouched, but there is no verdict " + mode, err.Error()}
	case err != nil: // there is no verdict
		return nil
	case isUntouched && v.Result == record.NotValid:
		return &fault{fmt.Sprintf("untouched, but %s %s", v.Code, mode), v.Summary}
	case isUntouched && len(h.homes) == 1 && slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.From != "" }):
		return &fault{"a neighbour is taken for a part of the series", v.Summary}
	case v.Code != record.CodeValid:
		return nil
	}
	for _, l := range withheld {
		isExpired := o.Period.Since.IsZero() && v.Earlier != nil && (l.at.Before(v.Since) || l.log.home == of && l.log.began.Before(v.Since))
		if !isExpired && (q.node || !h.isExcepted(l, of, o.Period, v, held)) {
			return &fault{fmt.Sprintf("valid %s without %s", mode, l.describe(of, e)), fmt.Sprintf("%s of %s: %s", l.text, l.at.Format(time.TimeOnly), v.Summary)}
		}
	}
	return nil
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

// isExcepted reports whether a withheld line falls under an exception of docs/auditing.md that the verdict names.
func (h *history) isExcepted(l trueLine, of *home, p audit.Period, v *audit.SeriesVerdict, held map[string]bool) bool {
	holds := func(fits func(trueLine) bool) bool {
		return slices.ContainsFunc(h.lines, func(other trueLine) bool { return other.log.home == of && held[other.text] && fits(other) })
	}
	names := func(e audit.Exception) bool { return slices.Contains(v.Exceptions, e) }
	isCounted := func(other trueLine) bool {
		isChecked := p.Until.IsZero() || !other.log.began.After(p.Until)
		return isChecked && !other.late && !other.log.restarted && h.written[other.text].After(l.at.Add(2*time.Second))
	}
	switch {
	case l.log.home != of:
		return names(audit.ExceptOtherSeries)
	case p.Until.IsZero() && !holds(func(other trueLine) bool { return !other.late && other.at.After(l.at) }):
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
	return fmt.Sprintf("{setup{%v, %v, %v, %d}, parseSteps(%q), question{%d, parseSteps(%q), %d, %d, %v}}",
		c.named, c.dated, c.shred, c.compress, formatSteps(c.steps), c.home, formatSteps(c.tampering), c.since, c.until, c.node)
}

// oracle runs trials on one node.
type oracle struct {
	*testing.T
	node *memoryNode
	dir  string
}

func withOracle(t *testing.T, test func(oracle)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { test(oracle{t, newMemoryNode(t), dir}) })
}

func (o oracle) play(s setup, steps []step) *history {
	check(os.RemoveAll(o.dir))
	return play(o.node, o.dir, s, steps)
}

func (o oracle) run(c trial) *fault {
	h := o.play(c.setup, c.steps)
	if f := h.judgeFollower(); f != nil {
		return f
	}
	return h.judge(c.question)
}

// simpler returns the trials that have one thing less.
func (c trial) simpler() (all []trial) {
	with := func(change func(*trial)) {
		next := c
		next.steps = slices.Clone(c.steps)
		next.tampering = slices.Clone(c.tampering)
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

// explore plays the history of a seed, and returns the faults that random questions reveal.
func (o oracle) explore(seed uint64, found func(trial, *fault)) {
	random := rand.New(rand.NewPCG(seed, 81))
	c := trial{steps: draw(random, events, 2+random.IntN(7))}
	c.setup = setup{named: random.IntN(2) == 0, dated: random.IntN(2) == 0, shred: random.IntN(2) == 0, compress: max(0, random.IntN(5)-2)}
	h := o.play(c.setup, c.steps)
	if f := h.judgeFollower(); f != nil {
		found(c, f)
		return
	}
	var report []func() // shrinking plays other histories in the same directory
	for i := range 12 {
		c.question = h.ask(random, i >= 2)
		c.node = i%2 == 0
		if f, c := h.judge(c.question), c; f != nil {
			report = append(report, func() { found(c, f) })
		}
	}
	for _, do := range report {
		do()
	}
}

func TestAnAuditAgreesWithWhatReallyHappened(t *testing.T) {
	tier.Need(t, tier.Slow)
	logtest.WithoutSyncs(t)
	const perNode = 100
	seeds := tier.Size[uint64](10, 2000, 10_000)
	for first := uint64(0); first < seeds; first += perNode {
		t.Run(fmt.Sprint("from seed ", first), func(t *testing.T) {
			t.Parallel()
			withOracle(t, func(o oracle) {
				reported := map[string]bool{}
				for seed := first; seed < min(first+perNode, seeds); seed++ {
					o.explore(seed, func(c trial, f *fault) {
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

// knownCases has a small trial for each repair, so that a few seeds need not meet them by chance.
var knownCases = map[string]trial{
	"a late line hides later logs from a node": {setup{}, parseSteps("write rotate late"), question{0, parseSteps("keep-up-to"), 2, 0, true}},
	"a late line closes the period":            {setup{}, parseSteps("rotate late"), question{0, parseSteps("keep-up-to"), 1, 2, false}},
	"a late line by hand closes the period":    {setup{compress: 2}, parseSteps("rotate rotate late-by-hand"), question{0, parseSteps("keep-up-to:1"), 2, 3, false}},
	"a late line of an old release closes it":  {setup{}, parseSteps("rotate late-by-old-release"), question{0, parseSteps("keep-up-to"), 1, 2, false}},
	"a late line of an earlier log is cut":     {setup{}, parseSteps("rotate write late"), question{0, parseSteps("cut"), 2, 0, true}},
	"a withheld log has many pages of batches": {setup{}, parseSteps("write rotate" + strings.Repeat(" write", 110) + " late"), question{0, parseSteps("keep-up-to"), 108, 0, true}},
	"a late line precedes the next start":      {setup{}, parseSteps("outage rotate late-by-hand"), question{0, parseSteps("cut"), 3, 0, false}},
	"a later series has the name":              {setup{named: true}, parseSteps("lose-all"), question{0, nil, 0, 0, true}},
	"an earlier series has the name":           {setup{named: true}, parseSteps("lose-all"), question{1, nil, 0, 0, true}},
	"a new key has the name":                   {setup{named: true}, parseSteps("write new-key"), question{0, nil, 1, 0, true}},
	"a restart names no predecessor":           {setup{}, parseSteps("lose-file:2 write"), question{0, parseSteps("restore-backup"), 0, 0, true}},
	"the log of the period is hidden":          {setup{dated: true}, parseSteps("rotate write rotate"), question{0, parseSteps("remove-later-logs:1 hide:1"), 2, 3, false}},
	"the state is lost during an outage":       {setup{}, parseSteps("outage rotate lose-file"), question{}},
	"a rotated log is shredded":                {setup{shred: true, compress: 1}, parseSteps("rotate"), question{}},
	"an older log is shredded":                 {setup{shred: true, compress: 2}, parseSteps("rotate rotate"), question{}},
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
