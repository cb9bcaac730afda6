package wiring

// Wires lets a public type offer functions to other packages of this module, and to nobody else. T is a struct of
// the owner's package whose fields are those functions. The owner embeds Wires under an unexported name:
//
//	type wires struct{ Scrubbed func() time.Time }
//	type wired = wiring.Wires[wires]
//	type Store struct{ wired }
//
// Its constructor sets wiring.Of(&s.wired).Scrubbed, and the node calls wiring.Of(s).Scrubbed(). A callback in a Config
// works the same way, with the roles exchanged.
type Wires[T any] struct{ wires *T }

func (w *Wires[T]) wiresOf() *T {
	if w.wires == nil {
		w.wires = new(T)
	}
	return w.wires
}

// Of returns the wires of a value that embeds Wires. The first call must precede any concurrent use of the value.
func Of[T any](owner interface{ wiresOf() *T }) *T { return owner.wiresOf() }
