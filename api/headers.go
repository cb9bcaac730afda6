package api

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// chainHeaders describes the headers of the responses that depend on the chain. The OpenAPI document
// declares them, and pages of the allowed origins can read them.
var chainHeaders = map[string]*huma.Param{
	client.CutOffHeader:         header(huma.TypeString, `"no", or why the node is cut off from its network`),
	chainview.KnownBehindHeader: header(huma.TypeString, `"no", or why the node knows that it may lack the latest blocks`),
	client.BehindCodeHeader:     header(huma.TypeString, "set if a denial means only not yet: a code for why the node is behind"),
	client.BehindHeader:         header(huma.TypeString, "the same reason as a sentence"),
	"Retry-After":               retryAfterHeader,
}

// viewHeaders is like chainHeaders for the view of the chain that the answer to a read covers.
var viewHeaders = map[string]*huma.Param{
	chainview.HeightHeader:     header(huma.TypeInteger, "the height of the node's tip when it began to look"),
	chainview.TimestampHeader:  header(huma.TypeInteger, "the timestamp of that tip, Unix ms"),
	chainview.SettledHeader:    header(huma.TypeString, "the height and the hash of its last settled block at that moment, separated by a space"),
	chainview.RecoveriesHeader: header(huma.TypeString, "the hashes of the recoveries that the node has adopted, separated by spaces; absent if there are none"),
	chainview.NonceHeader:      header(huma.TypeString, "nonce and next_nonce of the account in Lp2p-Account at that moment, separated by a space"),
}

// refusalHeaders is like chainHeaders for the state of a transaction.
var refusalHeaders = map[string]*huma.Param{
	chainview.RefusedHeader: header(huma.TypeString, `"yes" if the node knows that submitting the transaction again cannot succeed; absent otherwise`),
}

// problemHeaders is like chainHeaders for the errors of all operations.
var problemHeaders = map[string]*huma.Param{
	"Retry-After":      retryAfterHeader,
	"WWW-Authenticate": header(huma.TypeString, "with status 401: the scheme Bearer"),
}

var retryAfterHeader = header(huma.TypeInteger, "with status 429 or 503, or if a node that is behind may catch up soon: seconds to wait before you try again")

var confirmParameter = &huma.Param{
	Name: client.ConfirmHeader, In: "header", Schema: &huma.Schema{Type: huma.TypeString},
	Description: `with "no", the node sends a denial at once, without confirming that it is up to date`,
}

var accountParameter = &huma.Param{
	Name: chainview.AccountHeader, In: "header", Schema: &huma.Schema{Type: huma.TypeString},
	Description: "an address; the response then says in Lp2p-Nonce how many of its transactions the answer covers",
}

func header(schemaType, description string) *huma.Param {
	return &huma.Param{Description: description, Schema: &huma.Schema{Type: schemaType}}
}

// exposedHeaders returns the headers that a page of an allowed origin may read, beside those that
// browsers always allow.
func exposedHeaders() []string {
	names := []string{"ETag", "Link"} // the type cacheable declares them
	names = slices.AppendSeq(names, maps.Keys(chainHeaders))
	names = slices.AppendSeq(names, maps.Keys(viewHeaders))
	names = slices.AppendSeq(names, maps.Keys(refusalHeaders))
	names = slices.AppendSeq(names, maps.Keys(problemHeaders))
	slices.Sort(names)
	return slices.Compact(names)
}

// declareHeaders adds to the description of all operations the headers that are not fields of a handler's input or output.
func (r *routes) declareHeaders() {
	for _, path := range r.OpenAPI().Paths {
		for _, o := range []*huma.Operation{path.Get, path.Post, path.Delete} {
			if o == nil {
				continue
			}
			declare(o.Responses["default"], problemHeaders)
			if readsChain(o) {
				declareAll(o, confirmParameter, chainHeaders)
			}
			if hasView(o) {
				declareAll(o, accountParameter, viewHeaders)
			}
			if has(o, showsRefusal) {
				declare(o.Responses["200"], refusalHeaders)
			}
		}
	}
}

// declareAll adds a header of the request to an operation, and headers to each of its responses.
func declareAll(o *huma.Operation, request *huma.Param, headers map[string]*huma.Param) {
	o.Parameters = append(o.Parameters, request)
	for _, response := range o.Responses {
		declare(response, headers)
	}
}

func declare(response *huma.Response, headers map[string]*huma.Param) {
	if response.Headers == nil {
		response.Headers = map[string]*huma.Param{}
	}
	maps.Copy(response.Headers, headers)
}

// readsChain reports whether the answer of an operation depends on how much of the chain the node has.
func readsChain(o *huma.Operation) bool {
	return !has(o, independentOfChain) && !strings.HasPrefix(o.Path, adminPath)
}

// forbidSharedCaches leaves a response to the cache of its own client, whatever its handler has allowed.
// It is not enough to leave out public, because a cache does not know that the header Lp2p-Token is a
// credential (RFC 9111 §3.5).
func forbidSharedCaches(h http.Header) {
	if h.Get("Cache-Control") == "no-store" {
		return
	}
	directives := []string{"private"}
	for directive := range strings.SplitSeq(strings.Join(h.Values("Cache-Control"), ","), ",") {
		directive = strings.TrimSpace(directive)
		switch name, _, _ := strings.Cut(strings.ToLower(directive), "="); name {
		case "", "private", "public", "s-maxage":
		default:
			directives = append(directives, directive)
		}
	}
	h.Set("Cache-Control", strings.Join(directives, ", "))
}
