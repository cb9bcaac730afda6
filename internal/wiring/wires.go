package wiring

// Wires lets a public type offer functions to other packages of this module, and to nobody else. T is a struct of
// the owner's package whose methods are those functions. The owner embeds Wires under an unexported name:
//
//	type wires struct{ s *Store }
//	type wired = wiring.Wires[wires]
//	type Store struct{ wired }
//
//	func (w *wires) Scrubbed() time.Time { return w.s.db.Scrubbed() }
//
// Its constructor sets wiring.Of(&s.wired).s, and the node calls wiring.Of(s).Scrubbed(). A function that another part
// supplies, such as a callback in a Config, is a field of T instead.
type Wires[T any] struct{ wires *T }

func (w *Wires[T]) wiresOf() *T {
	if w.wires == nil {
		w.wires = new(T)
	}
	return w.wires
}

// Of returns the wires of a value that embeds Wires. The first call must precede any concurrent use of the value.
func Of[T any](owner interface{ wiresOf() *T }) *T { return owner.wiresOf() }
