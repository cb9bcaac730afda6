package token

// Owner lets a public type have a Set without making Set a part of its API. The type embeds Owner
// under an unexported name, and other packages of this module call SetOf.
type Owner struct{ set *Set }

// Own returns the Owner of a Set.
func Own(s *Set) Owner { return Owner{s} }

func (o *Owner) ownSet() *Set { return o.set }

// SetOf returns the Set of a value that embeds an Owner.
func SetOf(owner interface{ ownSet() *Set }) *Set { return owner.ownSet() }
