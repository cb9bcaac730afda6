package api

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node"
)

// Auth says whether reading needs a token.
type Auth string

// The values of Config.Auth. Any other counts as AuthToken.
const (
	AuthAuto  Auth = ""      // AuthToken if the node admits only members, and AuthOpen otherwise
	AuthToken Auth = "token" // every request needs a token, except for health checks and the page's files
	AuthOpen  Auth = "open"  // everybody who reaches the API may read, and submit transactions
)

// role is what the token of a request allows.
type role int

const (
	stranger role = iota // no valid token
	reader               // a reading token
	operator             // Config.Token
)

// caller is what handlers know about the permissions of a request.
type caller struct {
	mayRead       bool
	reading       string // as in client.Status
	allowedOrigin bool   // it is a page of one of Config.CORSOrigins
}

// callerKey is the key of a caller in the context of a request.
type callerKey struct{}

func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

// protect gives a the tokens of a node, and decides whether reading needs one.
func (a *access) protect(n *node.Node, auth Auth) {
	a.readers, a.nodeToken, a.dir = token.SetOf(n), n.APIToken(), n.Path()
	a.isEphemeral = n.Path() == ""
	a.private = auth != AuthOpen && (auth != AuthAuto || n.Admission().AdmitsOnlyMembers())
	if a.private {
		n.Admission().WithholdGenesis()
	}
}

// identify returns the role of a request, and the request with a context that ends if its token is
// revoked. The caller must call done.
func (a *access) identify(r *http.Request) (_ *http.Request, who role, done func()) {
	ctx, who, done := a.roleOf(r.Context(), token.Of(r))
	if who == stranger {
		// A proxy may check a token of its own, which a command sends in both headers, and put the node's into Authorization.
		ctx, who, done = a.roleOf(r.Context(), token.Bearer(r))
	}
	c := caller{mayRead: !a.private || who != stranger, reading: a.reading(), allowedOrigin: a.cors.Allow(r)}
	return r.WithContext(context.WithValue(ctx, callerKey{}, c)), who, done
}

// roleOf returns the role that a token gives. For a reading token, the context ends when that is revoked. Call done
// at the end of the request.
func (a *access) roleOf(ctx context.Context, secret string) (_ context.Context, who role, done func()) {
	switch {
	case secret == "":
	case token.Equal(secret, a.token):
		who = operator
	case a.private && token.Equal(secret, a.nodeToken):
		who = reader
	case a.readers != nil:
		if inUse, end, valid := a.readers.Use(ctx, secret); valid {
			return inUse, reader, end
		}
	}
	return ctx, who, func() {}
}

// reading says who may read.
func (a *access) reading() string {
	switch {
	case a.private:
		return client.ReadingToken
	case a.exposed.Load():
		return client.ReadingPublic
	}
	return client.ReadingLocal
}

// listensOn notes whether other machines reach a listener.
func (a *access) listensOn(addr net.Addr) {
	if tcp, ok := addr.(*net.TCPAddr); ok && !tcp.IP.IsLoopback() {
		a.exposed.Store(true)
	}
}

// pageFile matches the paths of the page's files, which are the same on all nodes, and of its QR codes.
var pageFile = regexp.MustCompile(`^/(docs|(web|docs)/[\w-]+\.(js|css|svg)|web/qr\.png)?$`)

// isPublic reports whether a request needs no token on any node.
func isPublic(r *http.Request) bool {
	path := r.URL.Path
	return isRead(r) && (path == livePath || path == readyPath || pageFile.MatchString(path)) || path == signInPath
}

// readerMay reports whether a reading token allows a request: it reads, asks for a verdict, or submits
// what somebody has signed.
func readerMay(r *http.Request) bool {
	path := r.URL.Path
	return !needsToken(r) && (isRead(r) || strings.HasPrefix(path, submitPath) || path == "/v1/receipts/verify" || path == "/v1/explain")
}

// refuseStranger is the answer of a node that demands a token to a request without a valid one.
func refuseStranger(r *http.Request) *problem {
	if token.Of(r) == "" {
		return newProblem(http.StatusUnauthorized, "this node needs a token for reading: ask its operator for one").withCode(string(client.CodeTokenNeeded))
	}
	detail := cmp.Or(token.Mistake(token.Of(r)), "the token is wrong or revoked: ask the node's operator for a new one")
	return newProblem(http.StatusUnauthorized, "%s", detail).withCode(string(client.CodeTokenInvalid))
}

// answerChallenge proves to a local command that this is the node of a data directory, before the
// command sends that directory's token. The command may not know the directory. It gets the path
// only if it names the challenge in the header Connection, which a proxy does not pass on.
func (a *access) answerChallenge(h http.Header, r *http.Request) {
	challenge := r.Header.Get(token.ChallengeHeader)
	if challenge == "" || !a.private {
		return
	}
	h.Set(token.ProofHeader, token.Proof(a.nodeToken, challenge))
	if isLocal(r) && r.Header.Get("Connection") == token.ChallengeHeader {
		h.Set(token.DirHeader, url.PathEscape(a.dir))
	}
}

// withoutDetails leaves only the result of a health check for a client that may not read.
func withoutDetails(ctx context.Context, out *output[client.Health]) *output[client.Health] {
	if !callerOf(ctx).mayRead {
		out.Body.Checks = []client.Check{{Name: "node", OK: out.Body.OK}} // clients recognise a node by a check
	}
	return out
}
