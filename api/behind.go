package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// A denial is an answer that a transaction, a block or a position does not exist. Before the node sends
// one, it asks Node.Behind and looks again. If it is still behind, the denial says so. Other answers
// never wait for that, and the validators are asked at most once a second.

// lag is the result of Node.Behind. It is zero if the node is up to date.
type lag struct{ code, why string }

// lookupState is what a request to an operation that depends on the chain knows about the node's lag.
type lookupState struct {
	node     *node.Node
	response huma.Context
	lag      lag // set before the handler looks again
}

type lookupStateKey struct{}

// withLookupState is the middleware of the operations that depend on the chain.
func (r *routes) withLookupState(ctx huma.Context, next func(huma.Context)) {
	next(huma.WithValue(ctx, lookupStateKey{}, &lookupState{node: r.node, response: ctx}))
}

// markKnownBehind adds chainview.KnownBehindHeader to a response.
func (r *routes) markKnownBehind(ctx huma.Context, next func(huma.Context)) {
	var why string
	if ctx.Method() == http.MethodPost && ctx.Operation().Path == submitPath {
		why = r.whyBehindLately()
	} else {
		why = whyKnownBehind(r.node)
	}
	ctx.SetHeader(chainview.KnownBehindHeader, cmp.Or(why, "no"))
	next(ctx)
}

// whyBehindLately is whyKnownBehind for thousands of submissions a second, whose answers deny nothing. A good result
// counts for a moment.
func (r *routes) whyBehindLately() string {
	const lifetime = 5 * time.Millisecond
	if last := r.lastCurrent.Load(); last != nil && time.Since(*last) < lifetime {
		return ""
	}
	why := whyKnownBehind(r.node)
	if why == "" {
		r.lastCurrent.Store(new(time.Now()))
	}
	return why
}

// whyKnownBehind returns the reason for which the node's status says that it is behind or not synced, or "". Even
// one missing block counts, because it may take minutes on a slow link.
func whyKnownBehind(n *node.Node) string {
	if n.Network() == nil { // a data directory has no peers to compare itself with
		return ""
	}
	code, why := n.KnownBehind()
	if code == "" {
		code, why = n.NotSynced()
	}
	if code == problems.FetchingCertificates { // The node has the latest blocks.
		return ""
	}
	if code != "catching_up" {
		return why
	}
	if waiting := n.Network().Sync().Waiting; waiting != "" {
		return why + "; " + waiting
	}
	return why
}

// lookupStateOf returns nil for an operation that does not depend on the chain.
func lookupStateOf(ctx context.Context) *lookupState {
	s, _ := ctx.Value(lookupStateKey{}).(*lookupState)
	return s
}

// announce adds the headers of a denial to the response, if the node is behind.
func (s *lookupState) announce(l lag) {
	if l.code == "" {
		return
	}
	s.response.SetHeader(client.BehindCodeHeader, l.code)
	s.response.SetHeader(client.BehindHeader, l.why)
	if l.mayPassSoon(s.node) {
		s.response.SetHeader("Retry-After", strconv.Itoa(retryAfter))
	}
}

// mayPassSoon reports whether it is worth a client's time to wait for the node.
func (l lag) mayPassSoon(n *node.Node) bool {
	switch l.code {
	case "catching_up", "no_quorum", "awaits_trust":
		return true
	case "no_peers": // unless it knows nobody to connect to
		mayBeNode := func(p p2p.Peer) bool { return p.Kind == p2p.KindNode || p.Kind == p2p.KindUnknown }
		return len(n.MissingPeers()) > 0 || slices.ContainsFunc(n.Network().Peers(), mayBeNode)
	}
	return false
}

// answer returns the result of a handler, which it calls a second time after a denial.
func (r *routes) answer[O any](ctx context.Context, o *huma.Operation, handle func() (*O, error)) (*O, error) {
	out, err := handle()
	p := r.problemOrNil(ctx, o, err)
	if s := lookupStateOf(ctx); s != nil && isDenial(out, p) && r.confirmsDenials(o, s) {
		memoryOf(ctx).work.shrink(0) // a denial is small, and the confirmation may take seconds
		s.lag.code, s.lag.why = r.node.Behind(ctx)
		out, err = handle()
		p = r.problemOrNil(ctx, o, err)
		if s.lag.code != "" && isDenial(out, p) {
			s.announce(s.lag)
			addLag(out, p, s.lag)
		}
	}
	if p != nil {
		return nil, p
	}
	return out, nil
}

// problemOrNil translates the error of a handler.
func (r *routes) problemOrNil(ctx context.Context, o *huma.Operation, err error) *problem {
	if err == nil {
		return nil
	}
	p := problemOf(ctx, r.log, o.OperationID, err)
	if p.denies() && !strings.HasPrefix(o.Path, adminPath) {
		return problemOf(ctx, r.log, o.OperationID, cmp.Or(cannotDeny(r.node), error(p)))
	}
	return p
}

// confirmsDenials reports whether a denial of this request has to wait for Node.Behind.
func (r *routes) confirmsDenials(o *huma.Operation, s *lookupState) bool {
	stopped := r.node.Network() == nil // a data directory has nobody to ask
	declined := s.response.Header(client.ConfirmHeader) == "no"
	return !stopped && !declined && !has(o, independentOfLag)
}

func (p *problem) denies() bool {
	return p.Status == http.StatusNotFound || p.Status == http.StatusGone
}

// isDenial reports whether a problem, or else a response, says that something does not exist.
func isDenial(out any, p *problem) bool {
	if p != nil {
		return p.denies()
	}
	const emptyPage = "[]"
	switch out := out.(type) {
	case *output[client.TxStatus]: // a transaction that this node has dropped may be in a block that it lacks
		return out.Body.Pending == nil && out.Body.Included == nil
	case *output[lookupResult]:
		return len(out.Body.Matches) == 0
	case *output[client.ReceiptCheck]:
		return out.Body.Code == record.CodeNodeLacksBlock
	case *output[[]chain.RuleResult]:
		return slices.ContainsFunc(out.Body, func(r chain.RuleResult) bool { return r.Rule == chain.RulePrevHash && !r.OK })
	case *output[[]mention]:
		return len(out.Body) == 0
	case *output[[]chain.Handover]:
		return len(out.Body) == 0
	case *cacheable[[]block]:
		return string(out.Body) == emptyPage
	case *cacheable[[]chain.Header]:
		return string(out.Body) == emptyPage
	}
	return false
}

// addLag fills the fields behind and behind_code of a denial. An array has only the headers.
func addLag(out any, p *problem, l lag) {
	if p != nil {
		p.BehindCode, p.Behind = l.code, l.why
		return
	}
	switch out := out.(type) {
	case *output[client.TxStatus]:
		out.Body.BehindCode, out.Body.Behind = l.code, l.why
	case *output[lookupResult]:
		out.Body.BehindCode, out.Body.Behind = l.code, l.why
	case *output[client.ReceiptCheck]:
		out.Body.BehindCode, out.Body.Behind = l.code, l.why
	}
}
