package members

import (
	"crypto/ed25519"
	"fmt"
	"maps"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// State is what a member knows beside the list: the validators, and whom they name as the owner.
type State struct {
	Nominations map[chain.Address]Nomination `json:"nominations"` // the newest of each validator
	Seq         uint64                       `json:"seq"`         // a decision after which these were the validators
	Validators  chain.Validators             `json:"validators"`
}

// Nomination is a validator's signed choice of an owner.
type Nomination struct {
	Owner     chain.Address   `json:"owner"`
	Signature chain.Signature `json:"signature"`
	Version   uint64          `json:"version"` // a higher one replaces it
}

func (n Nomination) signedBytes(genesis chain.Hash) []byte {
	return fmt.Appendf(nil, `{"chain":"%s","nominate":"%s","version":%d}`, genesis, n.Owner, n.Version)
}

func (n Nomination) replaces(old Nomination) bool {
	return n.Version > old.Version || n.Version == old.Version && n.Owner > old.Owner
}

const maxStateBytes = 64 << 10

// ParseState reads a state for the chain with this genesis hash, and checks its signatures.
func ParseState(text []byte, genesis chain.Hash) (State, error) {
	var s State
	if len(text) > maxStateBytes {
		return State{}, fmt.Errorf("want at most %d bytes, got %d", maxStateBytes, len(text))
	}
	if _, err := canonical.FromJSON(text, &s); err != nil {
		return State{}, err
	}
	if len(s.Validators) == 0 {
		s.Validators = nil
	} else if err := s.Validators.Check(); err != nil {
		return State{}, err
	}
	for from, n := range s.Nominations {
		key, err := from.Key()
		if err != nil || n.Owner == "" || s.Validators[from] == 0 || !ed25519.Verify(key, n.signedBytes(genesis), n.Signature[:]) {
			return State{}, fmt.Errorf("the nomination of %q is not signed by a validator for this chain", from)
		}
	}
	return s, nil
}

// Line returns the state as peers and the data directory get it: canonical JSON and a line feed.
func (s State) Line() []byte {
	raw, err := canonical.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("members: encode the state: %v", err)) // addresses are ASCII
	}
	return append(raw, '\n')
}

// Power returns the voting power of the validators that name each owner.
func (s State) Power() map[chain.Address]uint64 {
	power := map[chain.Address]uint64{}
	for from, n := range s.Nominations {
		power[n.Owner] += s.Validators[from]
	}
	return power
}

// named returns the owner that a quorum names, or "".
func (s State) named() chain.Address {
	for owner, power := range s.Power() {
		if s.Validators.HasQuorum(power) {
			return owner
		}
	}
	return ""
}

// admits reports whether a node may connect without being on the list.
func (s State) admits(a chain.Address) bool { return s.Validators[a] > 0 || a != "" && a == s.named() }

// reachedBy reports whether the validators of a chain are at least as new as those of s.
func (s State) reachedBy(final chain.ProofStart) bool {
	return final.Validators != nil && final.Seq >= s.Seq
}

// withValidators returns the state with other validators, and without nominations of former ones.
func (s State) withValidators(seq uint64, v chain.Validators) State {
	kept := maps.Clone(s.Nominations)
	maps.DeleteFunc(kept, func(from chain.Address, _ Nomination) bool { return v[from] == 0 })
	return State{Nominations: kept, Seq: seq, Validators: v}
}

func (s State) withNomination(from chain.Address, n Nomination) State {
	all := map[chain.Address]Nomination{}
	maps.Copy(all, s.Nominations)
	all[from], s.Nominations = n, all
	return s
}
