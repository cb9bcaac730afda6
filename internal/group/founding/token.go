// Package founding lets several organisations agree on a closed chain with one invitation
// (protocol §8). The founder gathers a node key and an administration key from each, and makes a
// List. Everybody derives the genesis from that list, and people compare its hash.
//
// Each step is on disk before anybody else learns of it, so an interrupted founding continues,
// and an invitation never gets a second list.
package founding

import (
	"bytes"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// tokenPrefix does not begin with ordinaryPrefix, so the token cannot be taken for an ordinary invitation.
	tokenPrefix    = "lp2pf1"
	ordinaryPrefix = "lp2p1"
)

// Token is the invitation to a founding. It has the bytes of an ordinary one, with the name of the
// chain in the place of the genesis hash.
type Token struct{ invite.Token }

func newToken(chainID string, founder peer.ID) (t Token) {
	copy(t.Genesis[:], chainID)
	t.Inviter = founder
	_, _ = rand.Read(t.Secret[:]) // never fails
	return t
}

// IsToken reports whether a text is meant as the invitation to a founding.
func IsToken(text string) bool { return strings.HasPrefix(input.Token(text), tokenPrefix) }

// IsIncomplete is invite.IsIncomplete for the invitation to a founding.
func IsIncomplete(text string) bool {
	rest, ours := strings.CutPrefix(input.Token(text), tokenPrefix)
	return ours && invite.IsIncomplete(ordinaryPrefix+rest)
}

// ParseToken reads a token. White space in it does not matter.
func ParseToken(text string) (Token, error) {
	rest, ours := strings.CutPrefix(input.Token(text), tokenPrefix)
	if !ours {
		return Token{}, errors.New("this is not an invitation to a genesis ceremony")
	}
	inner, err := invite.Parse(ordinaryPrefix + rest)
	if err != nil {
		return Token{}, err
	}
	t := Token{inner}
	if CheckChainID(t.ChainID()) != nil || len(t.Addrs) == 0 || t.Trust != (chain.Hash{}) {
		return Token{}, errors.New("the invitation was changed on the way: copy the whole text again")
	}
	return t, nil
}

// String returns the text of the token.
func (t Token) String() string {
	return tokenPrefix + strings.TrimPrefix(t.Token.String(), ordinaryPrefix)
}

// MarshalText implements encoding.TextMarshaler.
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Token) UnmarshalText(text []byte) (err error) {
	*t, err = ParseToken(string(text))
	return err
}

// ChainID returns the name of the future chain.
func (t Token) ChainID() string { return string(bytes.TrimRight(t.Genesis[:], "\x00")) }

// Same reports whether two tokens invite to one founding. The founder's addresses may differ.
func (t Token) Same(other Token) bool {
	return t.Genesis == other.Genesis && t.Inviter == other.Inviter && t.Secret == other.Secret
}

func (t Token) founder() chain.Address { return chain.Address(t.Inviter.String()) }
