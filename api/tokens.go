package api

import (
	"context"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	people "github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

const (
	tokensPath = adminPath + "tokens"
	signInPath = "/v1/sign-in"
)

func addTokenRoutes(r *routes, admin adminHandlers) {
	r.add(operation(tokenRoutes, "GET "+tokensPath, "tokens", "Reading tokens, the oldest first", independentOfChain), admin.tokens)
	r.add(operation(tokenRoutes, "POST "+tokensPath, "addToken", "Make a reading token", independentOfChain), admin.addToken)
	r.add(operation(tokenRoutes, "DELETE "+tokensPath, "revokeToken", "Revoke a reading token, and end its event streams",
		independentOfChain), admin.revokeToken)
	r.add(operation(tokenRoutes, "POST "+signInPath, "signIn", "Exchange a token that was made with once for a lasting one",
		independentOfChain), admin.signIn)
}

func tokenInfo(e token.Entry) client.TokenInfo {
	return client.TokenInfo{Name: e.Name, Since: e.Since, Once: e.Once}
}

func (h adminHandlers) tokens(context.Context, *struct{}) (*output[[]client.TokenInfo], error) {
	return ok(convert(token.SetOf(h.node).All(), tokenInfo)), nil
}

func (h adminHandlers) addToken(_ context.Context, in *input[client.TokenRequest]) (*output[client.TokenInfo], error) {
	secret, entry, err := token.SetOf(h.node).Add(people.Trim(in.Body.Name), in.Body.Once)
	if err != nil {
		return nil, err
	}
	h.log.Info("reading token added", "name", entry.Name)
	out := tokenInfo(entry)
	out.Token = secret
	return ok(out), nil
}

type nameInput struct {
	Name string `query:"name" required:"true" doc:"name of the token"`
}

// revokeToken ends a token. If there is none, that is no error, as in unban.
func (h adminHandlers) revokeToken(_ context.Context, in *nameInput) (*output[client.Revoked], error) {
	name := people.Trim(in.Name)
	revoked, err := token.SetOf(h.node).Revoke(name)
	if revoked {
		h.log.Info("reading token revoked", "name", name)
	}
	return ok(client.Revoked{ID: name, Revoked: revoked}), err
}

// signIn is the body of POST /v1/sign-in, and its response.
type signIn struct {
	Token string `json:"token" maxLength:"200"`
}

func (h adminHandlers) signIn(_ context.Context, in *input[signIn]) (*output[signIn], error) {
	lasting, err := token.SetOf(h.node).Exchange(in.Body.Token)
	if err == nil && lasting == "" {
		return nil, newProblem(http.StatusUnprocessableEntity, "this link works only once, and it is used or revoked: run lp2pnode open again")
	}
	return ok(signIn{lasting}), err
}
