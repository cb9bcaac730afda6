package compat_test

import (
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// listMetrics notes the node's own metrics with their types and labels. It notes the values
// of labels only if the node is new: later they depend on what has happened.
func (n *process) listMetrics(isNew bool) {
	_, text := n.get("/metrics")
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	check(n.t, err)
	identities := []string{"agent", "chain", "genesis", "peer_id", "validator"}
	for name, family := range families {
		if !strings.HasPrefix(name, "lp2pnode_") {
			continue
		}
		n.facts.add("metric %s %s", name, strings.ToLower(family.GetType().String()))
		for _, series := range family.Metric {
			for _, label := range series.Label {
				n.facts.add("metric %s label %s", name, label.GetName())
				if isNew && label.GetValue() != "" && !slices.Contains(identities, label.GetName()) {
					n.facts.add("metric %s label %s = %s", name, label.GetName(), label.GetValue())
				}
			}
		}
	}
}
