package app

// ApplyToMap applies one transaction to a state in a map, so that you can test a [Config.Apply]
// function without a node. The limits and the outcome are those of an [App]. The map must not be
// nil, and gets the transaction's writes only if the transaction is accepted.
//
// Set the fields of tx that your function reads. A panic, which would stop an App, goes on to the
// caller and leaves the map as it was.
func ApplyToMap(apply func(State, Transaction) (result string, refusal error), state map[string]string, tx Transaction) Outcome {
	v := &view{height: max(tx.Height, 1) - 1, writes: make(map[string]write, len(state))}
	for key, value := range state {
		v.writes[key] = write{value: value}
	}
	o := decide(apply, v, tx)
	if o.Refusal != "" {
		return o
	}
	for key, w := range v.writes {
		if w.deleted {
			delete(state, key)
		} else {
			state[key] = w.value
		}
	}
	return o
}
