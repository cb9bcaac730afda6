package founding

import "github.com/lp2pnode/lp2pnode/internal/nodekey"

// Relist returns the state with another list, as a founder that cheats would make it.
func (s State) Relist(key *nodekey.Key, change func([]Member)) (*State, error) {
	all := append([]Member(nil), s.List.Members...)
	change(all)
	var err error
	s.List, err = newList(s.Invitation.ChainID(), all, s.List.Time(), key)
	s.Members = all
	return &s, err
}
