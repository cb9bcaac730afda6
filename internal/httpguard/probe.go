package httpguard

import "net/http"

// ProbeAsGet returns a GET request in place of a load balancer's health check with the method OPTIONS, which
// is HAProxy's default. Its default path, /, stands for /readyz. All other requests are returned as they are,
// including a browser's preflight.
func ProbeAsGet(r *http.Request) *http.Request {
	if r.Method != http.MethodOptions || r.Header.Get("Origin") != "" {
		return r
	}
	path := r.URL.Path
	if path == "/" {
		path = "/readyz"
	}
	if path != "/readyz" && path != "/livez" {
		return r
	}
	probe := r.Clone(r.Context())
	probe.Method = http.MethodGet
	probe.URL.Path = path
	return probe
}

// IsProbe reports whether a request reads /livez or /readyz.
func IsProbe(r *http.Request) bool {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	return isRead && (r.URL.Path == "/livez" || r.URL.Path == "/readyz")
}
