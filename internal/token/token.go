// Package token has the bearer tokens of HTTP servers: it reads them from requests, compares them,
// and keeps a Set of named ones that can be revoked while they are in use.
package token

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// Header carries a token past a proxy that removes the header Authorization, or needs it for its password.
	Header = "Lp2p-Token"

	// Protocol is the WebSocket subprotocol of a client that offers its token as a second one, after
	// Protocol and a dot. A browser can set no other header of a WebSocket.
	Protocol = "lp2p"

	// A client sends random text in ChallengeHeader, and the server answers with the Proof in
	// ProofHeader. If the client is on the server's machine, DirHeader has the directory of the
	// token's file, escaped like a segment of a URL's path.
	ChallengeHeader = "Lp2p-Challenge"
	ProofHeader     = "Lp2p-Proof"
	DirHeader       = "Lp2p-Data-Dir"
)

// Of returns the token of a request, or "".
func Of(r *http.Request) string {
	if secret := r.Header.Get(Header); secret != "" {
		return input.Token(secret)
	}
	if secret := Bearer(r); secret != "" {
		return secret
	}
	for _, offer := range input.List(r.Header.Get("Sec-WebSocket-Protocol")) {
		if secret, ok := strings.CutPrefix(offer, Protocol+"."); ok {
			return secret
		}
	}
	return ""
}

// Bearer returns the token in the header Authorization of a request, or "".
func Bearer(r *http.Request) string {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return input.Token(secret)
}

// Equal reports whether two tokens are the same and not empty. Its time does not depend on where they differ.
func Equal(a, b string) bool {
	return a != "" && subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1
}

// Proof shows that a server knows a token, without showing the token.
func Proof(secret, challenge string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte("lp2p token proof\n" + challenge))
	return hex.EncodeToString(mac.Sum(nil))
}
