package keys

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrInAgent means that a Store has only the address of a key, because ssh-agent holds the secret.
var ErrInAgent = errors.New("its secret is in ssh-agent, which does not give it out")

// AddAgent stores a name for a key that ssh-agent holds. Errors are those of Add.
func (s *Store) AddAgent(name string, address chain.Address) (Entry, error) {
	if _, err := chain.ParseAddress(string(address)); err != nil {
		return Entry{}, err
	}
	if err := s.checkNew(name, address); err != nil {
		return Entry{}, err
	}
	return s.write(name, keyFile{Address: address, SSHAgent: true})
}
