package miner

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The hit is in each lane of two groups, and the low word of the nonce wraps before, at and after it.
func TestKernelFindsAHitInEachLane(t *testing.T) {
	eachKernel(t, func(t *testing.T, k *kernel) {
		r := rand.New(rand.NewPCG(5, 6))
		count := 2 * k.width
		for _, first := range []uint64{12345, 7<<32 - 1, 7<<32 - k.width/2, 7<<32 - k.width, 7<<32 - count + 1} {
			hit := map[uint64]bool{}
			for uint64(len(hit)) < count {
				seal := randomSeal(r)
				want, target := best(seal, first, count)
				if got, found := k.search(&seal, first, count, &target); !found || got != want {
					t.Fatalf("seal %s from %d: want %d, got %d, %t", seal, first, want, got, found)
				}
				hit[want] = true
			}
		}
	})
}

// A machine with AVX-512 would run such a kernel, and an older one would crash.
func TestAVX2KernelUsesOnlyItsOwnRegisters(t *testing.T) {
	for _, file := range []string{"kernel_avx2_amd64.s", "kernel_rounds_amd64.h"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if register := regexp.MustCompile(`\b([XY](1[6-9]|[23]\d)|[ZK]\d+)\b`).Find(source); register != nil {
			t.Errorf("%s uses %s", file, register)
		}
		if instruction := regexp.MustCompile(`\.BCST|VPRO[LR]|VPTERNLOG|VMOVDQ[AU]\d+|VPCMPU`).Find(source); instruction != nil {
			t.Errorf("%s uses %s, which needs AVX-512", file, instruction)
		}
	}
}

func TestFastestKernelIsChosen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taking := func(d time.Duration) kernel {
			return kernel{d.String(), 1, func(_ *[32]byte, _, groups uint64, _ uint32) uint64 {
				time.Sleep(d)
				return groups
			}}
		}
		if got := fastestOf([]kernel{taking(2), taking(1), taking(3)}); got.instructions != "1ns" {
			t.Errorf("got the kernel that takes %s", got.instructions)
		}
		// Here the real kernels take no time, as by the clock of Windows.
		usual := []string{"AVX2", "SHA", "AVX-512"}
		chosen := fastestOf(kernels())
		for _, other := range kernels() {
			if slices.Index(usual, other.instructions) > slices.Index(usual, chosen.instructions) {
				t.Errorf("got %s instead of %s", chosen.instructions, other.instructions)
			}
		}
	})
}
