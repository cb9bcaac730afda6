package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/invite"
	"github.com/lp2pnode/lp2pnode/node/members"
)

// admissionHandlers implements the operations on invitations and members.
type admissionHandlers struct{ admission *node.Admission }

func invitationInfo(i invite.Invitation) client.Invitation {
	out := client.Invitation{ID: i.ID.String(), Since: i.Since, Until: i.Until, Uses: i.Uses, Joined: []string{}}
	for _, id := range i.Joined {
		out.Joined = append(out.Joined, id.String())
	}
	return out
}

func (h admissionHandlers) invitations(context.Context, *struct{}) (*output[[]client.Invitation], error) {
	list := []client.Invitation{}
	for _, i := range h.admission.Invitations().All() {
		list = append(list, invitationInfo(i))
	}
	return ok(list), nil
}

type inviteInput struct {
	Body client.InvitationRequest
}

func (h admissionHandlers) invite(_ context.Context, in *inviteInput) (*output[client.Invitation], error) {
	validFor := time.Duration(min(in.Body.Seconds, int64(invite.MaxTime/time.Second)+1)) * time.Second
	token, i, local, err := h.admission.Invite(validFor, in.Body.Uses)
	switch {
	case errors.Is(err, node.ErrUnreachable), errors.Is(err, members.ErrNotOwner):
		return nil, newProblem(http.StatusConflict, err.Error())
	case errors.Is(err, invite.ErrInvalid):
		return nil, newProblem(http.StatusUnprocessableEntity, err.Error())
	case err != nil:
		return nil, err
	}
	out := invitationInfo(i)
	out.Token, out.Local = token, local
	return ok(out), nil
}

type revokeInput struct {
	ID string `query:"id" required:"true" doc:"id of the invitation"`
}

// revoke ends an invitation. If there is none, that is no error, as in unban.
func (h admissionHandlers) revoke(_ context.Context, in *revokeInput) (*output[client.Revoked], error) {
	id, err := parsePeerID(in.ID)
	if err != nil {
		return nil, err
	}
	revoked, err := h.admission.RevokeInvitation(id)
	if err != nil {
		return nil, err
	}
	return ok(client.Revoked{ID: id.String(), Revoked: revoked}), nil
}

func (h admissionHandlers) members(context.Context, *struct{}) (*output[client.Members], error) {
	doc := h.admission.Members().Document()
	if doc == nil {
		return ok(client.Members{Open: true, Members: []chain.Address{}}), nil
	}
	return ok(client.Members{Owner: doc.Owner, Version: doc.Version, Members: doc.Members}), nil
}

type addMemberInput struct {
	Body client.MemberRequest
}

func (h admissionHandlers) addMember(ctx context.Context, in *addMemberInput) (*output[client.Members], error) {
	id, err := chain.ParseAddress(in.Body.ID)
	if err != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, err.Error())
	}
	if err := h.admission.Members().Add(id); err != nil {
		return nil, membersProblem(err)
	}
	return h.members(ctx, nil)
}

type removeMemberInput struct {
	ID string `query:"id" required:"true" doc:"peer id of the member"`
}

func (h admissionHandlers) removeMember(ctx context.Context, in *removeMemberInput) (*output[client.Members], error) {
	removed, err := h.admission.RemoveMember(chain.Address(in.ID))
	if err != nil {
		return nil, membersProblem(err)
	}
	if !removed {
		return nil, newProblem(http.StatusNotFound, fmt.Sprintf("%s is not a member; lp2pnode member list shows all", in.ID))
	}
	return h.members(ctx, nil)
}

func membersProblem(err error) error {
	switch {
	case errors.Is(err, members.ErrOpen), errors.Is(err, members.ErrNotOwner):
		return newProblem(http.StatusConflict, err.Error())
	case errors.Is(err, members.ErrChange):
		return newProblem(http.StatusUnprocessableEntity, err.Error())
	}
	return err
}
