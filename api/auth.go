package api

import (
	"cmp"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// access decides which requests the node answers.
//
//   - The Host header must name this node. Otherwise a web page could point its own name to this
//     machine's address (DNS rebinding) and read the API.
//   - Web pages of other origins cannot write. Browsers do not let them read.
//   - Pages of the allowed origins are the exception, but never have more rights than a reading token.
//   - Clients on this machine may write. Others need the token, except for transactions, which
//     their senders have signed.
//   - /v1/admin, profiles, templates and submitted blocks always need the token.
//   - If the node is private, all other requests need a token too, also from this machine: a proxy
//     that adds no header looks like a local program. isPublic has the exceptions.
type access struct {
	hosts  httpguard.Hosts
	token  string // "" if there is none
	origin *http.CrossOriginProtection
	cors   httpguard.Origins // whose pages are exempt from that protection

	private     bool         // reading needs a token
	readers     *token.Set   // nil without a running node
	isEphemeral bool         // the node has no data directory
	nodeToken   string       // that of api.token, which reads also if Config.Token is another
	dir         string       // the data directory
	exposed     *atomic.Bool // the API has an address or a name for other machines
}

func newAccess(cfg Config) access {
	a := access{hosts: httpguard.NewHosts(cfg.Hosts), token: cfg.Token, origin: http.NewCrossOriginProtection(), exposed: new(atomic.Bool)}
	a.exposed.Store(len(cfg.Hosts) > 0)
	return a
}

// check returns nil if the node may answer a request, and otherwise what to answer instead.
func (a *access) check(r *http.Request, who role) *problem {
	if !a.hosts.Allow(r.Host, httpguard.ByLoopback(r)) {
		return newProblem(http.StatusForbidden, "unknown host %.100q: call the node localhost or by its IP address, "+
			"or allow the name with --hosts", r.Host)
	}
	if p := a.checkOrigin(r, who); p != nil {
		return p
	}
	switch {
	case isPublic(r) || httpguard.IsPreflight(r):
		return nil
	case who == operator || who == reader && readerMay(r):
		return nil
	case !a.private && !needsToken(r) && (isRead(r) || isLocal(r) || strings.HasPrefix(r.URL.Path, submitPath)):
		return nil
	case a.private && who == stranger:
		return refuseStranger(r)
	case a.token == "":
		return newProblem(http.StatusUnauthorized, "this request needs a token, but the program that embeds this node has given its API none; "+
			"that program has to set api.Config.Token, for example to Node.APIToken()")
	case a.isEphemeral:
		return refuseWithoutTokenFile(r, who)
	case who == reader:
		return newProblem(http.StatusForbidden, "a reading token does not allow this request; "+
			"the token is in the file api.token of the node's data directory")
	case token.Of(r) == "":
		return newProblem(http.StatusUnauthorized, "this request needs the API token, which commands take from LP2P_TOKEN, and which other programs "+
			"send as `Authorization: Bearer TOKEN`; "+
			"the token is in the file api.token of the node's data directory")
	}
	return newProblem(http.StatusUnauthorized, "%s; the right one is in the file api.token of the node's data directory",
		cmp.Or(token.Mistake(token.Of(r)), "wrong token"))
}

// refuseWithoutTokenFile answers for an ephemeral node if a request lacks the API token.
func refuseWithoutTokenFile(r *http.Request, who role) *problem {
	const advice = "this node is ephemeral, so it has no file api.token: use the token that it has printed at its start, if any, " +
		"or else a node with a data directory"
	switch {
	case who == reader:
		return newProblem(http.StatusForbidden, "a reading token does not allow this request; %s", advice)
	case token.Of(r) == "":
		return newProblem(http.StatusUnauthorized, "this request needs the API token, which commands take from LP2P_TOKEN; %s", advice)
	}
	return newProblem(http.StatusUnauthorized, "%s; %s", cmp.Or(token.Mistake(token.Of(r)), "wrong token"), advice)
}

// checkOrigin refuses what a web page of another origin may not do with any token.
func (a *access) checkOrigin(r *http.Request, who role) *problem {
	switch allowed := a.cors.Allow(r); {
	case allowed && (httpguard.IsPreflight(r) || isPublic(r) || readerMay(r)):
		return nil
	case allowed:
		return newProblem(http.StatusForbidden, "web pages of other origins have at most the rights of a reading token, "+
			"which does not allow this request; send it from a program outside the browser")
	case httpguard.IsPreflight(r):
		return newProblem(http.StatusForbidden, "web pages of other origins cannot call this node: "+
			"got Origin %.100q; allow it with --cors-origins", r.Header.Get("Origin"))
	case who == reader && readerMay(r): // a page cannot add a token without a preflight
		return nil
	case a.origin.Check(r) != nil:
		return newProblem(http.StatusForbidden, "web pages of other origins cannot write to this node: "+
			"got Origin %.100q; use the web UI at http://%s%s/, or allow the origin with --cors-origins", r.Header.Get("Origin"), r.Host, prefixOf(r))
	}
	return nil
}

// needsToken reports whether a request needs the token even from this machine.
func needsToken(r *http.Request) bool { return isOperatorRoute(r.Method, r.URL.Path) }

// isOperatorRoute reports whether a route is only for those who have the token.
func isOperatorRoute(method, path string) bool {
	isMining := path == templatePath || method == http.MethodPost && path == blocksPath
	return isMining || strings.HasPrefix(path, adminPath) || strings.HasPrefix(path, debugPath)
}

func isRead(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// proxyHeaders are what proxies add to requests that they forward.
var proxyHeaders = []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", prefixHeader, "X-Forwarded-Proto", "X-Real-Ip", "Via"}

// isLocal reports whether a request comes from a program on this machine. A proxy on this
// machine calls for others: it adds a header or passes on the name that its client used.
func isLocal(r *http.Request) bool {
	for _, name := range proxyHeaders {
		if _, ok := r.Header[name]; ok {
			return false
		}
	}
	host, ok := httpguard.HostName(r.Host)
	if !ok || !httpguard.ByLoopback(r) {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}
