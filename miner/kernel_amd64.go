//go:build !purego

package miner

import "github.com/klauspost/cpuid/v2"

// kernels returns the kernels that run on this processor, beginning with those that are usually faster. That order decides
// where the clock is too coarse to time them, as on Windows.
func kernels() (all []kernel) {
	if cpuid.CPU.Supports(cpuid.AVX512F) {
		all = append(all, kernel{"AVX-512", 32, func(seal *[32]byte, nonce, groups uint64, high uint32) uint64 {
			c := newMidstate(seal, uint32(nonce>>32))
			return scanAVX512(&c, uint32(nonce), groups, high)
		}})
	}
	if cpuid.CPU.Supports(cpuid.SHA, cpuid.SSSE3, cpuid.SSE4) {
		all = append(all, kernel{"SHA", 2, scanSHANI})
	}
	if cpuid.CPU.Supports(cpuid.AVX2) {
		all = append(all, kernel{"AVX2", 8, func(seal *[32]byte, nonce, groups uint64, high uint32) uint64 {
			c := newMidstate(seal, uint32(nonce>>32))
			return scanAVX2(&c, uint32(nonce), groups, high)
		}})
	}
	return all
}

// scanSHANI tries two nonces at a time; see kernel.scan.
//
//go:noescape
func scanSHANI(seal *[32]byte, nonce, groups uint64, high uint32) (tried uint64)

// scanAVX2 tries 8 nonces at a time, whose low words begin with low; see kernel.scan.
//
//go:noescape
func scanAVX2(c *midstate, low uint32, groups uint64, high uint32) (tried uint64)

// scanAVX512 tries 32 nonces at a time, whose low words begin with low; see
// kernel.scan.
//
//go:noescape
func scanAVX512(c *midstate, low uint32, groups uint64, high uint32) (tried uint64)
