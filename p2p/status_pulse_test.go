package p2p

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain"
)

func FuzzPulse(f *testing.F) {
	f.Add(pulse{Time: 1790000626000, Digest: [8]byte{1}, HasTransactions: true}.encode())
	f.Add(bytes.Repeat([]byte{0xff}, 20))
	f.Add(append(make([]byte, pulseBytes-1), 2))
	f.Fuzz(func(t *testing.T, raw []byte) {
		in := bytes.NewReader(raw)
		p, err := readPulse(in)
		if len(raw)-in.Len() > pulseBytes || err == nil && !bytes.Equal(p.encode(), raw[:pulseBytes]) {
			t.Errorf("%x is read as %+v, with %d bytes left", raw, p, in.Len())
		}
		status{Time: p.Time}.digest() // It would panic at a time that no status can have.
	})
}

// countStreams counts the streams of the regular protocols that some nodes accept from now on.
func countStreams(t *testing.T, nodes ...*testNode) map[protocol.ID]*atomic.Int32 {
	counts := map[protocol.ID]*atomic.Int32{statusProtocol: {}, compressedProtocol: {}, syncProtocol: {}, deflatedTxProtocol: {}, pulseProtocol: {}}
	for _, n := range nodes {
		for id, serve := range map[protocol.ID]func(context.Context, *remote, lineStream) error{
			statusProtocol: serveStatus, compressedProtocol: n.server.serveRequest, syncProtocol: n.server.serveRequest,
			deflatedTxProtocol: n.txRelay.serve, pulseProtocol: servePulses,
		} {
			n.server.handle(t.Context(), id, func(ctx context.Context, r *remote, st lineStream) error {
				counts[id].Add(1)
				return serve(ctx, r, st)
			})
		}
	}
	return counts
}

func TestIdleNodesOpenNoStreamsUntilThereIsATransaction(t *testing.T) {
	simulate(t, func(t *testing.T) {
		low, high := startPair(t)
		counts := countStreams(t, low, high)
		time.Sleep(5 * time.Minute)
		for _, count := range counts {
			count.Store(0)
		}
		time.Sleep(10 * time.Minute)
		for id, count := range counts {
			if count.Load() > 0 {
				t.Errorf("%d streams of %s", count.Load(), id)
			}
		}
		tx := records(low.rules(), 1)[0]
		low.PublishTransaction(tx)
		awaitWithin(t, time.Second, "the transaction", func() bool { return len(high.Network.pool.RawTransactions([]chain.Hash{tx.ID()})) == 1 })
		awaitWithin(t, 2*maxLifetime, "a new stream", func() bool { return counts[deflatedTxProtocol].Load() > 0 })
	})
}

func TestOnlyTheOpenerMovesARestingStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		low, high := startPair(t)
		byHigh, byLow := countStreams(t, low)[deflatedTxProtocol], countStreams(t, high)[deflatedTxProtocol]
		time.Sleep(5 * time.Minute)
		opener, acceptor := high, low
		for _, st := range low.host.Network().ConnsToPeer(high.host.ID())[0].GetStreams() {
			if st.Protocol() == deflatedTxProtocol && st.Stat().Direction == network.DirOutbound {
				opener, acceptor = low, high
			}
		}
		before := byHigh.Load() + byLow.Load()
		acceptor.remote(acceptor.NodesAndReaders()[0]).notePool(true)
		time.Sleep(5 * time.Minute)
		if byHigh.Load()+byLow.Load() != before {
			t.Error("news that only the acceptor has got has ended the stream")
		}
		opener.remote(acceptor.host.ID()).notePool(true)
		awaitWithin(t, 2*maxLifetime, "a new stream", func() bool { return byHigh.Load()+byLow.Load() > before })
	})
}

func TestOnlyADifferentPulseOnAChainWithValidatorsMakesItsResponderAsk(t *testing.T) {
	for name, row := range map[string]struct {
		finality Finality
		isSame   bool
		wantAsk  bool
	}{
		"a different pulse":  {&anyVotes{}, false, true},
		"the same pulse":     {&anyVotes{}, true, false},
		"without validators": {nil, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				asker, responder := startPair(t, func(cfg *Config) { cfg.Finality = row.finality })
				time.Sleep(statusInterval / 2) // between two regular exchanges
				statuses := asker.countStatuses(t)
				own := must(readPulse(bytes.NewReader(asker.ownPulse())))
				if !row.isSame {
					own.Digest[0]++
				}
				st := must(asker.host.NewStream(t.Context(), responder.host.ID(), pulseProtocol))
				defer st.Close()
				must(st.Write([]byte{pulseRequest}))
				must(readPulse(st))
				must(st.Write(own.encode()))
				time.Sleep(time.Second)
				if hasAsked := statuses.Load() > 0; hasAsked != row.wantAsk {
					t.Errorf("want a request for the status: %t, got %t", row.wantAsk, hasAsked)
				}
			})
		})
	}
}

