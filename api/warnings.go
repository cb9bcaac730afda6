package api

import (
	"context"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/departure"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// warnings returns those of the node, the failed checks of /livez, and what only the API knows. reading is as in client.Status.
func (h *handlers) warnings(ctx context.Context, reading string) []client.Check {
	return slices.Concat(problemsOf(h.node.Alive()), convert(h.node.Warnings(), checkOf), h.ownWarnings(ctx, reading))
}

func (h *handlers) ownWarnings(ctx context.Context, reading string) (found []client.Check) {
	list := h.node.Admission().Members()
	if reading == client.ReadingPublic && (list.Waiting() || list.Document() != nil) {
		found = append(found, client.Check{Name: "access", Code: problems.PublicAPI, Detail: problems.PublicAPIDetail, Fix: problems.PublicAPIFix})
	}
	if g, known := h.groupAfterRemoval(ctx); known {
		self := client.MemberNode{ID: chain.Address(h.node.ID()), Name: nameIn(h.node.Agent())}
		founders := slices.Collect(maps.Keys(h.node.Rules().Params.Validators))
		found = append(found, g.Faults(self, len(h.node.Network().Nodes()) > 0, founders)...)
	}
	return found
}

// groupAfterRemoval returns the node's lists if an organisation or a member has been voted out, because they take a
// while to read. If the system account cannot be read, the check of the store says why.
func (h *handlers) groupAfterRemoval(ctx context.Context) (g departure.Group, known bool) {
	g = departure.Group{Organisations: &client.Organisations{}, Validators: &client.Validators{}}
	if h.node.Rules().Params.Organisations != nil {
		system, err := h.organisationSystemAccount()
		if err != nil {
			return g, false
		}
		g.Organisations = new(organisationsOf(system))
	}
	isRemoved := func(o client.Organisation) bool { return o.Administrator == "" }
	if !slices.ContainsFunc(g.Organisations.Organisations, isRemoved) && !h.hasLeavingMember() {
		return g, false
	}
	if v, err := h.validators(ctx, nil); err == nil { // A chain may have none.
		g.Validators = &v.Body
	}
	members, err := adminHandlers{node: h.node, log: h.log}.members(ctx, nil)
	if err != nil {
		return g, false
	}
	g.Members = &members.Body
	return g, true
}

func (h *handlers) hasLeavingMember() bool {
	doc := h.node.Admission().Members().Document()
	return doc != nil && slices.ContainsFunc(doc.Members, func(id chain.Address) bool {
		_, leaving := h.node.Admission().Affiliation(id)
		return leaving
	})
}

// warningMetrics implements prometheus.Collector. It adds the warnings of the API to the node's metric of problems.
type warningMetrics struct {
	handlers *handlers
	reading  func() string
}

// Describe implements prometheus.Collector.
func (warningMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m warningMetrics) Collect(to chan<- prometheus.Metric) {
	values := map[string]float64{problems.PublicAPI: 0, problems.Removed: 0, problems.MemberRemains: 0}
	for _, w := range m.handlers.ownWarnings(context.Background(), m.reading()) {
		values[w.Code] = 1
	}
	desc := prometheus.NewDesc(problems.Metric, problems.MetricHelp, []string{"code"}, nil)
	for code, value := range values {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, code)
	}
}
