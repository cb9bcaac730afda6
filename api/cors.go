package api

import (
	"log/slog"
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// The headers that a page of an allowed origin may send and read, beside those that browsers always allow.
var (
	corsRequestHeaders = strings.Join([]string{
		"Authorization", "Content-Type", "If-None-Match", "Last-Event-ID", client.ConfirmHeader, token.Header,
	}, ", ")
	corsResponseHeaders = strings.Join([]string{
		"ETag", "Link", "Retry-After", "WWW-Authenticate", client.BehindCodeHeader, client.BehindHeader, client.CutOffHeader,
	}, ", ")
)

// preflightSeconds is how long a browser may keep the answer to a preflight.
const preflightSeconds = "600"

// origins is the set of the origins whose pages may call the API (CORS), as browsers spell them.
type origins map[string]bool

func newOrigins(list []string, log *slog.Logger) origins {
	allowed := origins{}
	for i, text := range list {
		origin, err := httpguard.ParseOrigin(text)
		if err != nil {
			log.Error("an entry of Config.CORSOrigins is ignored", "index", i, "error", err)
			continue
		}
		allowed[origin] = true
	}
	return allowed
}

// allow reports whether a request comes from a page of one of the origins.
func (o origins) allow(r *http.Request) bool { return o[r.Header.Get("Origin")] }

// setHeaders lets a page of an allowed origin read the response, even if that is an error.
func (o origins) setHeaders(h http.Header, r *http.Request) {
	if len(o) > 0 {
		h.Add("Vary", "Origin") // also for other origins, because caches keep blocks
	}
	if o.allow(r) {
		h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		h.Set("Access-Control-Expose-Headers", corsResponseHeaders)
	}
}

// isPreflight reports whether a browser asks if its page may send a request. It sends no token with that question.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// answerPreflight gives the same answer for every path. The request that follows is checked like any
// other, so that the page can read why it is refused.
func answerPreflight(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", "GET, HEAD, POST")
	h.Set("Access-Control-Allow-Headers", corsRequestHeaders)
	h.Set("Access-Control-Max-Age", preflightSeconds)
	w.WriteHeader(http.StatusNoContent)
}
