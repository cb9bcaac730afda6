package api

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// addStore adds what fills the disk.
func (h *handlers) addStore(s *client.Status) {
	u := h.node.Usage()
	s.PaceMS = uint64(u.Pace.Milliseconds())
	s.Notes = problemsOf(h.node.Notes())
	s.Store = &client.StoreUsage{Bytes: u.StoreBytes, GrowthPerDay: u.GrowthPerDay, GrowthUnknown: u.GrowthUnknown}
	if !math.IsInf(u.DaysLeft, 1) {
		days := uint64(min(u.DaysLeft, canonical.MaxInteger))
		s.Store.DaysLeft = &days
	}
	for _, name := range slices.Sorted(maps.Keys(u.Organisations)) {
		s.Store.Organisations = append(s.Store.Organisations, client.OrganisationShare{Name: name, Share: u.Organisations[name]})
	}
	slices.SortStableFunc(s.Store.Organisations, func(a, b client.OrganisationShare) int { return cmp.Compare(b.Share, a.Share) })
}
