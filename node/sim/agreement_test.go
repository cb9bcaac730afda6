package sim

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestAllViewsAgreeOnEachCode provokes each cause of the table in a real node. The status, /readyz, /livez, the metrics,
// doctor and, in the tier browser, the web UI then have to show the same codes, and an alert has to cover the cause.
func TestAllViewsAgreeOnEachCode(t *testing.T) {
	tier.Need(t, tier.Simulation)
	all := scenes()
	for _, cause := range condition.Causes() {
		isProvoked := slices.ContainsFunc(all, func(s scene) bool { return slices.Contains(s.causes, cause) })
		if row := cause.Row(); row.Report != condition.Unreported && !isProvoked {
			t.Errorf("no scene provokes %s of the check %s", row.Code, row.Check)
		}
	}
	rules := string(must(os.ReadFile("../../deploy/monitoring/rules.yml")))
	v := newViewer(t)
	for _, s := range all {
		t.Run(strings.ReplaceAll(s.name, " ", "-"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &witness{T: t, viewer: v, rules: rules}
				s.play(w)
				if want, got := slices.Sorted(slices.Values(s.causes)), slices.Sorted(slices.Values(w.seen)); !slices.Equal(got, want) {
					t.Errorf("the scene promises the causes %v, but shows %v", want, got)
				}
			})
		})
	}
}

// witness judges the moments of a scene.
type witness struct {
	*testing.T
	viewer *viewer
	rules  string // of the alerts
	seen   []condition.Cause
}

// apiOf returns an API that the viewer can read without a token.
func apiOf(n *node.Node) *api.Server {
	return api.New(n, api.Config{Token: n.APIToken(), Auth: api.AuthOpen})
}

// sees requires that all views of a node agree, and that they show these causes. Without causes, they must show nothing.
func (w *witness) sees(n *Node, causes ...condition.Cause) {
	w.Helper()
	w.seesThrough(n.Node, apiOf(n.Node), causes...)
}

func (w *witness) seesThrough(n *node.Node, server *api.Server, causes ...condition.Cause) {
	w.Helper()
	v := w.viewer.look(w.T, n, server)
	codes := failingCodes(v.status.Problems, v.status.Warnings)
	w.Logf("the status has %q", codes)
	if len(causes) == 0 && len(codes) > 0 {
		w.Errorf("want a healthy node, got %+v and %+v", v.status.Problems, v.status.Warnings)
	}
	for _, cause := range causes {
		w.requireReported(cause.Row(), &v)
		w.requireAlert(cause, v.metrics)
	}
	w.seen = append(w.seen, causes...)

	w.requireSame("/readyz", failingCodes(v.status.Problems), failingCodes(v.ready.Checks))
	if v.ready.OK != (len(v.status.Problems) == 0) {
		w.Errorf("/readyz says %t, and the status has the problems %+v", v.ready.OK, v.status.Problems)
	}
	w.requireSame("the metric", codes, v.metricCodes())
	w.requireDoctor(codes, &v)
	if w.viewer.browser != nil {
		w.requirePage(codes, &v)
	}
}

func (w *witness) requireSame(view string, want, got []string) {
	w.Helper()
	if !slices.Equal(got, want) {
		w.Errorf("%s has %q, but the status has %q", view, got, want)
	}
}

// requireReported requires that a cause is where its row says.
func (w *witness) requireReported(row *condition.Row, v *views) {
	w.Helper()
	lists := map[string][]client.Check{"the warnings": v.status.Warnings}
	switch row.Report {
	case condition.Readiness:
		lists = map[string][]client.Check{"the problems": v.status.Problems}
	case condition.Liveness:
		lists["/livez"] = v.live.Checks
	}
	for name, list := range lists {
		if !slices.ContainsFunc(list, func(c client.Check) bool { return c.Code == row.Code && c.Name == row.Check }) {
			w.Errorf("want %s of the check %s in %s, got %+v", row.Code, row.Check, name, list)
		}
	}
	if v.live.OK != (row.Report != condition.Liveness) {
		w.Errorf("with %s, /livez says %+v", row.Code, v.live)
	}
}

func (w *witness) requireDoctor(codes []string, v *views) {
	w.Helper()
	var failing []string
	for _, r := range v.doctor {
		failing = append(failing, r.Code)
		if !slices.Contains(codes, r.Code) {
			w.Errorf("doctor fails for something that the status lacks: %+v", r)
		}
	}
	if removed := condition.Removed.Row().Code; slices.Contains(codes, removed) && slices.Contains(failing, removed) {
		return // Doctor does not blame the network for what follows from the node's removal.
	}
	w.requireSame("doctor", codes, setOf(failing))
}

func (w *witness) requirePage(codes []string, v *views) {
	w.Helper()
	if v.status.CutOffCode != "" { // The page has a sentence of its own for that field.
		codes = setOf(append(slices.Clone(codes), v.status.CutOffCode))
	}
	w.requireSame("the web UI", codes, setOf(v.page.Codes))
	isWell := len(codes) == 0 && v.status.TimeWarning == ""
	calmWords := "Nothing is wrong"
	if v.status.Ended != nil {
		calmWords = "its records can still be checked"
	}
	if strings.Contains(v.page.Verdict, calmWords) != isWell {
		w.Errorf("the web UI says %q, and the status has %q", v.page.Verdict, codes)
	}
}

var codesLeftToOtherAlerts = regexp.MustCompile(`lp2pnode_problem\{code!~"(.*)"\} == 1`)

// requireAlert requires a rule whose condition holds for these metrics because of the cause.
func (w *witness) requireAlert(cause condition.Cause, metrics string) {
	w.Helper()
	row := cause.Row()
	others := codesLeftToOtherAlerts.FindStringSubmatch(w.rules)
	if others != nil && !regexp.MustCompile("^(?:"+others[1]+")$").MatchString(row.Code) {
		return // NodeNeedsAttention covers it.
	}
	series, value := fmt.Sprintf("lp2pnode_check_ok{check=%q}", row.Check), "0"
	switch cause {
	case condition.DiskLow: // Writes pause at the node's next look at the disk, so this alert has fired long before.
		if !strings.Contains(w.rules, "expr: lp2pnode_disk_free_bytes < 8 * lp2pnode_disk_min_free_bytes\n") {
			w.Errorf("no alert covers %s", row.Code)
		}
		return
	case condition.CatchingUp:
		series = "lp2pnode_synced"
	case condition.WritesPaused:
		series, value = "lp2pnode_writes_paused", "1"
	case condition.ValidatorContradicts:
		series, value = "lp2pnode_validator_contradicts", "1"
	case condition.ConflictingBlocks:
		series, value = "lp2pnode_validator_conflicting_blocks", "1"
	case condition.DiskFilling, condition.LimitNear, condition.CertificateExpiring:
		series, value = fmt.Sprintf("lp2pnode_problem{code=%q}", row.Code), "1"
	}
	sample := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(series) + `(\{.*\})? ` + value + "$")
	if !strings.Contains(w.rules, "expr: "+series+" == "+value+"\n") || !sample.MatchString(metrics) {
		w.Errorf("no alert covers %s: want a rule and a sample for %s == %s", row.Code, series, value)
	}
}
