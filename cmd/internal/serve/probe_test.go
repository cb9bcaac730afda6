package serve

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestProbesOfHAProxyAreAnswered(t *testing.T) {
	w := newWorld(t, nil)
	nodetest.Await(t, "a ready gateway", func() bool { return w.call(http.MethodGet, "/readyz", "").status == http.StatusOK })
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		for _, path := range []string{"/readyz", "/livez"} {
			probe := httptest.NewRequest(method, path, nil)
			probe.Host = ""
			answer := httptest.NewRecorder()
			w.server.ServeHTTP(answer, probe)
			if answer.Code != http.StatusOK {
				t.Errorf("%s %s: want status 200, got %d", method, path, answer.Code)
			}
		}
	}
}
