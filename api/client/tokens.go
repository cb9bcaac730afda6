package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

const tokensPath = adminPath + "tokens"

// The values of Status.Reading.
const (
	ReadingToken  = "token"  // reading needs a token
	ReadingLocal  = "local"  // no token, and the API listens on loopback only
	ReadingPublic = "public" // no token, and the API has an address or a host name for other machines
)

// TokenInfo describes a reading token. Only the response to AddToken has the token itself.
type TokenInfo struct {
	Name  string    `json:"name"`
	Token string    `json:"token,omitempty" doc:"the secret; the node does not keep it"`
	Since time.Time `json:"since"`
	Once  bool      `json:"once,omitempty" doc:"it works only for one POST /v1/sign-in, which has not come yet"`
}

// TokenRequest is the body of POST /v1/admin/tokens.
type TokenRequest struct {
	Name string `json:"name" doc:"who gets the token: at most 64 lowercase letters, digits and . _ @ -"`
	Once bool   `json:"once,omitempty" doc:"make a token for a link that signs in one browser, by POST /v1/sign-in"`
}

// AddToken makes a reading token. It needs the token of api.token.
func (c *Client) AddToken(ctx context.Context, request TokenRequest) (*TokenInfo, error) {
	return c.call[*TokenInfo](ctx, http.MethodPost, tokensPath, request)
}

// Tokens returns the reading tokens, the oldest first. It needs the token of api.token.
func (c *Client) Tokens(ctx context.Context) ([]TokenInfo, error) {
	return c.get[[]TokenInfo](ctx, tokensPath)
}

// RevokeToken ends a reading token and reports whether there was one. It needs the token of api.token.
func (c *Client) RevokeToken(ctx context.Context, name string) (bool, error) {
	r, err := c.call[Revoked](ctx, http.MethodDelete, tokensPath+"?name="+url.QueryEscape(name), nil)
	return r.Revoked, err
}
