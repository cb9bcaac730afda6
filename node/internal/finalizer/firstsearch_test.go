package finalizer

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

// searcher is a node that misses decisions, and the network of its only peer.
type searcher struct {
	*validatorNode
	offline
	certificates []*chain.Certificate // of all decisions, the first at index 0
	delay        time.Duration        // of the peer's answers
	gives        int                  // certificates in each answer
	lacksAfter   uint64               // the peer has no certificate after this decision, unless it is 0
	requests     atomic.Int64
}

func inSearch(t *testing.T, test func(*searcher)) {
	synctest.Test(t, func(t *testing.T) { test(&searcher{validatorNode: openValidator(t, vfs.NewMem())}) })
}

func (s *searcher) Nodes() []peer.ID { return []peer.ID{must(peer.Decode(string(s.address)))} }

func (s *searcher) AskCertificates(ctx context.Context, _ peer.ID, r finality.RangeRequest) ([]*chain.Certificate, error) {
	s.requests.Add(1)
	select {
	case <-time.After(s.delay):
	case <-ctx.Done():
	}
	if s.lacksAfter > 0 && r.After >= s.lacksAfter {
		return nil, nil
	}
	return slices.Clone(s.certificates[r.After:][:s.gives]), nil
}

// miss adds some decided blocks with a record each, and gives the node only the last certificate.
func (s *searcher) miss(decisions int, interval time.Duration) {
	rules, signer := s.ledger.Rules(), seedSigner(s.seed)
	for range decisions {
		record := rules.Sign(chain.Transaction{Data: "record", Nonce: uint64(len(s.certificates))}, s.seed)
		tip := s.ledger.Tip()
		h := tip.NextHeader(s.address, "", tip.Tip.Timestamp+uint64(interval.Milliseconds()))
		h.TxCount, h.TxRoot = chain.TxSummary([]*chain.Transaction{record})
		h.Hash = h.ComputeHash() // Every hash meets the difficulty 1.
		must(s.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, []*chain.Transaction{record})))
		c := &chain.Certificate{Block: h.Hash, Height: h.Height, Next: rules.Params.Validators.Hash(), Seq: uint64(len(s.certificates) + 1)}
		vote := chain.NewVote(s.address, c.Seq, 0, chain.Finalize, c.Candidate())
		signer.SignVote(&vote, s.finalizer.genesis, c.Next)
		c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
		s.certificates = append(s.certificates, c)
	}
	must(0, s.ledger.Finality().Finalize(chain.Handover{Certificate: s.certificates[len(s.certificates)-1]}))
}

// connect lets the node ask its peer until the test ends.
func (s *searcher) connect() {
	s.finalizer.SetNetwork(s)
	go func() { _ = s.finalizer.fillGaps(s.t.Context()) }()
}

// requireSearch lets some time pass, and checks whether the node is searching then.
func (s *searcher) requireSearch(after time.Duration, want bool) {
	s.t.Helper()
	synctest.Sleep(after)
	if got := s.finalizer.IsSearching(); got != want {
		s.t.Errorf("want a search: %t, with the gaps %v", want, must(s.finalizer.cfg.Store.Gaps(9)))
	}
}

func TestSearchThatNoPeerCanHelpEnds(t *testing.T) {
	for _, hasPeer := range []bool{false, true} {
		inSearch(t, func(s *searcher) {
			s.miss(3, time.Millisecond)
			if hasPeer {
				s.connect()
			}
			s.requireSearch(0, true)
			s.requireSearch(SearchTimeout-time.Second, true)
			s.miss(3, time.Millisecond) // A minor gap is no progress.
			s.requireSearch(time.Second, false)
			s.requireSearch(time.Second, false)
			s.miss(3, 3*time.Second)
			s.requireSearch(0, true)
		})
	}
}

