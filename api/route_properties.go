package api

import (
	"slices"

	"github.com/danielgtaylor/huma/v2"
)

// A property is something that the server has to know about a route, and that the route declares in its call of
// operation. A route without any is treated with the most caution: it depends on the chain, its denials wait for
// Node.Behind, and a GET reserves the memory for one block.
type property int

const (
	// independentOfChain marks an answer that stays right while the node fetches its chain again after damage.
	// All other operations are refused meanwhile.
	independentOfChain property = iota
	// independentOfLag marks an operation that reads the chain, but whose status 404 no later block can change,
	// because it is about the genesis file or about this node's own past.
	independentOfLag
	// neededForExport marks an operation that returns blocks or decisions, which an import verifies. Those are
	// the way to save the chain of a store with wrong accounts or indexes.
	neededForExport
	// independentOfPin marks an operation that goes on while the node lacks its pinned block, because it confirms no
	// transaction, or waits for that block by itself.
	independentOfPin
	// showsView gives an answer the headers of a view, although it is independent of the chain.
	showsView
	// showsRefusal marks an operation whose handler may set chainview.RefusedHeader.
	showsRefusal

	// The other properties say how much memory is reserved before the handler of a GET runs.

	readsNoBlocks  // none
	reservesItself // none, because the handler reserves memory once it has something to read
	readsHeaders   // for the largest page of headers
	readsPage      // for a page of maxPageBytes
	looksUpOne     // for one block, but as a lookup, which does not wait behind slow readers
)

// propertiesKey is where an operation's metadata has its properties. Metadata is not part of the OpenAPI document.
const propertiesKey = "properties"

// has reports whether an operation has declared a property.
func has(o *huma.Operation, p property) bool {
	return slices.Contains(o.Metadata[propertiesKey].([]property), p)
}
