//go:build !cgo

package defaults

// cacheIsInHeap is true, because Pebble has no other memory without cgo.
const cacheIsInHeap = true
