package httpguard

import (
	"log/slog"
	"net/http"
	"strings"
)

// preflightSeconds is how long a browser may keep the answer to a preflight.
const preflightSeconds = "600"

// Origins is the set of the origins whose pages may call a server (CORS). The zero value allows none.
type Origins struct {
	allowed map[string]bool // as ParseOrigin spells them
	exposed string
}

// NewOrigins returns the set of the origins in a list. Their pages may read the exposed headers of a
// response. An entry that is not an origin is logged and ignored.
func NewOrigins(list, exposed []string, log *slog.Logger) Origins {
	o := Origins{allowed: map[string]bool{}, exposed: strings.Join(exposed, ", ")}
	for i, text := range list {
		origin, err := ParseOrigin(text)
		if err != nil {
			log.Error("an entry of CORSOrigins is ignored", "index", i, "error", err)
			continue
		}
		o.allowed[origin] = true
	}
	return o
}

// Allow reports whether a request comes from a page of one of the origins. Browsers write the host in
// lower case only for http and https, so the case is ignored.
func (o Origins) Allow(r *http.Request) bool {
	return o.allowed[strings.ToLower(r.Header.Get("Origin"))]
}

// SetHeaders lets a page of an allowed origin read the response, even if that is an error.
func (o Origins) SetHeaders(h http.Header, r *http.Request) {
	if len(o.allowed) > 0 {
		h.Add("Vary", "Origin") // also for other origins, because caches keep some responses
	}
	if o.Allow(r) {
		h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		h.Set("Access-Control-Expose-Headers", o.exposed)
	}
}

// IsPreflight reports whether a browser asks if its page may send a request. It sends no token with that question.
func IsPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

// AnswerPreflight gives the same answer for every path. The request that follows is checked like any
// other, so that the page can read why it is refused.
//
// The page may send every header that it asks for, because libraries add their own for tracing and
// caching, and no header gives it further rights. The usual ones are always named, which saves preflights.
func AnswerPreflight(w http.ResponseWriter, r *http.Request) {
	headers := append([]string{"Authorization", "Content-Type"}, r.Header.Values("Access-Control-Request-Headers")...)
	h := w.Header()
	h.Set("Access-Control-Allow-Methods", "GET, HEAD, POST")
	h.Set("Access-Control-Allow-Headers", strings.Join(headers, ", "))
	h.Set("Access-Control-Max-Age", preflightSeconds)
	w.WriteHeader(http.StatusNoContent)
}
