package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/node"
)

// silentNode is a transport that never gets an answer.
type silentNode struct{}

func (silentNode) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestRecordSaysThatTheNodeIsSilentAndThatNothingIsLeft(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	apiTransport = func() http.RoundTripper { return silentNode{} }
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(4*time.Second, interrupt)
		var out strings.Builder
		code := run(ctx, []string{"record", "--text", "x"}, d.env, nil, &out, &out)
		if code != exitInterrupted || !strings.HasPrefix(out.String(), "waiting for an answer of the node at") || !strings.HasSuffix(out.String(), "Nothing was sent.\n") {
			t.Errorf("exit %d, %q", code, &out)
		}
	})
}
