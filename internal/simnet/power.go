package simnet

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Power is a miner.Sealer with a given hash power. It sleeps as long as the search for a proof
// of work would take, and then finds a real one. Difficulties must therefore be small. It is
// safe for concurrent use.
type Power struct {
	mu        sync.Mutex
	rng       *rand.Rand   // guarded by mu
	perSecond float64      // hashes; guarded by mu
	hashes    float64      // guarded by mu
	changed   waits.Signal // notified when perSecond changes
}

// NewPower returns a Sealer with this number of hashes per second. The seed determines when it
// finds blocks.
func NewPower(perSecond float64, seed uint64) *Power {
	return &Power{rng: rand.New(rand.NewPCG(seed, 2)), perSecond: perSecond}
}

// Set changes the hash power.
func (p *Power) Set(perSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.perSecond = perSecond
	p.changed.Notify()
}

// Hashes implements miner.Sealer.
func (p *Power) Hashes() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return uint64(p.hashes)
}

// Seal implements miner.Sealer. The chance of a proof does not depend on the time spent
// so far, so a new template loses nothing.
func (p *Power) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	for {
		found, err := p.search(ctx, h.Difficulty)
		if err != nil {
			return h, err
		}
		if found {
			p.mu.Lock()
			nonce := p.rng.Uint64N(1 << 52)
			p.mu.Unlock()
			Grind(&h, nonce)
			return h, nil
		}
	}
}

// search sleeps until it would have found a proof, or until the hash power changes.
func (p *Power) search(ctx context.Context, difficulty uint64) (found bool, err error) {
	began := time.Now()
	p.mu.Lock()
	perSecond := p.perSecond
	luck := p.rng.ExpFloat64()
	changed := p.changed.Next()
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hashes += perSecond * time.Since(began).Seconds()
	}()
	seconds := 1e6 // without hash power
	if perSecond > 0 {
		seconds = min(luck*float64(difficulty)/perSecond, seconds)
	}
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case <-changed:
		return false, nil
	case <-time.After(time.Duration(seconds * float64(time.Second))):
		return perSecond > 0, nil
	}
}

// Grind searches for the proof of work of a header, starting at this nonce.
func Grind(h *chain.Header, nonce uint64) {
	seal, target := h.Seal(), chain.Target(h.Difficulty)
	for ; ; nonce++ {
		hash := chain.SealedHash(seal, nonce)
		if bytes.Compare(hash[:], target[:]) <= 0 {
			h.Nonce, h.Hash = nonce, hash
			return
		}
	}
}
