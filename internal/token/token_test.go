package token

import (
	"net/http"
	"testing"
)

func TestTokenComesFromTheFirstHeaderThatHasOne(t *testing.T) {
	const offers = "lp2p, lp2p.socket"
	for want, header := range map[string]http.Header{
		"own":    {Header: {"own"}, "Authorization": {"Bearer bearer"}},
		"bearer": {"Authorization": {"Bearer bearer"}, "Sec-Websocket-Protocol": {offers}},
		"socket": {"Authorization": {"Basic cHJveHk6"}, "Sec-Websocket-Protocol": {offers}},
		"":       {"Authorization": {"Basic cHJveHk6"}},
	} {
		if got := Of(&http.Request{Header: header}); got != want {
			t.Errorf("%v: want %q, got %q", header, want, got)
		}
	}
}
