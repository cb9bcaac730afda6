package miner

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	nonces = 1 << 53 // integers end at 2^53−1 (protocol §1)

	// batchSize is how many hashes a thread tries before it checks whether to stop:
	// 0.1 to 2 ms.
	batchSize = 1 << 13
	// burst is how much time a thread that woke up late may make up for, if the
	// hashrate is limited.
	burst = 10 * time.Millisecond
)

// CPU is the Sealer that hashes on this machine's processor.
type CPU struct {
	threads int
	limiter *rate.Limiter
	hashes  atomic.Uint64
}

// NewCPU returns a Sealer with at least one thread. All threads together try at
// most maxHashrate hashes per second; 0 or less is no limit.
func NewCPU(threads int, maxHashrate float64) *CPU {
	c := &CPU{threads: max(threads, 1), limiter: rate.NewLimiter(rate.Inf, 1)}
	c.SetMaxHashrate(maxHashrate)
	return c
}

// SetMaxHashrate changes the limit of hashes per second; 0 or less is no limit.
// It is safe for concurrent use.
func (c *CPU) SetMaxHashrate(perSecond float64) {
	if perSecond <= 0 {
		c.limiter.SetLimit(rate.Inf)
		return
	}
	c.limiter.SetBurst(int(max(1, min(perSecond*burst.Seconds(), math.MaxInt32))))
	c.limiter.SetLimit(rate.Limit(perSecond))
}

// Hashes returns how many hashes were tried so far.
func (c *CPU) Hashes() uint64 { return c.hashes.Load() }

// Seal implements Sealer. It begins at a random nonce, so that two machines with
// one key do not do the same work.
func (c *CPU) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	if h.Difficulty == 0 {
		return h, errors.New("want a difficulty of at least 1, got 0")
	}
	seal := h.Seal()
	nonce, found := c.search(ctx, seal, chain.Target(h.Difficulty), rand.Uint64N(nonces), nonces)
	if found {
		h.Nonce, h.Hash = nonce, chain.SealedHash(seal, nonce)
		return h, nil
	}
	if err := ctx.Err(); err != nil {
		return h, err
	}
	return h, fmt.Errorf("none of %d nonces fits", uint64(nonces))
}

// search tries count nonces from first on, where 0 follows the last, in one range
// per thread. It returns when one fits, all were tried or ctx ended.
func (c *CPU) search(ctx context.Context, seal, target chain.Hash, first, count uint64) (nonce uint64, found bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fits := make(chan uint64, c.threads)
	var threads sync.WaitGroup
	for i, n := uint64(0), uint64(c.threads); i < n; i++ {
		begin, end := first+count/n*i+min(i, count%n), first+count/n*(i+1)+min(i+1, count%n)
		threads.Go(func() {
			if nonce, found := c.searchRange(ctx, seal, target, begin, end); found {
				fits <- nonce
				cancel()
			}
		})
	}
	threads.Wait()
	select {
	case nonce = <-fits:
		return nonce, true
	default:
		return 0, false
	}
}

func (c *CPU) searchRange(ctx context.Context, seal, target chain.Hash, first, end uint64) (nonce uint64, found bool) {
	for first < end && ctx.Err() == nil {
		at := first % nonces
		size := c.reserve(ctx, min(batchSize, end-first, nonces-at))
		if nonce, found = scan(&seal, at, size, &target); found {
			c.hashes.Add(nonce - at + 1)
			return nonce, true
		}
		c.hashes.Add(size)
		first += size
		runtime.Gosched() // the threads may fill all processors
	}
	return 0, false
}

// reserve returns how many of most hashes may be tried now. It waits for the limit
// if there is one, and returns 0 if ctx ends first.
func (c *CPU) reserve(ctx context.Context, most uint64) uint64 {
	if c.limiter.Limit() == rate.Inf {
		return most
	}
	n := min(most, uint64(c.limiter.Burst()+1)/2)
	if c.limiter.WaitN(ctx, int(n)) != nil { // the wait would be longer than ctx lasts
		<-ctx.Done()
		return 0
	}
	return n
}

// scan tries count nonces from first on and returns the first whose hash
// SHA-256(seal ‖ nonce) is within target (protocol §4). It cannot be interrupted.
func scan(seal *chain.Hash, first, count uint64, target *chain.Hash) (nonce uint64, found bool) {
	if k := fastest(); k != nil {
		return k.search(seal, first, count, target)
	}
	return scanPortable(seal, first, count, target)
}

// scanPortable is scan with the standard library.
func scanPortable(seal *chain.Hash, first, count uint64, target *chain.Hash) (nonce uint64, found bool) {
	var input [40]byte
	copy(input[:], seal[:])
	high := binary.BigEndian.Uint64(target[:8])
	for nonce = first; nonce < first+count; nonce++ {
		binary.BigEndian.PutUint64(input[32:], nonce)
		hash := sha256.Sum256(input[:])
		if binary.BigEndian.Uint64(hash[:8]) <= high && bytes.Compare(hash[:], target[:]) <= 0 {
			return nonce, true
		}
	}
	return 0, false
}

// kernel is a loop over nonces in assembly.
type kernel struct {
	instructions string // that it needs
	width        uint64 // hashes that it computes at a time

	// scan tries nonce and those that follow, width at a time, until the first
	// four bytes of a hash are at most high. It returns how many it tried before
	// that one, or width·groups if there is none. It varies only the low 32 bits of
	// the nonce: 0 follows the highest. It cannot be interrupted.
	scan func(seal *[32]byte, nonce, groups uint64, high uint32) (tried uint64)
}

// search is scan with a kernel, whose hits it compares with the whole target.
func (k *kernel) search(seal *chain.Hash, first, count uint64, target *chain.Hash) (nonce uint64, found bool) {
	high := binary.BigEndian.Uint32(target[:4])
	for count > 0 {
		part := min(count, math.MaxUint32+1-first&math.MaxUint32) // with one high word
		tried := k.scan((*[32]byte)(seal), first, (part+k.width-1)/k.width, high)
		if tried >= part { // the last group may go beyond part
			first, count = first+part, count-part
			continue
		}
		nonce = first + tried
		if hash := chain.SealedHash(*seal, nonce); bytes.Compare(hash[:], target[:]) <= 0 {
			return nonce, true
		}
		first, count = nonce+1, count-tried-1
	}
	return 0, false
}

// fastest returns the kernel that is the fastest on this processor, or nil if none
// runs on it. It measures them once, in a millisecond, because processors with the
// same instructions differ by a factor of two.
var fastest = sync.OnceValue(func() *kernel { return fastestOf(kernels()) })

func fastestOf(all []kernel) *kernel {
	least := make([]time.Duration, len(all))
	for try := range 7 {
		for i := range all {
			begin := time.Now()
			all[i].search(new(chain.Hash), 0, 1<<10, new(chain.Hash))
			if took := time.Since(begin); try == 0 || took < least[i] {
				least[i] = took
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	return &all[slices.Index(least, slices.Min(least))]
}
