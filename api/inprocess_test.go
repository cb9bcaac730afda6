package api_test

import (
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
