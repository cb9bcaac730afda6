package api

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// prefixHeader names the path below which a proxy serves the API. The proxy removes that path from
// requests, and the node adds it to the paths in its responses.
const prefixHeader = "X-Forwarded-Prefix"

// prefixForm matches paths that need no quoting in headers and JSON, and that cannot name a host.
var prefixForm = regexp.MustCompile(`^(/[\w.~%@+-]+)+$`)

// prefixOf returns the path of the API as the client sees it, without a final slash. It is empty
// without a proxy, and if the header is malformed.
func prefixOf(r *http.Request) string {
	prefix := strings.TrimSuffix(r.Header.Get(prefixHeader), "/")
	if !prefixForm.MatchString(prefix) {
		return ""
	}
	return prefix
}

// prefixLinks puts prefix before the absolute paths of a response's redirect and links.
func prefixLinks(h http.Header, prefix string) {
	if target := h.Get("Location"); strings.HasPrefix(target, "/") {
		h.Set("Location", prefix+target)
	}
	if links := h.Get("Link"); links != "" {
		h.Set("Link", strings.ReplaceAll(links, "</", "<"+prefix+"/"))
	}
}

// prefixKey is the key of a request's prefix in its context.
type prefixKey struct{}

// withServer adds the request's prefix to an OpenAPI document. Without it, tools call the root of the host.
func withServer(ctx context.Context, document []byte) []byte {
	prefix, _ := ctx.Value(prefixKey{}).(string)
	if prefix == "" || len(document) == 0 {
		return document
	}
	return fmt.Appendf(nil, `{"servers":[{"url":%q}],%s`, prefix, document[1:])
}
