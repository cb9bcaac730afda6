package doctor

import (
	"context"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/group/departure"
)

// checkRemnants names the nodes that are still admitted although they have left in part. That is
// a problem only if the operators have decided that the node leaves.
func (c *checker) checkRemnants(ctx context.Context) (results []Result) {
	if c.status == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	g, err := departure.Read(ctx, c.api, c.rules.Params)
	if err != nil {
		return nil // the member list needs the node's token, and other failures have their own checks
	}
	for _, r := range g.Remnants(slices.Collect(maps.Keys(c.rules.Params.Validators))) {
		if found, fix := g.Describe(r); r.IsFault() {
			results = append(results, problem(fix, "%s", found))
		} else {
			results = append(results, ok("%s; %s", found, fix))
		}
	}
	return results
}
