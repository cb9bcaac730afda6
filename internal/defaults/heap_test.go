package defaults

import (
	"runtime/debug"
	"testing"
)

func TestHeapLimitCountsTheCacheWithinTheMemory(t *testing.T) {
	for _, c := range []struct{ memory, cache, want int64 }{ // in MiB
		{128, 8, 64},
		{512, 8, 152},
		{8192, 64, 208},
		{8192, 256, 400},
		{1024, 2048, 896},
		{8192, 16_384, 7168},
	} {
		memory := uint64(c.memory * mib)
		heap := Laptop.Heap(memory)
		if got := heapLimit(heap, c.cache*mib, memory, true); got != c.want*mib {
			t.Errorf("%+v: got %d MiB", c, got/mib)
		}
		if got := heapLimit(heap, c.cache*mib, memory, false); got != heap {
			t.Errorf("%+v with cgo: got %d MiB", c, got/mib)
		}
	}
}

func TestRequestsGetNoPartOfTheCache(t *testing.T) {
	defer LimitHeap(debug.SetMemoryLimit(-1), 0, 8192*mib)
	LimitHeap(144*mib, 256*mib, 8192*mib)
	if got := HeapBesideCache(); got != 144*mib {
		t.Errorf("got %d MiB", got/mib)
	}
}

func TestOnlyTheProgramsOwnHeapLimitIsLifted(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1024 * mib))
	limitWhileLifted := func() int64 {
		defer LiftHeapLimit()()
		return debug.SetMemoryLimit(-1)
	}
	liftedLimit.Store(0)
	if got := limitWhileLifted(); got != 1024*mib {
		t.Errorf("the limit of an embedding program has become %d", got)
	}
	LimitHeap(512*mib, 0, 8192*mib)
	if got, after := limitWhileLifted(), debug.SetMemoryLimit(-1); got != 4096*mib || after != 512*mib {
		t.Errorf("the limit is %d while it is lifted, and then %d", got, after)
	}
}

func TestGarbageIsCollectedSoonerWhileTheLimitIsLifted(t *testing.T) {
	const usual = 70
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer debug.SetGCPercent(debug.SetGCPercent(usual))
	for name, row := range map[string]struct {
		lifted int64
		gogc   string
		want   int
	}{
		"the program":          {4096 * mib, "", liftedGCPercent},
		"the user's own pace":  {4096 * mib, "70", usual},
		"an embedding program": {0, "", usual},
	} {
		t.Setenv("GOGC", row.gogc)
		liftedLimit.Store(row.lifted)
		restore := LiftHeapLimit()
		during := debug.SetGCPercent(row.want)
		restore()
		if after := debug.SetGCPercent(usual); during != row.want || after != usual {
			t.Errorf("%s: the pace is %d while the limit is lifted, and then %d", name, during, after)
		}
	}
}
