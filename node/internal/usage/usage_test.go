package usage

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

var (
	now     = time.UnixMilli(2_000_000_000_000)
	writers = []chain.Address{address(1), address(2)}
	miners  = []chain.Address{address(3), address(4), address(5), address(6)}
)

func address(number byte) chain.Address { return chain.AddressOf(append(make([]byte, 31), number)) }

// madeUp is a chain that makes each block when it is asked for, and ends now.
type madeUp struct {
	tip     uint64
	every   time.Duration
	records func(height uint64) (writer, count int)
	orderer chain.Address // whose transactions are orders instead, or ""
}

func (c madeUp) HashAt(height uint64) (hash chain.Hash, err error) {
	binary.BigEndian.PutUint64(hash[:], height)
	return hash, nil
}

func (c madeUp) header(height uint64) chain.Header {
	_, count := c.records(height)
	h := chain.Header{
		Height: height, Miner: miners[(height+1)/2%4], TxCount: uint64(count), Version: chain.Version, Signature: chain.Signature{1},
		Timestamp: uint64(now.Add(-time.Duration(c.tip-height) * c.every).UnixMilli()),
	}
	h.Hash = h.ComputeHash()
	return h
}

// reader remembers the heights of the headers that it has served.
type reader struct {
	madeUp
	heights map[chain.Hash]uint64
}

func (r reader) RawHeader(hash chain.Hash) ([]byte, error) {
	h := r.header(binary.BigEndian.Uint64(hash[:]))
	r.heights[h.Hash] = h.Height
	return h.Canonical(), nil
}

func (r reader) Block(hash chain.Hash) (*chain.Block, error) {
	writer, count := r.records(r.heights[hash])
	b := &chain.Block{Header: r.header(r.heights[hash])}
	for range count {
		t := record(writer)
		if t.From == r.orderer {
			t = chain.NewTransaction(chain.Transaction{From: t.From, To: chain.SystemAddress, Data: t.Data})
		}
		b.Transactions = append(b.Transactions, t)
	}
	return b, nil
}

func record(writer int) *chain.Transaction {
	return chain.NewTransaction(chain.Transaction{From: writers[writer], Data: strings.Repeat("x", 120)})
}

func (reader) Writer(key chain.Address) (chain.Writer, error) {
	return chain.Writer{State: chain.WriterActive, Organisation: map[chain.Address]string{writers[0]: "north", writers[1]: "east"}[key]}, nil
}

func (c madeUp) measure(t *testing.T) Sample {
	t.Helper()
	rules, err := chain.NewRules(chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 200, ChainID: "test", Consensus: "authority", InitialDifficulty: 1,
		MaxBlockBytes: 1_000_000, MaxDataBytes: 10_000, Validators: chain.Validators{miners[0]: 1}, Organisations: map[string]chain.Address{"north": writers[0]},
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Measure(t.Context(), reader{c, map[chain.Hash]uint64{}}, rules, 3, c.tip, 7*24*time.Hour, now)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func isNear(got, want, tolerance float64) bool { return math.Abs(got-want) <= tolerance*want }

func TestOldChainIsMeasuredByABoundedSample(t *testing.T) {
	s := madeUp{tip: 600_000_000, every: time.Second / 2, records: func(height uint64) (int, int) {
		return int(height / 2 % 4 / 3), int(height % 2 * 20) // East writes each fourth pair.
	}}.measure(t)
	want := 86_400 * (2*signedBlockBytes + certificateBytes + 3*signatureBytes + 20*storedPerRawByte*float64(len(record(0).Raw())))
	if !isNear(s.BytesPerDay, want, 0.15) || !isNear(s.PairsPerSecond, 1, 0.1) || s.Reads > 3000 || s.Age != 0 {
		t.Errorf("want about %.0f bytes a day in a pair a second, got %+v", want, s)
	}
	if s.Writers[0].Name != "north" || !isNear(s.Writers[0].Fraction, 0.75, 0.15) || len(s.Producers) != 4 || s.Producers[0].Fraction > 0.4 {
		t.Errorf("want three quarters of the records from north, and even producers, got %+v", s)
	}
}

func TestOneLargeBlockNamesItsWriterButNotItsProducer(t *testing.T) {
	s := madeUp{tip: 400, every: time.Second, records: func(height uint64) (int, int) {
		if height == 77 {
			return 1, 1800
		}
		return 0, int(height % 2)
	}}.measure(t)
	if s.Writers[0].Name != "east" || !isNear(s.Writers[0].Fraction, 0.9, 0.06) || s.Producers != nil {
		t.Errorf("want nine tenths of the records from east, and no producers, got %+v", s)
	}
}

func TestOrdersAreNoRecordsOfTheirOrganisation(t *testing.T) {
	s := madeUp{tip: 400, every: time.Second, orderer: writers[1], records: func(height uint64) (int, int) { return int(height % 2), 5 }}.measure(t)
	if len(s.Writers) != 1 || s.Writers[0].Name != "north" || s.Writers[0].Fraction != 1 {
		t.Errorf("want all records from north, got %+v", s.Writers)
	}
}

func TestYoungChainCountsAsAnHourOld(t *testing.T) {
	none := func(uint64) (int, int) { return 0, 0 }
	if s := (madeUp{tip: 10, every: time.Second, records: none}).measure(t); s.BytesPerDay != 24*10*signedBlockBytes || s.Overhead != 1 || s.Age != time.Hour {
		t.Errorf("got %+v", s)
	}
	if s := (madeUp{records: none}).measure(t); s.BytesPerDay != 0 {
		t.Errorf("a chain without blocks has %+v", s)
	}
}
