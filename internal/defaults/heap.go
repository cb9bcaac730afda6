package defaults

import (
	"os"
	"runtime/debug"
	"sync/atomic"
)

// heapLimit returns the limit of the Go heap for a process whose store has a cache of so many bytes, given the result
// of Profile.Heap. Without cgo, Pebble keeps its cache in that heap, and a limit that does not count it would keep the
// collector busy for good. What the limit leaves of the memory is for the program's file and the kernel.
func heapLimit(heap, cache int64, memory uint64, cacheIsInHeap bool) int64 {
	if !cacheIsInHeap {
		return heap
	}
	left := min(max(memory/8, 128*mib), memory/2)
	return max(heap, min(heap+cache, int64(memory-left)))
}

// cacheInLimit is the part of the process's heap limit that LimitHeap has added for the cache.
var cacheInLimit atomic.Int64

// LimitHeap sets the limit of the Go heap for a store with a cache of so many bytes. heap is from Profile.Heap.
func LimitHeap(heap, cache int64, memory uint64) {
	limit := heapLimit(heap, cache, memory, cacheIsInHeap)
	cacheInLimit.Store(limit - heap)
	liftedLimit.Store(max(limit, int64(memory/2)))
	debug.SetMemoryLimit(limit)
}

// liftedLimit is the limit during LiftHeapLimit, or 0 if this package does not limit the heap.
var liftedLimit atomic.Int64

// liftedGCPercent is the pace of the collector during LiftHeapLimit. At Go's default, garbage would double the heap.
const liftedGCPercent = 25

// LiftHeapLimit lets the heap take half of the memory, for work that has to hold more than the usual limit. Above its limit, the
// collector never rests, which makes such work many times slower. Unless GOGC is set, it also has garbage collected sooner. It
// changes nothing unless LimitHeap has set the limit.
func LiftHeapLimit() (restore func()) {
	lifted := liftedLimit.Load()
	if lifted == 0 {
		return func() {}
	}
	usual := debug.SetMemoryLimit(lifted)
	if os.Getenv("GOGC") != "" {
		return func() { debug.SetMemoryLimit(usual) }
	}
	pace := debug.SetGCPercent(liftedGCPercent)
	return func() {
		debug.SetMemoryLimit(usual)
		debug.SetGCPercent(pace)
	}
}

// HeapBesideCache returns the limit of the Go heap without what LimitHeap has added for the cache.
func HeapBesideCache() int64 { return debug.SetMemoryLimit(-1) - cacheInLimit.Load() }
