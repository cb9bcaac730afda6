//go:build cgo

package defaults

// cacheIsInHeap is false, because Pebble allocates its cache with malloc.
const cacheIsInHeap = false