func TestRollCallCountsOnlyThePulseThatItHasRequested(t *testing.T) {
	simulate(t, func(t *testing.T) {
		low, high := startPair(t)
		time.Sleep(time.Minute) // From now on, the regular pulses are those that high requests.
		select {
		case st := <-low.remote(high.host.ID()).pulseStream:
			_ = st.Reset()
		default:
		}
		var delay atomic.Int64
		ends := make(chan error, 9)
		high.host.SetStreamHandler(pulseProtocol, func(st network.Stream) {
			var err error
			for err == nil {
				_, err = io.ReadFull(st, make([]byte, 1))
				answer := high.ownPulse()
				time.Sleep(time.Duration(delay.Load()))
				_, errWrite := st.Write(answer)
				_, errRead := readPulse(st)
				err = errors.Join(err, errWrite, errRead)
			}
			ends <- err
		})
		isConfirmed := func(within, answerAfter time.Duration) bool {
			delay.Store(int64(answerAfter))
			ctx, cancel := context.WithTimeout(t.Context(), within)
			defer cancel()
			return low.confirmStatus(ctx, high.host.ID()) != nil
		}
		if !isConfirmed(time.Second, 0) {
			t.Fatal("a prompt answer does not count")
		}
		if isConfirmed(time.Minute, 2*statusInterval) {
			t.Error("an earlier pulse, or one that the peer has requested, counts in place of the answer")
		}
		awaitWithin(t, time.Minute, "the end of the failed stream", func() bool { return len(ends) > 0 })
		if err := <-ends; !errors.Is(err, network.ErrReset) {
			t.Errorf("want the stream reset, got %v", err)
		}
		if isConfirmed(time.Second, 2*time.Second) || isConfirmed(2*time.Second, 3*time.Second) {
			t.Error("the answer to an abandoned roll call counts for the next one")
		}
	})
}

func TestMalformedPulseResetsItsStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		low, high := startPair(t)
		var wasReset atomic.Bool
		high.host.SetStreamHandler(pulseProtocol, func(st network.Stream) {
			_, _ = st.Write(append(bytes.Repeat([]byte{0xff}, pulseBytes), high.ownPulse()...))
			_, err := io.Copy(io.Discard, st)
			wasReset.Store(errors.Is(err, network.ErrReset))
		})
		for range 2 {
			if low.confirmStatus(t.Context(), high.host.ID()) != nil {
				t.Error("what a failed exchange has left on the stream counts as an answer")
			}
		}
		awaitWithin(t, time.Second, "the reset", wasReset.Load)
	})
}

func TestPulsesAreLimitedInRateAndForm(t *testing.T) {
	for name, c := range map[string]struct {
		exchange    []byte
		least, most int
	}{
		"flood":           {make([]byte, 1+pulseBytes), 30, 60},
		"unknown request": {append([]byte{1}, make([]byte, pulseBytes)...), 0, 0},
		"impossible time": {append([]byte{0, 0xff}, make([]byte, pulseBytes-1)...), 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				low, high := startPair(t)
				st := must(low.host.NewStream(t.Context(), high.host.ID(), pulseProtocol))

				_ = st.SetReadDeadline(time.Now().Add(time.Minute))
				var err error
				answers := -1
				for ; err == nil && answers <= c.most; answers++ {
					_, _ = st.Write(c.exchange)
					_, err = readPulse(st)
				}
				if answers < c.least || answers > c.most || !errors.Is(err, network.ErrReset) {
					t.Errorf("want a reset after %d to %d pulses, got %d and %v", c.least, c.most, answers, err)
				}
			})
		})
	}
}

// The digest is that of the example in protocol §8, which another program has calculated.
func TestPulseOfTheSpecification(t *testing.T) {
	zeros := chain.Hash{}
	s := must(parseStatus(fmt.Appendf(nil, `{"agent":"any","genesis":%q,"height":5,"time":1790000626000,"tip":%[1]q,"work":"1038"}`, zeros)))
	if got := fmt.Sprintf("%x", pulse{s.Time, s.digest(), true}.encode()); got != "000001a0c459f9506b937162ec0e612701" {
		t.Errorf("got %s", got)
	}
}
