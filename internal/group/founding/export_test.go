package founding

import "crypto/ed25519"

// Relist returns the state with another list, as a founder that cheats would make it.
func (s State) Relist(key ed25519.PrivateKey, change func([]Member)) (*State, error) {
	all := append([]Member(nil), s.List.Members...)
	change(all)
	var err error
	s.List, err = newList(s.Invitation.ChainID(), all, s.List.Time(), key)
	s.Members = all
	return &s, err
}
