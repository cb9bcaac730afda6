// Package usage estimates how fast a chain grows, and whose records and blocks make it grow.
//
// It reads the stored best chain, so its result survives a restart. It reads a bounded sample, so it costs the same on
// a chain of any length. It is exact for a window with few blocks.
package usage

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
)

const (
	maxHeaders = 1024
	maxBodies  = 64
	// minPeriod keeps the first minutes of a new chain from being taken for its lasting load.
	minPeriod = time.Hour

	// These are what the store keeps after compaction, with all indexes (docs/performance.md).
	signedBlockBytes = 480
	certificateBytes = 102 // without its signatures
	signatureBytes   = 96
	minedBlockBytes  = 460
	storedPerRawByte = 2.0 / 3

	// One block says nothing about its producer, so producers get shares only if none is above this part of the growth.
	maxBlockShare = 0.1
)

// Chain is the stored best chain.
type Chain interface {
	HashAt(height uint64) (chain.Hash, error)
	RawHeader(chain.Hash) ([]byte, error)
	Block(chain.Hash) (*chain.Block, error)
	Writer(key chain.Address) (chain.Writer, error)
}

// Sample describes the blocks of a window of time.
type Sample struct {
	Age            time.Duration // the period that was measured, if the chain is younger than the window; otherwise 0
	BytesPerDay    float64
	PairsPerSecond float64 // blocks with transactions
	Overhead       float64 // the part of the bytes that blocks take without their transactions
	Writers        []Share // of the records: organisations, or keys on a chain without them
	Producers      []Share // of the bytes; nil if there are too few blocks to tell
	Reads          int     // how many headers and transactions it took to find that out
}

// Share is somebody's part of a whole. Lists have the largest first.
type Share struct {
	Name     string
	Fraction float64
}

type measurement struct {
	chain    Chain
	rules    *chain.Rules // The store has checked the signatures already.
	random   *rand.Rand
	writers  map[string]float64 // records
	byMiner  map[string]float64 // bytes
	largest  float64            // the bytes of one block, times the blocks for which it stands
	reads    int
	keyNames map[chain.Address]string
}

// Measure returns a sample of the blocks up to a tip that are at most a window old. signers is the result of Signers.
func Measure(ctx context.Context, c Chain, rules *chain.Rules, signers float64, tip uint64, window time.Duration, now time.Time) (Sample, error) {
	m := &measurement{
		chain: c, rules: sigbatch.Unsigned(rules), random: rand.New(rand.NewPCG(1, 2)),
		writers: map[string]float64{}, byMiner: map[string]float64{}, keyNames: map[chain.Address]string{},
	}
	first, period, err := m.findWindow(tip, window, now)
	if err != nil || first > tip {
		return Sample{Reads: m.reads}, err
	}
	headers, weight, err := m.sampleHeaders(ctx, first, tip)
	if err != nil {
		return Sample{}, err
	}
	for _, h := range headers {
		bytes := weight * blockBytes(&rules.Params, &h, signers)
		m.byMiner[string(h.Miner)] += bytes
		m.largest = max(m.largest, bytes)
	}
	overhead := sum(m.byMiner)
	headers = slices.DeleteFunc(headers, func(h chain.Header) bool { return h.TxCount == 0 })
	if err := m.sampleBodies(ctx, headers, weight); err != nil {
		return Sample{}, err
	}
	bytes := sum(m.byMiner)
	s := Sample{
		BytesPerDay: bytes / period.Hours() * 24, PairsPerSecond: weight * float64(len(headers)) / period.Seconds(),
		Overhead: overhead / bytes, Writers: sharesOf(m.writers), Reads: m.reads,
	}
	if period < window {
		s.Age = period
	}
	if m.largest <= maxBlockShare*bytes {
		s.Producers = sharesOf(m.byMiner)
	}
	return s, nil
}

// IsTooShort reports whether the sample is empty, or the chain is too young for a forecast.
func (s Sample) IsTooShort() bool { return s.Reads == 0 || s.Age == minPeriod }

// blockBytes returns what a block takes without its transactions. The store keeps a certificate for each block that has any.
func blockBytes(p *chain.Params, h *chain.Header, signers float64) float64 {
	switch {
	case p.Validators == nil:
		return minedBlockBytes
	case h.TxCount == 0:
		return signedBlockBytes
	}
	return signedBlockBytes + certificateBytes + signers*signatureBytes
}

// Decisions is the stored finality of a chain.
type Decisions interface {
	LastDecision() (chain.Handover, error)
	Decisions(seq uint64, limit int) ([]chain.Handover, error)
}

