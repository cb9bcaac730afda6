package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Discovery is how far a node has got with finding its peers, GET /v1/discovery.
type Discovery struct {
	Missing    []MissingPeer `json:"missing" doc:"the peers that the node wants and has failed to reach, the most important first, at most 256"`
	Interfaces []Interface   `json:"interfaces" doc:"the state of mDNS on each network interface; empty if the node does not use mDNS"`
}

// MissingPeer is a peer that a node wants and has failed to reach.
type MissingPeer struct {
	ID          string    `json:"id,omitempty" doc:"peer id; absent if nobody has answered at the address yet"`
	Source      string    `json:"source" enum:"validator,bootstrap,mdns,remembered" doc:"why the node wants it"`
	Entry       string    `json:"entry,omitempty" doc:"the bootstrap entry that leads to it"`
	Address     string    `json:"address,omitempty" doc:"its most promising multiaddr; absent if none is known"`
	Error       string    `json:"error" doc:"why the last attempt failed"`
	Fix         string    `json:"fix" doc:"what to do"`
	NextAttempt time.Time `json:"next_attempt" doc:"in the past while an attempt is under way"`
}

// String describes the peer, the last error and the next attempt in one line.
func (m MissingPeer) String() string {
	text := m.Source + " peer"
	if m.ID != "" {
		text += " " + m.ID
	}
	if m.Address != "" {
		text += " at " + m.Address
	}
	text += " cannot be reached (" + m.Error + "); the next attempt is "
	if wait := time.Until(m.NextAttempt).Round(time.Second); wait > 0 {
		return text + "in " + wait.String()
	}
	return text + "under way"
}

// Interface is a network interface of a node's machine.
type Interface struct {
	Name    string `json:"name"`
	Problem string `json:"problem,omitempty" doc:"why mDNS does not work there"`
}

// Discovery returns the missing peers of the node, and the state of mDNS.
func (c *Client) Discovery(ctx context.Context) (*Discovery, error) {
	return c.get[*Discovery](ctx, "/v1/discovery")
}

// ForgetPeers makes the node forget a remembered peer that is not connected, or all of them if id is
// "all". It returns the ids of the forgotten peers. It needs the node's token.
func (c *Client) ForgetPeers(ctx context.Context, id string) ([]string, error) {
	return c.call[[]string](ctx, http.MethodDelete, adminPath+"peers?id="+url.QueryEscape(id), nil)
}

// ConnectRequest is the body of POST /v1/admin/peers.
type ConnectRequest struct {
	Address string `json:"address" maxLength:"1024" doc:"one address, in any form of a bootstrap address: a host name or IP address with an optional port, or a multiaddr"`
}

// ConnectPeer makes the node dial one address in any form of --bootstrap, and returns the peers there that have
// completed the handshake. Only a DNS name leads to more than one. If there is none, the error is a *Problem with
// status 409 and the reason. It needs Client.Token.
func (c *Client) ConnectPeer(ctx context.Context, address string) ([]Peer, error) {
	return c.call[[]Peer](ctx, http.MethodPost, adminPath+"peers", ConnectRequest{Address: address})
}
