//go:build !purego

package miner

import (
	"slices"
	"testing"

	"golang.org/x/sys/cpu"
)

func TestProcessorWithAVX2GetsItsKernel(t *testing.T) {
	if cpu.X86.HasAVX2 && !slices.ContainsFunc(kernels(), func(k kernel) bool { return k.instructions == "AVX2" }) {
		t.Error("the kernel is missing")
	}
}
