package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const invitationsPath = adminPath + "invitations"

// Invitation is an invitation of a node. Only the answer to Invite has its token.
type Invitation struct {
	ID     string    `json:"id" doc:"names the invitation; it does not help to join"`
	Token  string    `json:"token,omitempty" doc:"what a new node needs for lp2pnode join; the node does not keep it"`
	Local  bool      `json:"local,omitempty" doc:"set with the token if it works in the local network only"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"`
	Uses   int       `json:"uses" doc:"how many nodes may join"`
	Joined []string  `json:"joined" doc:"peer ids of the nodes that have joined"`
}

// InvitationRequest is the body of POST /v1/admin/invitations.
type InvitationRequest struct {
	Seconds int64 `json:"seconds" minimum:"1" doc:"how long the invitation is valid"`
	Uses    int   `json:"uses" minimum:"1" maximum:"1000" doc:"how many nodes may join"`
}

// Revoked is the response of DELETE /v1/admin/invitations.
type Revoked struct {
	ID      string `json:"id"`
	Revoked bool   `json:"revoked" doc:"whether there was such an invitation"`
}

// Invite makes an invitation. It needs the token of the API.
func (c *Client) Invite(ctx context.Context, validFor time.Duration, uses int) (*Invitation, error) {
	body, err := json.Marshal(InvitationRequest{Seconds: int64(validFor / time.Second), Uses: uses})
	if err != nil {
		return nil, fmt.Errorf("invite: %w", err)
	}
	return post[*Invitation](ctx, c, invitationsPath, body)
}

// Invitations returns the invitations of the last month, the oldest first. It needs the token of
// the API.
func (c *Client) Invitations(ctx context.Context) ([]Invitation, error) {
	return get[[]Invitation](ctx, c, invitationsPath, nil)
}

// RevokeInvitation ends an invitation and reports whether there was one. Nodes that have joined
// stay. It needs the token of the API.
func (c *Client) RevokeInvitation(ctx context.Context, id string) (bool, error) {
	r, err := call[Revoked](ctx, c, http.MethodDelete, invitationsPath, url.Values{"id": {id}}, nil)
	return r.Revoked, err
}

const membersPath = adminPath + "members"

// Members is the group that a node belongs to.
type Members struct {
	Open    bool            `json:"open" doc:"the node admits everybody, and the other fields are empty"`
	Owner   chain.Address   `json:"owner" doc:"the node that can change the list"`
	Version uint64          `json:"version"`
	Members []chain.Address `json:"members" doc:"peer ids"`
}

// MemberRequest is the body of POST /v1/admin/members.
type MemberRequest struct {
	ID string `json:"id" maxLength:"128" doc:"peer id"`
}

// Members returns the group of the node. It needs the token of the API.
func (c *Client) Members(ctx context.Context) (*Members, error) {
	return get[*Members](ctx, c, membersPath, nil)
}

// AddMember adds a member, and returns the group. It needs the token of the API.
func (c *Client) AddMember(ctx context.Context, id string) (*Members, error) {
	body, err := json.Marshal(MemberRequest{id})
	if err != nil {
		return nil, fmt.Errorf("add a member: %w", err)
	}
	return post[*Members](ctx, c, membersPath, body)
}

// RemoveMember removes a member, and returns the group. It needs the token of the API.
func (c *Client) RemoveMember(ctx context.Context, id string) (*Members, error) {
	return call[*Members](ctx, c, http.MethodDelete, membersPath, url.Values{"id": {id}}, nil)
}
