package api

import (
	"cmp"
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
)

func addAdoptionRoutes(r *routes, h adminHandlers) {
	const path = adminPath + "adoption"
	r.add(operation(validatorRoutes, "GET "+path, "adoption", "Ask the peers whether they know a version of the rules, and have signed for it"), h.adoption)
	r.add(operation(validatorRoutes, "POST "+path, "adopt", "Sign for a version of the rules. The node sends the governance transaction once the other validators have signed"), h.adopt)
	r.add(operation(validatorRoutes, "DELETE "+path, "withdrawAdoption", "Take back this node's signature for a version of the rules"), h.withdrawAdoption)
}

type adoptionInput struct {
	Version uint64 `query:"version" required:"true" doc:"version of the rules" example:"2"`
}

func (h adminHandlers) adoption(ctx context.Context, in *adoptionInput) (*output[client.Adoption], error) {
	s, err := h.node.Adoption().Survey(ctx, in.Version)
	if err != nil {
		return nil, err
	}
	out := client.Adoption{Rules: s.InForce, Version: s.Version}
	out.Enough = s.InForce < s.Version && s.Order() != ""
	described := h.describeNodes(convert(s.Nodes, func(n adoption.Node) chain.Address { return n.Address }))
	for i, n := range s.Nodes {
		name := cmp.Or(described[i].Name, described[i].Organisation)
		out.Nodes = append(out.Nodes, client.AdoptionNode{ID: n.Address, Name: name, Power: n.Power, State: string(n.State), Quorum: n.Quorum})
		if string(n.Address) == h.node.ID() {
			out.Signed = n.State == adoption.Signed
		}
	}
	return ok(out), nil
}

func (h adminHandlers) adopt(ctx context.Context, in *input[client.AdoptionRequest]) (*output[client.Adoption], error) {
	if err := h.node.Adoption().Consent(ctx, in.Body.Version, in.Body.Quorum); err != nil {
		return nil, err
	}
	return h.adoption(ctx, &adoptionInput{in.Body.Version})
}

func (h adminHandlers) withdrawAdoption(ctx context.Context, in *adoptionInput) (*output[client.Adoption], error) {
	if err := h.node.Adoption().Withdraw(in.Version); err != nil {
		return nil, err
	}
	return h.adoption(ctx, in)
}
