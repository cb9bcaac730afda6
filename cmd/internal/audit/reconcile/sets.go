package reconcile

// sets is a union-find structure. Each element has its parent, and a root is its own.
type sets []int

func (s sets) find(element int) int {
	for s[element] != element {
		s[element] = s[s[element]]
		element = s[element]
	}
	return element
}

func (s sets) join(a, b int) { s[s.find(a)] = s.find(b) }

func (s sets) same(a, b int) bool { return s.find(a) == s.find(b) }
