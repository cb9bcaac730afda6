package api_test

import (
	"context"
	"net"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestClientInTheProcessNeedsNoPortAndHasTheToken(t *testing.T) {
	t.Parallel()
	n := nodetest.Open(t, nodetest.Config())
	c := api.New(n, api.Config{Token: n.APIToken()}).Client()
	if status, err := c.Status(t.Context()); err != nil || status.PeerID != n.ID() {
		t.Errorf("got %+v, %v", status, err)
	}
	if _, err := c.Raw(t.Context(), "/v1/admin/bans", nil); err != nil {
		t.Error(err)
	}
}

func TestServeEndsWhileAClientInTheProcessGoesOn(t *testing.T) {
	t.Parallel()
	s := api.New(nodetest.Open(t, nodetest.Config()), api.Config{})
	c := s.Client()
	stream, err := c.HTTP.Get(c.URL() + "/v1/events")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Serve(ended, l); err != nil {
		t.Error(err)
	}
	if _, err := c.Status(t.Context()); err != nil {
		t.Error(err)
	}
}
