package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
)

const adoptionPath = adminPath + "adoption"

// Adoption is how far the validators are with adopting a version of the rules, /v1/admin/adoption.
type Adoption struct {
	Rules   uint64         `json:"rules" doc:"version of the rules that is in force at the tip"`
	Signed  bool           `json:"signed" doc:"this node offers its signature to the other validators"`
	Enough  bool           `json:"enough" doc:"the signatures are there, and the governance transaction is on its way"`
	Nodes   []AdoptionNode `json:"nodes" doc:"this node, the validators and the connected peers, sorted by id"`
	Version uint64         `json:"version" doc:"version of the rules that is to be adopted"`
}

// AdoptionNode is what a node has just answered about a version of the rules.
type AdoptionNode struct {
	ID     chain.Address `json:"id" doc:"peer id"`
	Name   string        `json:"name,omitempty" doc:"name that the node gives itself, or else its organisation in the genesis ceremony; not verified"`
	Power  uint64        `json:"power" doc:"voting power; 0 if it is no validator"`
	State  string        `json:"state" enum:"signed,able,adopted,too_old,unreachable" doc:"able if its program knows the rules, but it has not signed; adopted if they are in force there"`
	Quorum bool          `json:"quorum,omitempty" doc:"its signature also counts if some validators do not sign"`
}

// AdoptionRequest is the body of POST /v1/admin/adoption.
type AdoptionRequest struct {
	Version uint64 `json:"version" doc:"version of the rules"`
	Quorum  bool   `json:"quorum,omitempty" doc:"let the signature also count if some validators do not sign, as long as the others are a quorum"`
}

// Adoption makes the node ask its peers whether they know a version of the rules, and have signed for it.
// If the chain cannot adopt that version, a *Problem has the reason. It needs Client.Token.
func (c *Client) Adoption(ctx context.Context, version uint64) (*Adoption, error) {
	return c.get[*Adoption](ctx, fmt.Sprint(adoptionPath, "?version=", version))
}

// Adopt makes the node, which is a validator, sign for a version of the rules. The node sends the order by
// itself once the other validators have signed too, and that cannot be undone. It needs Client.Token.
func (c *Client) Adopt(ctx context.Context, request AdoptionRequest) (*Adoption, error) {
	return c.call[*Adoption](ctx, http.MethodPost, adoptionPath, request)
}

// WithdrawAdoption undoes Adopt, unless the order has been sent. It needs Client.Token.
func (c *Client) WithdrawAdoption(ctx context.Context, version uint64) (*Adoption, error) {
	return c.call[*Adoption](ctx, http.MethodDelete, fmt.Sprint(adoptionPath, "?version=", version), nil)
}
