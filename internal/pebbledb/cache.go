package pebbledb

const (
	// NoCache is the size with which every read reaches the disk.
	NoCache = 1
	// minCacheBytes is three memtables. Pebble takes two out of the cache and keeps them, and if nothing is left, each lookup
	// reads and unpacks several blocks.
	minCacheBytes = 12 << 20
)

// CacheBytes returns the size of the cache that a store gets if it asks for so many bytes.
func CacheBytes(asked int64) int64 {
	if asked == NoCache {
		return NoCache
	}
	return max(asked, minCacheBytes)
}