// Signers returns the mean number of signatures in the latest certificates, or 0 if there are none. It counts
// them, because the size of a quorum depends on the powers of those validators that happen to answer first.
func Signers(d Decisions) float64 {
	const latest = 16
	last, err := d.LastDecision()
	if err != nil { // The store reports its damage itself.
		return 0
	}
	seq := last.After().Seq
	decisions, _ := d.Decisions(seq-min(seq, latest-1), latest)
	var signatures, certificates float64
	for _, one := range decisions {
		if one.Certificate != nil {
			signatures += float64(len(one.Certificate.Signatures))
			certificates++
		}
	}
	return signatures / max(certificates, 1)
}

// findWindow returns the first height of a window, and for how long the chain has had blocks within it.
func (m *measurement) findWindow(tip uint64, window time.Duration, now time.Time) (first uint64, period time.Duration, err error) {
	ageAt := func(height uint64) time.Duration {
		h, readErr := m.headerAt(height)
		err = cmp.Or(err, readErr)
		return now.Sub(time.UnixMilli(int64(h.Timestamp)))
	}
	first = 1 + uint64(sort.Search(int(tip), func(i int) bool { return ageAt(uint64(i)+1) <= window }))
	period = window
	if first == 1 && tip > 0 {
		period = max(ageAt(1), minPeriod)
	}
	return first, period, err
}

func (m *measurement) headerAt(height uint64) (chain.Header, error) {
	m.reads++
	hash, err := m.chain.HashAt(height)
	if err != nil {
		return chain.Header{}, err
	}
	raw, err := m.chain.RawHeader(hash)
	if err != nil {
		return chain.Header{}, err
	}
	return m.rules.DecodeHeader(raw)
}

// sampleHeaders returns headers of a range of heights, and for how many each stands. It takes one at random from each
// part of the range, because a fixed step could meet only one half of each pair, or only one producer.
func (m *measurement) sampleHeaders(ctx context.Context, first, last uint64) (headers []chain.Header, weight float64, err error) {
	count := last - first + 1
	parts := min(count, maxHeaders)
	for part := range parts {
		low, high := part*count/parts, (part+1)*count/parts
		h, err := m.headerAt(first + low + m.random.Uint64N(high-low))
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, 0, err
		}
		headers = append(headers, h)
	}
	return headers, float64(count) / float64(parts), nil
}

// sampleBodies counts the transactions of some blocks, each of which stands for weight blocks. Of many, it reads a block
// with a chance that grows with its number of transactions, so that a few large ones are not missed.
func (m *measurement) sampleBodies(ctx context.Context, headers []chain.Header, weight float64) error {
	var total float64
	for _, h := range headers {
		total += float64(h.TxCount)
	}
	step, passed := total/maxBodies, 0.0
	next := step * m.random.Float64()
	for _, h := range headers {
		standsFor := float64(h.TxCount) // transactions
		if len(headers) > maxBodies {
			passed += standsFor
			for standsFor = 0; next < passed; standsFor += step {
				next += step * (0.5 + m.random.Float64())
			}
		}
		if standsFor == 0 {
			continue
		}
		if err := cmp.Or(ctx.Err(), m.addBody(h.Hash, weight*standsFor/float64(h.TxCount))); err != nil {
			return err
		}
	}
	return nil
}

// addBody counts each transaction of a block so many times.
func (m *measurement) addBody(hash chain.Hash, times float64) error {
	b, err := m.chain.Block(hash)
	if err != nil {
		return err
	}
	m.reads += len(b.Transactions)
	var bytes float64
	for _, t := range b.Transactions {
		bytes += times * storedPerRawByte * float64(len(t.Raw()))
		if t.To == chain.SystemAddress { // An order is no record.
			continue
		}
		name, err := m.nameOf(t.From)
		if err != nil {
			return err
		}
		m.writers[name] += times
	}
	m.byMiner[string(b.Miner)] += bytes
	m.largest = max(m.largest, bytes)
	return nil
}

// nameOf returns the organisation of a key, or else its address.
func (m *measurement) nameOf(key chain.Address) (string, error) {
	if m.rules.Params.Organisations == nil {
		return string(key), nil
	}
	if name, known := m.keyNames[key]; known {
		return name, nil
	}
	w, err := m.chain.Writer(key)
	m.keyNames[key] = cmp.Or(w.Name(), string(key))
	return m.keyNames[key], err
}

func sum(amounts map[string]float64) (total float64) {
	for _, amount := range amounts {
		total += amount
	}
	return total
}

func sharesOf(amounts map[string]float64) (shares []Share) {
	total := sum(amounts)
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		shares = append(shares, Share{name, amounts[name] / total})
	}
	slices.SortStableFunc(shares, func(a, b Share) int { return cmp.Compare(b.Fraction, a.Fraction) })
	return shares
}