func TestSearchOverASlowLinkLastsUntilTheLastCertificate(t *testing.T) {
	inSearch(t, func(s *searcher) {
		s.miss(5, time.Millisecond)
		s.delay = 2 * SearchTimeout
		s.gives = 1
		s.connect()
		s.requireSearch(s.delay-time.Second, true)
		for range 3 {
			s.requireSearch(s.delay, true)
		}
		s.requireSearch(2*time.Second, false)
		if gaps := must(s.finalizer.cfg.Store.Gaps(1)); len(gaps) > 0 {
			t.Errorf("want no gap, got %v", gaps)
		}
	})
}

func TestPermanentGapsDoNotKeepTheSearchFromAnOlderOne(t *testing.T) {
	inSearch(t, func(s *searcher) {
		const permanent = 40
		for range 1 + permanent {
			s.miss(3, time.Millisecond)
		}
		s.gives = 2
		s.lacksAfter = 3
		s.connect()
		s.requireSearch(askEvery/2, false) // The newer gaps are minor ones.
		if gaps := must(s.finalizer.cfg.Store.Gaps(maxGaps)); len(gaps) != permanent {
			t.Errorf("want the oldest gap filled, got %v", gaps)
		}
		first := s.requests.Load()
		synctest.Sleep(10 * askEvery)
		if repeated := s.requests.Load() - first; first != 1+permanent || repeated < 1 || repeated > 10 {
			t.Errorf("want one request for each gap, and then at most one a second, got %d and %d", first, repeated)
		}
	})
}

func TestFollowerOfABusyChainBeginsNoSearch(t *testing.T) {
	for span, want := range map[time.Duration]bool{minorDelay: false, minorDelay + 2*time.Millisecond: true} {
		inSearch(t, func(s *searcher) {
			s.miss(1, time.Millisecond)
			s.miss(3, span/2)
			s.requireSearch(0, want)
		})
	}
}

func TestGapOfAnEarlierRunCountsOnlyIfItsSearchIsResumed(t *testing.T) {
	inSearch(t, func(s *searcher) {
		s.miss(3, time.Millisecond)
		s.restart()
		s.miss(1, time.Millisecond)
		s.requireSearch(0, false)
		s.finalizer.ResumeSearch()
		s.requireSearch(0, true)
	})
}

func TestSearchCoversTheNewestGapBesideAnOlderOne(t *testing.T) {
	inSearch(t, func(s *searcher) {
		s.miss(3, time.Millisecond)
		s.requireSearch(0, true)
		s.miss(3, 3*time.Second)
		s.requireSearch(SearchTimeout-time.Second, true)
		s.requireSearch(2*time.Second, true) // The second gap has begun the timeout anew.
		s.requireSearch(SearchTimeout, false)
	})
}

func TestNodeWithoutAGapNeverWarnsOfOne(t *testing.T) {
	inSearch(t, func(s *searcher) {
		var log strings.Builder
		s.finalizer.log = slog.New(slog.NewTextHandler(&log, nil))
		s.miss(1, time.Millisecond)
		s.requireSearch(2*SearchTimeout, false)
		if log.Len() > 0 {
			t.Errorf("got %s", &log)
		}
	})
}

func TestSearchWaitsForTheTrustedBlock(t *testing.T) {
	inSearch(t, func(s *searcher) {
		s.miss(3, time.Millisecond)
		s.finalizer.trust.pending.Store(true)
		s.requireSearch(0, true)
		s.requireSearch(2*SearchTimeout, true)
		s.finalizer.trust.pending.Store(false)
		s.requireSearch(SearchTimeout, false)
	})
}

func TestSearchingValidatorVotes(t *testing.T) {
	inSearch(t, func(s *searcher) {
		s.miss(3, time.Millisecond)
		s.mine()
		s.decide()
		s.requireSearch(0, true)
		if final := s.ledger.Final(); final.Seq != 4 {
			t.Errorf("want decision 4, got %d: %s", final.Seq, s.finalizer.State().Silent)
		}
	})
}
