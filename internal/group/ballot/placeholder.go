package ballot

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The rules have no order that withdraws a vote, but a validator's next ballot replaces its open one.
// A withdrawal is therefore a ballot that names its voter, and that no other validator casts.
const (
	// placeholderPower is what a voter proposes for itself. A ballot on an unused address would look
	// more harmless, but would halt the chain if the voter became the only validator just before it.
	placeholderPower = 999_999_999
	// placeholderPrefix begins the name of an organisation whose key nobody has.
	placeholderPrefix = "withdrawn-vote."
)

// ErrPlaceholder is the reason not to cast a ballot that has the form of a placeholder.
var ErrPlaceholder = errors.New("that is the placeholder of a withdrawn vote, which nobody should second")

// ValidatorPlaceholder returns the ballot with which a voter withdraws its vote on a validator.
func ValidatorPlaceholder(voter chain.Address) chain.Ballot {
	return chain.Ballot{Validator: voter, Power: placeholderPower}
}

// PlaceholderName returns the organisation that a voter proposes to withdraw its vote on another one.
func PlaceholderName(voter chain.Address) string {
	sum := sha256.Sum256([]byte(voter))
	return fmt.Sprintf("%s%x", placeholderPrefix, sum[:16])
}

// OrganisationPlaceholder returns the request for which a voter votes to withdraw its vote on an
// organisation. Its key is forgotten at once.
func OrganisationPlaceholder(rules *chain.Rules, voter chain.Address) chain.WriterRequest {
	seed := make([]byte, ed25519.SeedSize)
	rand.Read(seed)
	return rules.SignWriterRequest(PlaceholderName(voter), seed)
}

// IsPlaceholder reports whether a ballot is the placeholder of any voter.
func IsPlaceholder(b chain.Ballot) bool { return b == ValidatorPlaceholder(b.Validator) }

// IsPlaceholderName reports whether a name is reserved for placeholders.
func IsPlaceholderName(name string) bool { return strings.HasPrefix(name, placeholderPrefix) }
