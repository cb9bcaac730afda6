// Package lru hides the caches of golang-lru behind an interface.
//
// Go compiles the methods of a generic type again in each package that can reach the type, even through the unexported
// field of a struct. Most packages and tests can reach some cache of a node, whereas an interface has no methods to compile.
package lru

import lru "github.com/hashicorp/golang-lru/v2"

// Cache drops its least recently used entry when it is full, and is safe for concurrent use. Only Add and Get count as
// a use of an entry that exists.
type Cache[K comparable, V any] interface {
	Add(key K, value V) (evicted bool)
	Contains(key K) bool
	ContainsOrAdd(key K, value V) (ok, evicted bool)
	Get(key K) (value V, ok bool)
	Len() int
	Peek(key K) (value V, ok bool)
	PeekOrAdd(key K, value V) (previous V, ok, evicted bool)
	Purge()
	Remove(key K) (present bool)
}

// New returns an empty cache for size entries. It fails only if size is not positive.
func New[K comparable, V any](size int) (Cache[K, V], error) {
	cache, err := lru.New[K, V](size)
	if err != nil {
		return nil, err
	}
	return cache, nil
}
